/**
 * Embeddings on the real addon: a row's gradients are added one after the other, eager and
 * compiled, whatever TensorFlow's threads.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { compilePhase } from '../../packages/tensorflow/src/native/graph/backend.ts';
import type { PhaseFunction } from '../../packages/tensorflow/src/backend/backend.ts';
import { loadNative } from '../support/tensorflow.ts';

test('native TensorFlow accumulates the gradients of gathered rows in order', async (t) => {
  const tf = await loadNative(t);
  if (tf === undefined) return;
  const count = 5000;
  const rows = 7;
  const width = 33;
  const indices = Int32Array.from({ length: count }, (_, index) => (index * index) % rows);
  const dy = tf.randomNormal([count, width], 0, 1e3, 'float32', 1);
  const phase: PhaseFunction = ({ weights, inputs }) => ({
    gradient: tf.grad((table: Tensor) =>
      tf.gather(table, inputs['tokens'] as ReturnType<typeof tf.tensor1d>),
    )(weights['net']![0]!, inputs['dy']),
    loss: tf.scalar(0),
    metrics: {},
  });
  const tensors = {
    weights: { net: [tf.ones([rows, width])] },
    inputs: { tokens: tf.tensor1d(indices, 'int32'), dy },
  };
  const values = await dy.data<'float32'>();
  const wanted = new Float32Array(rows * width);
  for (const [row, index] of indices.entries())
    for (let column = 0; column < width; column += 1)
      wanted[index * width + column]! += values[row * width + column]!;
  for (const run of [phase, compilePhase(tf, phase)])
    assert.deepEqual(tf.tidy(() => run(tensors).gradient).dataSync(), wanted);
});
