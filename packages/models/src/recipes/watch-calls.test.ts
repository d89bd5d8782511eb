import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as tf from '@tensorflow/tfjs';
import { watchCalls } from './watch-calls.ts';

describe('watchCalls', () => {
  test('reports what the user keeps, and nothing that a custom gradient saves', () => {
    const names: string[] = [];
    const square = tf.customGrad((x, save) => {
      (save as tf.GradSaveFunc)([x as tf.Tensor, x as tf.Tensor]);
      return { value: tf.square(x as tf.Tensor), gradFunc: (dy, [saved]) => dy.mul(saved!).mul(2) };
    });
    function loss(x: tf.Tensor): tf.Tensor {
      const y = square(tf.exp(x));
      tf.keep(y.clone());
      return y;
    }
    const watched = (x: tf.Tensor): tf.Tensor =>
      watchCalls(
        tf,
        () => loss(x),
        ({ name }) => names.push(name),
      );
    tf.grad(watched)(tf.scalar(1));
    assert.deepEqual(names, ['tf.keep']);
  });
});
