import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { loadTensorFlow } from './load-tensorflow.ts';
import { useRepairs } from './use-repairs.ts';

describe('loadTensorflow', () => {
  test('returns a tf whose model.fit trains convolutions', async () => {
    const tf = await loadTensorFlow({ backend: 'wasm' });
    const images = tf.tensor4d(
      Float32Array.from({ length: 64 * 36 }, (_, index) => Math.sin(index * index)),
      [64, 6, 6, 1],
    );
    const brightness = images.mean([1, 2, 3]).greater(0).toFloat();
    const model = tf.sequential({
      layers: [
        tf.layers.conv2d({ filters: 8, kernelSize: 3, activation: 'relu', inputShape: [6, 6, 1] }),
        tf.layers.globalAveragePooling2d({}),
        tf.layers.dense({ units: 1, activation: 'sigmoid' }),
      ],
    });
    model.compile({
      optimizer: tf.train.adam(0.05),
      loss: 'binaryCrossentropy',
      metrics: ['accuracy'],
    });
    const { history } = await model.fit(images, brightness, {
      batchSize: 32,
      epochs: 15,
      verbose: 0,
    });
    const losses = history['loss'] as number[];
    assert.ok(losses.at(-1)! < 0.7 * losses[0]!, losses.join());
  });

  test('keeps the fixed gradients after a predictor has borrowed it', async () => {
    const tf = await loadTensorFlow({ backend: 'wasm' });
    const image = tf.tensor3d([1, 2], [1, 2, 1]);
    const weights = tf.tensor3d([1, 10, 100, 1000], [1, 4, 1]);
    const gradient = (): number[] =>
      Array.from(
        tf
          .grad((x) => tf.image.resizeBilinear(x as typeof image, [1, 4], false, true))(
            image,
            weights,
          )
          .dataSync(),
      );
    // The four pixels have 1, 3/4, 1/4 and 0 of the first one.
    const right = [1 + 7.5 + 25, 2.5 + 75 + 1000];
    assert.deepEqual(gradient(), right);
    const restore = useRepairs(tf);
    assert.deepEqual(gradient(), right);
    restore();
    assert.deepEqual(gradient(), right);
  });
});
