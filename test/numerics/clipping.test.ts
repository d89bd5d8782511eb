/**
 * Workers of a private run: the sum of clipped gradients from one pass equals that from single
 * samples, or they take the slow way.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe, causalAttention } from '@lockstep/models';
import type { Apply, LayersModel, Recipe, Tensor, Tf } from '@lockstep/shared';
import { bothSums, computeOf, privacyOf, samplesOf } from './clipping.ts';
import { relativeDistance, wasm } from '../support/numerics.ts';

type Layers = (layers: Tf['layers'], tf: Tf) => LayersModel['layers'];
type Context = { tf: Tf; net: Apply; x: Tensor; dice: Tensor };
type Loss = (context: Context) => Tensor | { loss: Tensor; weight: Tensor };

const numbers = (...shape: number[]) => ({ shape, dtype: 'float32' }) as const;
const tokens = (length: number) => ({ shape: [length], dtype: 'int32', classes: 6 }) as const;
const squares = ({ tf, net, x }: Context): Tensor => tf.mean(tf.square(tf.sub(net(x), 1)));
const dense: Layers = (layers) => [
  layers.dense({ name: 'a', units: 5, activation: 'tanh' }),
  layers.dense({ name: 'b', units: 1 }),
];

function recipeOf(
  x: ReturnType<typeof numbers | typeof tokens>,
  layers: Layers,
  loss: Loss = squares,
  more = {},
): Recipe {
  return {
    name: 'any',
    batchSize: 2,
    epochs: 1,
    data: { x },
    inputs: { dice: { shape: [1], distribution: 'uniform' } },
    networks: {
      net: (tf) =>
        tf.sequential({
          layers: [tf.layers.inputLayer({ inputShape: [...x.shape] }), ...layers(tf.layers, tf)],
        }),
    },
    phases: [
      {
        name: 'only',
        updates: 'net',
        inputs: ['x', 'dice'],
        loss({ networks, ...context }) {
          const found = loss({ ...context, net: networks['net'] } as unknown as Context);
          return 'loss' in found ? found : { loss: found };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
    ...more,
  };
}

const fast: Record<string, Recipe> = {
  'dense layers, with dropout and a random input': recipeOf(
    numbers(5),
    (layers, tf) => [layers.dropout({ rate: 0.3 }), ...dense(layers, tf)],
    ({ tf, net, x, dice }) => tf.mean(tf.square(tf.sub(net(x), dice))),
  ),
  'convolutions of few and of many channels, with strides, padding and pooling': recipeOf(
    numbers(9, 7, 2),
    (layers) => [
      layers.conv2d({
        name: 'a',
        filters: 8,
        kernelSize: [3, 2],
        padding: 'same',
        activation: 'relu',
      }),
      layers.conv2d({
        name: 'b',
        filters: 24,
        kernelSize: [2, 3],
        strides: 2,
        padding: 'same',
        activation: 'tanh',
      }),
      layers.maxPooling2d({ poolSize: 2 }),
      layers.conv2d({ name: 'c', filters: 20, kernelSize: 2, padding: 'same', useBias: false }),
    ],
  ),
  'an embedding with repeated tokens, attention and layer normalization': recipeOf(
    tokens(9),
    (layers, tf) => [
      layers.embedding({
        name: 'a',
        inputDim: 6,
        outputDim: 8,
        embeddingsInitializer: 'glorotNormal',
      }),
      layers.layerNormalization({ name: 'b' }),
      layers.dense({ name: 'c', units: 24, activation: 'gelu_new' }),
      causalAttention(tf, { name: 'd', heads: 1 }),
    ],
  ),
  'an embedding that is the output layer too': recipeOf(
    tokens(2),
    (layers) => [
      layers.embedding({
        name: 'a',
        inputDim: 6,
        outputDim: 4,
        embeddingsInitializer: 'glorotNormal',
      }),
    ],
    ({ tf, net, x }) =>
      tf.mean(
        tf.square(
          tf.logSoftmax(
            tf.matMul(tf.reshape(net(x), [-1, 4]), net.weights['a/embeddings']!, false, true),
          ),
        ),
      ),
  ),
  'an adapter of low rank beside a frozen layer': recipeOf(
    numbers(3, 6),
    (layers) => [
      layers.dense({ name: 'frozen', units: 6, trainable: false }),
      layers.dense({ name: 'down', units: 2, useBias: false }),
      layers.dense({ name: 'up', units: 6, useBias: false }),
    ],
    ({ tf, net, x }) => tf.mean(tf.square(tf.add(x, tf.mul(net(x), 2)))),
  ),
  'a network that is called twice, with a gradient penalty': recipeOf(
    numbers(5),
    dense,
    ({ tf, net, x }) =>
      tf.add(tf.mean(net(tf.neg(x))), tf.mean(tf.square(tf.grad((each) => net(each))(x)))),
  ),
};

const slow: Record<string, readonly [Recipe, RegExp]> = {
  'a recurrent layer': [
    recipeOf(numbers(2, 3), (layers) => [layers.simpleRNN({ name: 'a', units: 3 })]),
    /'a\/\w+' is used by/,
  ],
  'a regularizer': [
    recipeOf(numbers(3), (layers, tf) => [
      layers.dense({ name: 'a', units: 2, kernelRegularizer: tf.regularizers.l2({ l2: 0.1 }) }),
    ]),
    /'net' has a regularizer/,
  ],
  'weights of samples': [
    recipeOf(numbers(5), dense, ({ tf, net, x, dice }) => ({
      loss: tf.div(tf.sum(tf.mul(net(x), dice)), tf.sum(dice)),
      weight: tf.sum(dice),
    })),
    /samples have weights/,
  ],
};

describe('per-sample gradient clipping', () => {
  for (const [name, [recipe, reason]] of [
    ...Object.entries(fast).map(([key, each]) => [key, [each, /^$/]] as const),
    ...Object.entries(slow),
  ])
    test(`matches the reference ${reason.test('') ? 'in one pass' : 'one by one'}: ${name}`, async () => {
      const { found, expected, outcome, remark, leaked } = await bothSums(await wasm(), recipe);
      assert.match(remark, reason);
      assert.ok(relativeDistance(found, expected) < 1e-5, `${relativeDistance(found, expected)}`);
      assert.ok(Math.abs(outcome.metrics['clipped']! - 3 / 7) < 1e-6);
      assert.equal(leaked, 0);
    });

  test('detects rare mixing between samples and falls back to one sample at a time', async () => {
    /** Zero, with a gradient of zero, unless a number is huge. */
    const rarely = (tf: Tf, values: Tensor): Tensor => tf.relu(tf.sub(values, 1e6));
    const mixers: Record<string, (context: Context) => Tensor> = {
      'the largest of the batch': ({ tf, x }) => rarely(tf, tf.max(x)),
      'the mean of each feature': ({ tf, x }) => rarely(tf, tf.mean(x, 0)),
      'the order reversed': ({ tf, x }) => rarely(tf, tf.reverse(x, 0)),
      'the first sample': ({ tf, x }) => rarely(tf, tf.slice(x, [0, 0], [1, -1])),
      'products of pairs': ({ tf, x }) => rarely(tf, tf.sum(tf.matMul(x, x, false, true), 1, true)),
      'a square batch, transposed': ({ tf, x }) =>
        rarely(tf, x.shape[0] === 5 ? tf.transpose(x) : x),
      'a column broadcast as a row': ({ tf, x }) =>
        rarely(tf, tf.sum(tf.sub(tf.sum(x, 1), tf.sum(x, 1, true)), 1, true)),
      'sums along the batch': ({ tf, x }) => rarely(tf, tf.cumsum(x, 0)),
      'the place in the batch': ({ tf, x }) =>
        rarely(tf, tf.mul(x, tf.reshape(tf.range(0, x.shape[0]), [-1, 1]))),
      'a shared row, cut up among the places': ({ tf, x }) =>
        rarely(tf, tf.onesLike(x).mul([1, 2, 3, 4, 5]).reshape([5, -1]).sum(0).expandDims(1)),
      'an index that may reach the next row': ({ tf, x }) =>
        rarely(tf, tf.gather(x, tf.cast(tf.greater(x, 0), 'int32'), 1, 1)),
      'values read in a try': ({ tf, x }) => {
        try {
          return tf.scalar(Number(x.dataSync()[0]! > 1e6));
        } catch {
          return tf.scalar(0);
        }
      },
      'values read by JavaScript': ({ tf, x }) => tf.scalar(Number(x.dataSync()[0]! > 1e6)),
    };
    const losses: [string, Loss][] = Object.entries(mixers).map(([name, mix]) => [
      name,
      (all) => squares({ ...all, x: all.tf.add(all.x, mix(all)) }),
    ]);
    losses.push([
      'after the mean',
      (all) => all.tf.add(squares(all), rarely(all.tf, squares(all))),
    ]);
    for (const [name, loss] of losses) {
      const compute = await computeOf(await wasm(), recipeOf(numbers(5), dense, loss), {
        seed: 1,
        batchSize: 2,
        shardCount: 1,
        privacy: privacyOf(1),
      });
      let remark = '';
      await compute.fingerprint(({ reason }) => (remark = reason));
      compute.dispose();
      assert.match(remark, /one sample at a time.* since .*(sample|batch|values)/, name);
    }
  });

  test('a sample with a non-finite gradient contributes nothing', async () => {
    for (const recipe of [recipeOf(numbers(5), dense), slow['a regularizer']![0]]) {
      const samples = samplesOf(recipe, 0, 7);
      new Float32Array(samples.buffer)[6] = NaN;
      const { found, expected, outcome } = await bothSums(await wasm(), recipe, samples);
      assert.ok(relativeDistance(found, expected) < 1e-5);
      assert.ok(Number.isNaN(outcome.loss));
    }
  });

  test('rejects layers that mix samples or update state, by name', async () => {
    const comparing = recipeOf(numbers(5), dense, ({ tf, net, x }) =>
      tf.mean(tf.matMul(net(x), net(x), false, true)),
    );
    const refused: [Recipe, RegExp][] = [
      [
        recipeOf(numbers(5), (layers, tf) => [
          layers.batchNormalization({ name: 'norm' }),
          ...dense(layers, tf),
        ]),
        /layer 'norm' of 'net' is batch normalization/,
      ],
      [
        recipeOf(numbers(5), dense, squares, { spectralNormalization: ['net'] }),
        /'net' has spectral normalization/,
      ],
      [comparing, /phase 'only' .* compares samples/],
      [{ ...comparing, isFromScript: true }, /phase 'only' .* compares samples/],
    ];
    for (const [recipe, message] of refused) {
      const compute = await computeOf(await wasm(), recipe, {
        seed: 1,
        batchSize: 2,
        shardCount: 1,
        privacy: privacyOf(1),
      });
      await assert.rejects(compute.fingerprint(), { code: 'recipe-invalid', message });
      compute.dispose();
    }
  });

  test('the built-in recipes for privacy are clipped in one pass', async () => {
    for (const name of ['small-classifier', 'table']) {
      const { found, expected, remark } = await bothSums(await wasm(), builtInRecipe(name));
      assert.equal(remark, '');
      assert.ok(relativeDistance(found, expected) < 1e-5, name);
    }
  });
});
