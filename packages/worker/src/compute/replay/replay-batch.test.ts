import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Recipe, type Replay, type Tensor } from '@lockstep/shared';
import { type Context, type Loss, ready, tf, tiny } from '../testing.ts';

/** One phase on ten samples of one number. The layer `dead` gives 0 for positive ones. */
const recipeWith = (loss: (output: Tensor, x: Tensor) => Tensor): Recipe =>
  ({
    name: 'numbers',
    batchSize: 10,
    epochs: 1,
    data: { x: { shape: [1], dtype: 'float32' } },
    inputs: {},
    networks: {
      net: () =>
        tf.sequential({
          layers: [
            tf.layers.dense({
              name: 'dead',
              units: 3,
              activation: 'relu',
              kernelInitializer: tf.initializers.constant({ value: -1 }),
              inputShape: [1],
            }),
            tf.layers.dense({ name: 'last', units: 2, biasInitializer: 'ones' }),
          ],
        }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss: (({ networks, x }: Context & { x: Tensor }) =>
          tf.mean(loss(networks['net']!(x), x))) as unknown as Loss,
      },
    ],
    optimizers: { net: tiny.optimizers.generator },
  }) as unknown as Recipe;

const oneToTen = Array.from({ length: 10 }, (_, at) => at + 1);
const jobOf = (numbers = oneToTen, round = 0) => ({
  phase: 0,
  round,
  samples: new Uint8Array(Float32Array.from(numbers).buffer),
});

async function replayOf(
  loss: Parameters<typeof recipeWith>[0],
  numbers?: number[],
): Promise<Replay> {
  const compute = await ready({ recipe: recipeWith(loss) });
  const before = compute.tensorCount();
  const replay = await compute.replay(jobOf(numbers));
  assert.equal(compute.tensorCount(), before);
  compute.dispose();
  return replay;
}

async function causeOf(...given: Parameters<typeof replayOf>): Promise<string> {
  const { cause, failure } = await replayOf(...given);
  if (cause === undefined) return failure ?? 'none';
  const { isInGradient, operation, value, samples } = cause;
  return `${isInGradient ? 'gradient of ' : ''}${operation} ${value} ${samples.join()}`.trim();
}

const masked = (scores: Tensor): Tensor => tf.softmax(tf.add(scores, tf.tensor([0, -Infinity])));

describe('a replay', () => {
  test('has the norms of the gradient that training computes', async () => {
    const compute = await ready();
    const job = { phase: 1, round: 3, samples: new Uint8Array(0) };
    const { flats } = await compute.gradient({ ...job, shards: [0, 1, 2, 3] });
    const { weights, cause } = await compute.replay(job);
    const norms = weights.flatMap(({ gradientNorm }) => gradientNorm ?? []);
    assert.deepEqual([weights.length, norms.length, cause], [8, 4, undefined]);
    assert.ok(Math.abs(Math.hypot(...norms) / Math.hypot(...flats[0]!) - 1) < 1e-5);
  });

  test('shows dead units, and the weights that get no gradient', async () => {
    const { layers, weights } = await replayOf((output) => output);
    assert.deepEqual(layers, [
      { network: 'net', subject: "layer 'dead' (Dense)", units: 3, zeroUnits: 3 },
      { network: 'net', subject: "layer 'last' (Dense)", units: 2, zeroUnits: 0 },
    ]);
    assert.deepEqual(
      weights.map(({ gradientNorm }) => gradientNorm! > 0),
      [false, false, false, true],
    );
  });

  test('names the operation and the samples, forward and backward', async () => {
    const isSeven = (x: Tensor): Tensor => tf.abs(tf.sub(x, 7));
    assert.equal(await causeOf((y, x) => tf.mul(y, tf.log(isSeven(x)))), 'log -Infinity 6');
    assert.equal(await causeOf((y, x) => tf.exp(tf.mul(y, tf.mul(x, 10)))), 'exp Infinity 8,9');
    assert.equal(
      await causeOf((y, x) => tf.sqrt(tf.mul(y, isSeven(x)))),
      'gradient of sqrt Infinity 6',
    );
  });

  test('follows the samples through the layers', async () => {
    const numbers = oneToTen.with(8, -1e30);
    assert.equal(await causeOf((y) => tf.square(y), numbers), 'square Infinity 8');
  });

  test('names the input that is not finite, and the layer that reads it', async () => {
    const { cause } = await replayOf((output) => output, oneToTen.with(4, NaN));
    assert.deepEqual(
      [cause?.source, cause?.layer, cause?.samples],
      [{ kind: 'input', name: 'x' }, "layer 'dead' (Dense)", [4]],
    );
  });

  test('does not blame the infinity of a mask', async () => {
    assert.equal(await causeOf(masked), 'none');
    assert.equal(await causeOf((y, x) => tf.div(masked(y), tf.sub(x, 2))), 'div NaN 1');
    const hiding = (x: Tensor): Tensor => tf.log(tf.cast(tf.notEqual(x, 3), 'float32'));
    assert.equal(await causeOf((y, x) => tf.softmax(tf.add(y, hiding(x)))), 'softmax NaN 2');
  });

  test('reports its own failure', async () => {
    assert.equal(await causeOf(() => assert.fail('it is broken')), 'it is broken');
  });
});

describe('the first batch', () => {
  const withLabels = (y: Tensor, x: Tensor): Tensor =>
    tf.mul(y, tf.oneHot(tf.cast(x.flatten(), 'int32'), 2));
  async function train(numbers: number[], round = 0): Promise<unknown> {
    const recipe = recipeWith(withLabels);
    const compute = await ready({ recipe: { ...recipe, isFromScript: true } });
    await compute.fingerprint();
    return compute.gradient({ ...jobOf(numbers, round), shards: [0, 1, 2, 3] });
  }
  const labels = oneToTen.map((each) => (each % 3) - 1);

  test('may have the index -1 in oneHot, and none beyond its depth', async () => {
    await train(labels);
    await assert.rejects(train(labels.with(9, 2)), {
      code: 'recipe-invalid',
      message:
        /^The model: oneHot has got the index 2 in the first batch, .* only 0 to 1\. .* the index -1\.$/,
    });
  });

  test('is checked in a phase that begins later too', async () => {
    const early = recipeWith((y) => y);
    const [late] = recipeWith(withLabels).phases;
    const phases = [...early.phases, { ...late!, name: 'late', from: 3 }];
    const compute = await ready({ recipe: { ...early, phases, isFromScript: true } });
    await compute.fingerprint();
    const job = { ...jobOf(labels.with(9, 2), 4), phase: 1, shards: [0, 1, 2, 3] };
    await assert.rejects(compute.gradient(job), /oneHot has got the index 2/);
  });
});
