import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor, Tf } from '@lockstep/shared';
import { loadWasm } from '../wasm.ts';

/** Each call has `index` on an axis of size 3, and its result adds up to 1. */
const calls: Record<string, (tf: Tf, index: number) => Tensor> = {
  'gatherND of rows': (tf, index) => tf.gatherND(tf.eye(3, 2), [[0], [index]]),
  'gatherND of one element': (tf, index) => tf.gatherND(tf.ones([5, 3]), [4, index]),
  'scatterND of rows': (tf, index) => tf.scatterND([0, index], [[0], [1]], [3, 1]),
  'scatterND of elements': (tf, index) => tf.scatterND([[4, index]], [1], [5, 3]),
  tensorScatterUpdate: (tf, index) => tf.tensorScatterUpdate(tf.zeros([3, 2]), [[index]], [[0, 1]]),
  'sparseToDense of a scalar': (tf, index) => tf.sparseToDense(index, 1, [3]),
  'sparseToDense of a matrix': (tf, index) => tf.sparseToDense([[4, index]], [1], [5, 3]),
  cropAndResize: (tf, index) =>
    tf.image.cropAndResize(tf.ones([3, 4, 4, 1]) as never, [[0, 0, 1, 1]], [index], [1, 1]),
};

async function compute(call: (tf: Tf) => Tensor): Promise<number> {
  const { tf } = await loadWasm();
  return tf.tidy(() => tf.sum(call(tf)).dataSync()[0]!);
}

describe('indices on wasm', () => {
  for (const [name, call] of Object.entries(calls))
    test(`${name} takes the last index, and refuses those out of range`, async () => {
      assert.equal(await compute((tf) => call(tf, 2)), 1);
      for (const index of [3, -1])
        await assert.rejects(
          compute((tf) => call(tf, index)),
          new RegExp(`index ${index} is out of range \\[0, 3\\)`),
        );
    });
});
