import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import type { layers, Shape, SymbolicTensor } from '@tensorflow/tfjs';
import { lambdaLayer } from './lambda-layer.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;

const shapeAfter = (layer: layers.Layer, ...shapes: Shape[]): Shape =>
  (layer.apply(shapes.map((shape) => tf.input({ shape }))) as SymbolicTensor).shape;

describe('lambdaLayer', () => {
  test('infers its output shape, keeping unknown axes unknown', () => {
    const shuffle = (): layers.Layer => lambdaLayer(tf, (x: Tensor4D) => tf.depthToSpace(x, 2));
    assert.deepEqual(shapeAfter(shuffle(), [3, 5, 8]), [null, 6, 10, 2]);
    assert.deepEqual(shapeAfter(shuffle(), [null, 5, 4]), [null, null, 10, 1]);
  });

  test('gives several inputs to its function as a list', () => {
    const joined = lambdaLayer(tf, (inputs: Tensor[]) => tf.concat(inputs, 1));
    assert.deepEqual(shapeAfter(joined, [2], [3]), [null, 5]);
  });

  test('refuses a weight that only a later call reads', () => {
    const layer = lambdaLayer(tf, (x, weight) =>
      x.shape[0] === 1 ? weight('late', [1], tf.initializers.ones()) : x,
    );
    assert.deepEqual(shapeAfter(layer, [2]), [null, 2]);
    assert.throws(() => layer.apply(tf.ones([1, 2])), /the weight 'late' was not read when/);
  });

  test('declares trainable weights by the shape of its input', () => {
    const three = tf.initializers.constant({ value: 3 });
    const layer = lambdaLayer(tf, (x, weight) => x.mul(weight('gamma', [x.shape[1]!], three)), {
      name: 'gain',
    });
    assert.deepEqual((layer.apply(tf.tensor([[1, 2]])) as Tensor).arraySync(), [[3, 6]]);
    assert.deepEqual(
      layer.trainableWeights.map(({ originalName, shape }) => [originalName, shape]),
      [['gain/gamma', [2]]],
    );
  });

  test('refuses a weight without an initializer', () => {
    const layer = lambdaLayer(tf, (_, weight) => weight('gamma', [2], 'ones' as never));
    assert.throws(
      () => shapeAfter(layer, [2]),
      /the weight 'gamma' needs a shape and an initializer/,
    );
  });
});
