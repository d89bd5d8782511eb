/**
 * Batch normalization by TensorFlow's ops has the value, the moments and the gradients of the
 * composed one; second derivatives too.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineRecipe, inputRows, type Recipe, type Scalar, type Tf } from '@lockstep/shared';
import { relativeDifference } from '../../packages/tensorflow/src/backend/testing/evaluate.ts';
import { createRecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import type { PhaseStats } from '../../packages/worker/src/compute/recipe/phases.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { loadNative } from '../support/tensorflow.ts';

const shape = [6, 5, 2] as const;
const batch = 4;

/**
 * A recipe with one normalization layer. `penalty`: as in WGAN-GP, the loss has a gradient of its
 * own.
 */
const recipeOf = (layer: object, penalty: boolean): Recipe =>
  defineRecipe({
    name: 'norm',
    batchSize: batch,
    epochs: 1,
    real: { shape, range: [-1, 1] },
    inputs: {},
    networks: {
      net: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.conv2d({ name: 'conv', inputShape: [...shape], filters: 3, kernelSize: 3 }),
            tf.layers.batchNormalization({ name: 'norm', ...layer }),
            tf.layers.activation({ activation: 'tanh' }),
            tf.layers.flatten(),
            tf.layers.dense({ name: 'out', units: 1 }),
          ],
        }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['real'],
        loss: ({ tf, networks, real }) => {
          const score = tf.mean(tf.square(networks.net(real)));
          if (!penalty) return { loss: score };
          const gradient = tf.grad((x) => tf.sum(networks.net(x)))(real);
          return { loss: tf.add<Scalar>(score, tf.mean(tf.square(gradient))) };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
  });

async function evaluateOn(tf: Tf, backend: string, recipe: Recipe): Promise<PhaseStats> {
  await tf.setBackend(backend);
  const networks = await buildNetworks(tf, recipe);
  const { manifest, split, splitState } = networks['net']!;
  const numbers = (length: number, stream: number): Float32Array =>
    inputRows({ shape: [length], distribution: 'normal' }, 1, stream, 0, 0, 1);
  const weights = {
    net: [...split(numbers(manifest.length, 1)), ...splitState(numbers(manifest.state!.length, 2))],
  };
  const runner = createRecipeRunner(
    { name: backend, device: '', tf, compile: (eager) => eager },
    recipe,
    networks,
    batch,
  );
  const real = numbers(batch * 60, 3);
  return runner.gradient(0, batch, weights, { real }, () => new Float32Array(0));
}

for (const [what, layer, penalty] of [
  ['with scale and offset', {}, false],
  ['without', { scale: false, center: false, epsilon: 0.01 }, false],
  ['inside a gradient penalty', {}, true],
] as const) {
  test(`batch normalization ${what}: TensorFlow's fused ops match the composed version`, async (t) => {
    const tf = await loadNative(t);
    if (!tf) return;
    assert.ok(tf.getKernel('FusedBatchNormV3', 'tensorflow'), 'it is the op that is compared');
    const recipe = recipeOf(layer, penalty);
    const wanted = await evaluateOn(tf, 'cpu', recipe);
    const found = await evaluateOn(tf, 'tensorflow', recipe);
    assert.ok(
      Math.abs(found.loss - wanted.loss) < 1e-5 * Math.abs(wanted.loss),
      `${found.loss}, not ${wanted.loss}`,
    );
    assert.ok(
      relativeDifference(found.flat, wanted.flat) < 2e-5,
      `${relativeDifference(found.flat, wanted.flat)}`,
    );
  });
}
