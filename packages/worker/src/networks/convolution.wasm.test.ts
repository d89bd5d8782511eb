import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defineRecipe, initialFlat, type Tensor } from '@lockstep/shared';
import { loadWasm } from '../../../tensorflow/src/wasm/wasm.ts';
import { buildNetworks } from './networks.ts';

const { tf } = await loadWasm();
const recipe = defineRecipe({
  name: 'convolutions',
  batchSize: 2,
  epochs: 1,
  inputs: { z: { shape: [6, 6, 2], distribution: 'normal' } },
  networks: {
    net: ({ sequential, layers }) =>
      sequential({
        layers: [
          layers.conv2d({ name: 'first', filters: 3, kernelSize: 3, inputShape: [6, 6, 2] }),
          layers.conv2d({
            name: 'second',
            filters: 2,
            kernelSize: 2,
            strides: 2,
            padding: 'same',
            useBias: false,
            activation: 'tanh',
          }),
        ],
      }),
  },
  phases: [],
  optimizers: { net: { kind: 'sgd', learningRate: 1 } },
});
const { net } = await buildNetworks(tf, recipe);
const weights = net!.split(initialFlat(net!.manifest, 1, 0));
const images = tf.randomNormal([2, 6, 6, 2], 0, 1, 'float32', 3);

/** How often each convolution kernel runs for the gradients of a loss with respect to `of`. */
async function kernelsFor(of: 'weights' | 'images'): Promise<Record<string, number>> {
  const score = (inputs: readonly Tensor[], image: Tensor): Tensor =>
    tf.sum(net!.withWeights(inputs)(image));
  const { kernels } = await tf.profile(() =>
    of === 'weights'
      ? tf.grads((...inputs) => score(inputs, images))([...weights])
      : tf.grad((image) => score(weights, image))(images),
  );
  const counted: Record<string, number> = {};
  for (const { name } of kernels)
    if (name.startsWith('Conv2D')) counted[name] = (counted[name] ?? 0) + 1;
  return counted;
}

describe('convolution layers', () => {
  test('compute no unneeded gradients', async () => {
    // Of the images, none; of the weights, none but these.
    const ofWeights = await kernelsFor('weights');
    assert.deepEqual([ofWeights['Conv2DBackpropInput'], ofWeights['Conv2DBackpropFilter']], [1, 2]);
    const ofImages = await kernelsFor('images');
    assert.deepEqual(
      [ofImages['Conv2DBackpropInput'], ofImages['Conv2DBackpropFilter']],
      [2, undefined],
    );
  });

  test('match TF.js', () => {
    const [kernel, bias, other] = weights as [Tensor, Tensor, Tensor];
    const image = images as ReturnType<typeof tf.tensor4d>;
    const hidden = tf.add(
      tf.conv2d(image, kernel as typeof image, 1, 'valid'),
      bias,
    ) as typeof image;
    const wanted = tf.tanh(tf.conv2d(hidden, other as typeof image, 2, 'same'));
    const found: Tensor = net!.withWeights(weights)(images);
    assert.deepEqual([...found.dataSync()], [...wanted.dataSync()]);
  });
});
