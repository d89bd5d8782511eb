import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import {
  defineRecipe,
  initialFlat,
  LockstepError,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { createCompute } from '../compute.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');

const recipe = defineRecipe({
  name: 'classes',
  batchSize: 4,
  epochs: 1,
  data: { label: { shape: [], dtype: 'int32' }, picture: { shape: [3], range: [0, 1] } },
  inputs: {},
  networks: {
    net: (library) => {
      const input = library.input({ shape: [3], name: 'in' });
      const seen = library.layers.dense({ units: 2, name: 'seen' }).apply(input) as typeof input;
      const dropped = library.layers
        .dropout({ rate: 0.9, name: 'drop' })
        .apply(seen) as typeof input;
      return library.model({
        inputs: input,
        outputs: [
          library.layers.dense({ units: 4, name: 'logits' }).apply(dropped) as typeof input,
          seen,
        ],
      });
    },
  },
  phases: [
    {
      name: 'only',
      updates: 'net',
      inputs: ['picture'],
      loss: ({ networks, picture }) => ({ loss: networks.net<[Tensor]>(picture)[0].mean() }),
    },
  ],
  describe: {
    input: 'picture',
    features: 2,
    classes: 4,
    outputs({ networks, picture }) {
      const [logits, features] = networks.net<[Tensor, Tensor]>(picture);
      return { features, logits };
    },
  },
  optimizers: { net: { kind: 'sgd', learningRate: 1 } },
});

async function ready(from: Recipe) {
  const backend = { name: 'cpu', device: 'cpu', tf, compile: <F>(eager: F): F => eager };
  const compute = await createCompute({
    backend,
    recipe: from,
    run: { seed: 7, batchSize: 4, shardCount: 1 },
  });
  const weights = initialFlat(compute.manifests['net']!, 7, 1);
  compute.setWeights('net', 0, weights);
  return { compute, weights };
}

describe('image features for scoring', () => {
  test('computes correct features and class probabilities for any number of images', async () => {
    const { compute, weights } = await ready(recipe);
    const count = 503;
    const samples = Uint8Array.from({ length: count * 3 }, (_, index) => (index * 89) % 256);
    const found = await compute.generate({ count, input: { call: 'describe', samples } });
    const tensors = compute.tensorCount();
    assert.deepEqual(
      await compute.generate({ count, input: { call: 'describe', samples } }),
      found,
      'the same bits twice',
    );
    assert.equal(compute.tensorCount(), tensors);
    assert.equal(found.length, count * 6);
    const of = (name: string): number[] => {
      const { offset, shape } = compute.manifests['net']!.parameters.find(
        (parameter) => parameter.name === name,
      )!;
      return [...weights.subarray(offset, offset + shape.reduce((a, b) => a * b, 1))];
    };
    const dense = (input: readonly number[], layer: string): number[] => {
      const kernel = of(`${layer}/kernel`);
      const bias = of(`${layer}/bias`);
      return bias.map((start, unit) =>
        input.reduce(
          (sum, value, index) => sum + value * kernel[index * bias.length + unit]!,
          start,
        ),
      );
    };
    for (const row of [0, 249, 250, 499, 502]) {
      const features = dense(
        [...samples.subarray(row * 3, row * 3 + 3)].map((value) => value / 255),
        'seen',
      );
      const logits = dense(features, 'logits');
      const sum = logits.reduce((total, logit) => total + Math.exp(logit), 0);
      for (const [index, value] of [
        ...features,
        ...logits.map((logit) => Math.exp(logit) / sum),
      ].entries())
        assert.ok(Math.abs(found[row * 6 + index]! - value) < 1e-5, `row ${row}, number ${index}`);
    }
    compute.dispose();
  });

  test('rejects outputs of the wrong shape', async () => {
    const { compute } = await ready({ ...recipe, describe: { ...recipe.describe!, features: 3 } });
    await assert.rejects(
      compute.generate({ count: 2, input: { call: 'describe', samples: new Uint8Array(6) } }),
      (error) =>
        error instanceof LockstepError &&
        error.code === 'recipe-invalid' &&
        error.message ===
          "Recipe 'classes', describe: features must be float32 [2, 3], not float32 [2, 2].",
    );
    compute.dispose();
  });
});
