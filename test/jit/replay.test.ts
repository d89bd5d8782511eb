/** A replay is eager, and has to repeat the NaN of compiled code all the same. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { initialFlat, type Recipe, type Tensor } from '@lockstep/shared';
import { loadBackend, useRepairs } from '@lockstep/tensorflow';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';

const { backend } = await loadBackend('jit', undefined);
const { tf } = backend;
useRepairs(tf);

const fromOne = (value: Tensor): Tensor => tf.sub(1, value);
const firstShare = (x: Tensor): Tensor =>
  tf.softmax(tf.concat([x, tf.mul(x, 0)], 1)).slice([0, 0], [-1, 1]);

/** Functions that fall to 0, and a range of arguments in which they get there. */
const vanishing: Record<string, [(x: Tensor) => Tensor, number, number]> = {
  '1 - sigmoid': [(x) => fromOne(tf.sigmoid(x)), 15, 19],
  sigmoid: [(x) => tf.sigmoid(x.neg()), 80, 110],
  '1 - tanh²': [(x) => fromOne(tf.tanh(x).square()), 7, 11],
  '1 - softmax': [(x) => fromOne(firstShare(x)), 15, 19],
  softmax: [(x) => firstShare(x.neg()), 80, 110],
  exp: [(x) => tf.exp(x.neg()), 80, 110],
  softplus: [(x) => tf.softplus(x.neg()), 10, 110],
  '1 + elu': [(x) => tf.elu(x.neg()).add(1), 15, 19],
  'exp, beside a constant that only compiled code would round to 0': [
    (x) => tf.exp(x.neg()).mul(tf.sign(fromOne(tf.sigmoid(tf.scalar(17))))),
    80,
    110,
  ],
  '1 - erf': [(x) => fromOne(tf.erf(x)), 3, 5],
};

const recipeOf = (vanish: (x: Tensor) => Tensor): Recipe =>
  ({
    name: 'logarithm',
    batchSize: 1,
    epochs: 1,
    data: { x: { shape: [1], dtype: 'float32' } },
    inputs: {},
    networks: {
      net: () => tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [1] })] }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss: ({ networks, x }: { networks: { net: (x: Tensor) => Tensor }; x: Tensor }) =>
          tf.mean(tf.add(networks.net(x), tf.log(vanish(x)))),
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
  }) as unknown as Recipe;

describe('a replay on jit', () => {
  for (const [name, [vanish, from, to]] of Object.entries(vanishing))
    test(`finds the logarithm of ${name} exactly where training fails`, async (t) => {
      const run = { seed: 1, batchSize: 1, shardCount: 1 };
      const compute = await createCompute({ backend, recipe: recipeOf(vanish), run });
      t.after(compute.dispose);
      compute.setWeights('net', 0, initialFlat(compute.manifests['net']!, 1, 0));
      const outcomes = new Set<boolean>();
      for (let x = from; x <= to; x += (to - from) / 32) {
        const job = { phase: 0, round: 0, samples: new Uint8Array(Float32Array.of(x).buffer) };
        const { outcomes: shards } = await compute.gradient({ ...job, shards: [0] });
        const isFinite = Number.isFinite(shards[0]!.loss);
        const { cause } = await compute.replay(job);
        assert.equal(cause?.operation, isFinite ? undefined : 'log', `at ${x}`);
        outcomes.add(isFinite);
      }
      assert.equal(outcomes.size, 2);
    });
});
