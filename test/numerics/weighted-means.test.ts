/**
 * A loss over some of the samples: the mean over those of the whole batch, however it is cut, added
 * up and sent.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  answerLength,
  atOnce,
  createArena,
  createFlatPool,
  createMakeDense,
  defineRecipe,
  type Manifests,
  shardSizes,
  shardStarts,
  type Tensor,
  type Tf,
  type WireFormat,
} from '@lockstep/shared';
import { startOfRun } from '../../packages/coordinator/src/training/core/cursor.ts';
import { createModel } from '../../packages/coordinator/src/training/arithmetic/model.ts';
import { beginRound } from '../../packages/coordinator/src/training/arithmetic/round.ts';
import {
  busyWeights,
  randomPixels,
  readyCompute,
  relativeDistance,
  seed,
  wasm,
} from '../support/numerics.ts';

const batchSize = 24;
const pixels = 3;

/** Weight of each sample in the loss, from its first pixel: most of them do not count at all. */
const weightsOf = (tf: Tf, real: Tensor): Tensor =>
  tf.relu(tf.sub(tf.slice(real, [0, 0], [-1, 1]), 0.6));
const errorsOf = (tf: Tf, real: Tensor, output: Tensor): Tensor =>
  tf.square(tf.sub(output, tf.mean(real, 1, true)));

function recipeWith(options: { readonly isWeighted: boolean; readonly counts?: typeof weightsOf }) {
  const { isWeighted, counts = weightsOf } = options;
  return defineRecipe({
    name: 'weighted',
    batchSize,
    epochs: 1,
    real: { shape: [pixels], range: [0, 1] },
    inputs: {},
    networks: {
      net: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.dense({ name: 'hidden', units: 7, activation: 'tanh', inputShape: [pixels] }),
            tf.layers.dense({
              name: 'out',
              units: 1,
              kernelRegularizer: tf.regularizers.l2({ l2: 0.01 }),
            }),
          ],
        }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['real'],
        loss({ tf, networks, real }) {
          const errors = errorsOf(tf, real, networks.net(real));
          if (!isWeighted) return { loss: tf.mean(errors), metrics: { size: tf.mean(real) } };
          const weights = counts(tf, real);
          const weight = tf.sum(weights) as never;
          const mean = (values: Tensor): never => tf.div(tf.sum(tf.mul(values, weights)), weight);
          return { loss: mean(errors), metrics: { size: mean(tf.mean(real, 1, true)) }, weight };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
  });
}

const samples = randomPixels(batchSize * pixels);

interface Committed {
  readonly weights: Float32Array;
  readonly loss: number;
  readonly metrics: Readonly<Record<string, number>>;
}

/** Computes one round with workers that get these shards, and commits it. */
async function commit(
  recipe: ReturnType<typeof recipeWith>,
  assigned: readonly (readonly number[])[],
  wire: WireFormat = 'float32',
) {
  const shardCount = assigned.flat().length;
  const compute = await readyCompute(recipe, batchSize, shardCount, wire);
  const manifests: Manifests = compute.manifests;
  const fill = (_: string, weights: Float32Array): void =>
    weights.set(busyWeights(manifests['net']!, 0));
  const model = atOnce(createModel(recipe, manifests, seed, { fill }));
  const length = answerLength([manifests['net']!]);
  const round = beginRound(
    {
      recipe,
      run: { batchSize, shardCount, wire },
      batches: { at: () => undefined } as never,
      model,
      sampleMemory: new Uint8Array(0),
      pool: createFlatPool(shardCount, createArena(shardCount, length), length),
      makeDense: createMakeDense(),
      nowMs: () => 0,
    },
    startOfRun,
  );
  const sizes = shardSizes(batchSize, shardCount);
  const starts = shardStarts(batchSize, shardCount);
  for (const shards of assigned) {
    const own = Buffer.concat(
      shards.map((shard) =>
        samples.subarray(starts[shard]! * pixels, (starts[shard]! + sizes[shard]!) * pixels),
      ),
    );
    const { nodes, flats, outcomes } = await compute.gradient({
      phase: 0,
      round: 0,
      shards,
      samples: own,
    });
    atOnce(round.accept(nodes, flats, outcomes));
  }
  compute.dispose();
  const { loss, metrics } = atOnce(round.commit({ isBeingSent: false }));
  return { weights: model.get('net')!.weights.slice(), loss, metrics };
}

const each = (shardCount: number): number[][] =>
  Array.from({ length: shardCount }, (_, shard) => [shard]);

/** Computes the same round by TF.js alone, over the whole batch. */
async function plainly(): Promise<Committed> {
  const { tf } = await wasm();
  const recipe = recipeWith({ isWeighted: true });
  const compute = await readyCompute(recipe, batchSize, 1);
  const [first, bias, last, end] = compute.manifests['net']!.parameters;
  const flat = busyWeights(compute.manifests['net']!, 0);
  compute.dispose();
  const real = tf.div(tf.tensor2d(Float32Array.from(samples), [batchSize, pixels]), 255);
  const weights = weightsOf(tf, real);
  const parameters = [first!, bias!, last!, end!].map(({ offset, shape }) =>
    tf.tensor(flat.slice(offset, offset + shape.reduce((product, size) => product * size, 1)), [
      ...shape,
    ]),
  );
  const mean = (values: Tensor) => tf.div(tf.sum(tf.mul(values, weights)), tf.sum(weights));
  const { value, grads } = tf.valueAndGrads((kernel, offset, output, shift) => {
    const hidden = tf.tanh(tf.add(tf.matMul(real as never, kernel as never), offset));
    const errors = errorsOf(tf, real, tf.add(tf.matMul(hidden as never, output as never), shift));
    return tf.add(mean(errors), tf.mul(0.01, tf.sum(tf.square(output))));
  })(parameters);
  const updated = grads.flatMap((gradient, index) => [
    ...tf.sub(parameters[index]!, gradient).dataSync(),
  ]);
  return {
    weights: Float32Array.from(updated),
    loss: value.dataSync()[0]!,
    metrics: { size: mean(tf.mean(real, 1, true)).dataSync()[0]! },
  };
}

describe('weighted loss means', () => {
  test('match the whole batch, even if a shard is fully masked', async () => {
    const expected = await plainly();
    for (const shardCount of [1, 2, 3, 5, 12, batchSize]) {
      const { weights, loss, metrics } = await commit(
        recipeWith({ isWeighted: true }),
        each(shardCount),
      );
      const distance = relativeDistance(weights, expected.weights);
      assert.ok(distance <= 1e-6, `${shardCount} shards: relative distance ${distance}`);
      assert.ok(
        Math.abs(loss - expected.loss) <= 1e-6,
        `${shardCount} shards: loss ${loss}, not ${expected.loss}`,
      );
      assert.ok(Math.abs(metrics['size']! - expected.metrics['size']!) <= 1e-6);
    }
  });

  test('are bit-identical for any shard assignment, in float32 and bfloat16', async () => {
    const recipe = recipeWith({ isWeighted: true });
    const whole = await commit(recipe, each(6));
    assert.deepEqual(
      await commit(recipe, [
        [4, 5],
        [0, 1, 2, 3],
      ]),
      whole,
    );
    const rounded = await commit(recipe, each(6), 'bf16');
    assert.deepEqual(await commit(recipe, [[2, 3], [0, 1, 4], [5]], 'bf16'), rounded);
    const distance = relativeDistance(rounded.weights, whole.weights);
    assert.ok(distance > 0 && distance < 0.01, `relative distance ${distance}`);
  });

  test('are bit-identical to a plain mean if all weights are one', async () => {
    const all = recipeWith({
      isWeighted: true,
      counts: (tf, real) => tf.onesLike(tf.slice(real, [0, 0], [-1, 1])),
    });
    const plain = await commit(recipeWith({ isWeighted: false }), each(5));
    assert.deepEqual((await commit(all, each(5))).weights, plain.weights);
  });

  test('a fully masked batch changes nothing, and negative weights give a NaN loss', async () => {
    const none = recipeWith({
      isWeighted: true,
      counts: (tf, real) => tf.zerosLike(tf.slice(real, [0, 0], [-1, 1])),
    });
    const { weights, loss } = await commit(none, each(3));
    const compute = await readyCompute(none, batchSize, 1);
    assert.deepEqual(weights, busyWeights(compute.manifests['net']!, 0));
    compute.dispose();
    assert.equal(loss, 0);
    const negative = recipeWith({
      isWeighted: true,
      counts: (tf, real) => tf.neg(weightsOf(tf, real)),
    });
    assert.ok(Number.isNaN((await commit(negative, each(3))).loss));
  });
});
