/**
 * A gradient in which oneDNN writes beyond its memory
 * (packages/tensorflow/src/native/kernels/strided-points.ts) does not reach it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { nodeBackendOf } from '../../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { graphOf, recordableOps } from '../../packages/tensorflow/src/native/graph/trace.ts';
import { record } from '../../packages/tensorflow/src/recording/recording.ts';
import { loadNative } from '../support/tensorflow.ts';

test('a strided 1 x 1 convolution gets its filter gradient from a matrix product', async (t) => {
  const tf = await loadNative(t);
  if (tf === undefined) return;
  const x = tf.reshape(tf.range(0, 5 * 6 * 2), [1, 5, 6, 2]) as ReturnType<typeof tf.tensor4d>;
  const filter = tf.ones([1, 1, 2, 3]) as typeof x;
  for (const padding of ['same', 'valid'] as const) {
    const gradient = (): Tensor =>
      tf.grad((input) => tf.sum(tf.conv2d(x, input as typeof x, [2, 3], padding)))(filter);
    const { nodes } = graphOf(
      record(recordableOps(nodeBackendOf(tf)), [x, filter], () => [gradient()]),
    );
    const operations = new Set(nodes.map(({ op }) => op));
    assert.deepEqual(
      [operations.has('Conv2DBackpropFilter'), operations.has('MatMul')],
      [false, true],
      [...operations].join(),
    );
    // Rows 0, 2 and 4, columns 0 and 3: the sum of each of the two channels, for each of the three
    // outputs.
    const first = [0, 6, 24, 30, 48, 54].reduce((sum, value) => sum + value);
    assert.deepEqual(
      [...gradient().dataSync()],
      [first, first, first, first + 6, first + 6, first + 6],
    );
  }
});
