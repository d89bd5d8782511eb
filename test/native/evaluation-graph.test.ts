/** An evaluation that TensorFlow runs as one graph has the bits of one that it runs eagerly. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineRecipe, initialFlat, inputRows, streams } from '@lockstep/shared';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { createRecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { requireBuild } from '../support/tensorflow.ts';

const shape = [8, 8, 3];
const count = 8;

const recipe = defineRecipe({
  name: 'evaluated',
  batchSize: count,
  epochs: 1,
  data: { x: { shape, dtype: 'float32' } },
  inputs: {},
  networks: {
    net: (tf) =>
      tf.sequential({
        layers: [
          tf.layers.conv2d({
            name: 'conv',
            inputShape: shape,
            filters: 16,
            kernelSize: 3,
            activation: 'relu',
          }),
          tf.layers.batchNormalization({ name: 'norm' }),
          tf.layers.reshape({ targetShape: [3, 192] }),
          tf.layers.lstm({ name: 'lstm', units: 16 }),
          tf.layers.dense({ name: 'out', units: 4, activation: 'elu' }),
        ],
      }),
  },
  phases: [
    {
      name: 'fit',
      updates: 'net',
      inputs: ['x'],
      loss: ({ tf, networks, x }) => ({ loss: tf.mean(networks.net(x)) }),
    },
  ],
  evaluations: [
    {
      name: 'test',
      inputs: ['x'],
      metrics: ({ tf, networks, x }) => ({ sum: tf.sum(networks.net(x)) }),
    },
  ],
  optimizers: { net: { kind: 'sgd', learningRate: 1 } },
});

test('evaluation graphs keep metrics bit-identical for convolutional, normalizing and recurrent layers', async (t) => {
  if (!requireBuild(t)) return;
  const backend = await loadTensorflow();
  const networks = await buildNetworks(backend.tf, recipe);
  const { manifest, split, splitState } = networks['net']!;
  const flatOf = (layout: Parameters<typeof initialFlat>[0]) =>
    initialFlat(layout, 1, streams.initialWeights);
  const weights = { net: [...split(flatOf(manifest)), ...splitState(flatOf(manifest.state!))] };
  const runner = createRecipeRunner(backend, recipe, networks, count);
  for (let round = 0; round < 8; round += 1) {
    const x = inputRows({ shape, distribution: 'normal' }, 1, streams.inputs, round, 0, count);
    const evaluate = (isRepeated: boolean) =>
      runner.evaluation(0, weights, isRepeated)(count, { x });
    assert.deepEqual(await evaluate(true), await evaluate(false));
  }
  assert.equal(bindingOf(backend.tf)!.getNumOfSavedModels(), 1);
  runner.dispose();
});
