import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import type { Tensor } from '@lockstep/shared';
import { normal, referenceTf } from '../../backend/testing/evaluate.ts';
import { loadWasm } from '../wasm.ts';

/** Sums of rows by TF.js's own kernel, before it is replaced. */
const tf = await referenceTf();
await import('@tensorflow/tfjs-backend-wasm');
await tf.setBackend('wasm');
const summed = [
  [[300, 16], [0]],
  [
    [7, 5, 8],
    [0, 1],
  ],
  [[9, 3, 8], [0]],
  [[40, 6], [0]],
] as const;
const sums = (): Float32Array[] =>
  summed.map(([shape, axes]) =>
    tf.tidy(() => tf.sum(normal(tf, shape, 0), [...axes]).dataSync<'float32'>()),
  );
const stock = sums();
await loadWasm();

describe('row kernels on wasm', () => {
  test("row sums are bit-identical to TF.js's", () => {
    assert.deepEqual(sums(), stock);
    assert.deepEqual(tf.sum(tf.ones([3, 2, 8]), [0, 1], true).shape, [1, 1, 8]);
  });

  test('accumulates the gradients of gathered rows in order', () => {
    const offsets = fc.array(fc.integer({ min: 0, max: 4 }), { minLength: 1, maxLength: 40 });
    fc.assert(
      fc.property(offsets, fc.integer({ min: 1, max: 1e6 }), (indices, seed) => {
        const dy = tf.randomNormal([indices.length, 3], 0, 1e3, 'float32', seed);
        const lookUp = (table: Tensor): Tensor => tf.gather(table, tf.tensor1d(indices, 'int32'));
        const found = tf.tidy(() =>
          tf
            .grad(lookUp)(tf.ones([5, 3]), dy)
            .dataSync(),
        );
        const rows = dy.dataSync();
        const wanted = new Float32Array(15);
        // A float32 array rounds each sum.
        for (const [row, index] of indices.entries())
          for (let column = 0; column < 3; column += 1)
            wanted[3 * index + column]! += rows[3 * row + column]!;
        assert.deepEqual(found, wanted);
      }),
      { numRuns: 50 },
    );
  });

  test('rejects an out-of-range row and skips negative segment IDs', () => {
    assert.throws(() => tf.gather(tf.ones([5, 3]), [5]), /5 is not in \[0, 4\]/);
    const sums = tf.unsortedSegmentSum(tf.tensor1d([1, 2, 4]), tf.tensor1d([1, -1, 1], 'int32'), 2);
    assert.deepEqual([...sums.dataSync()], [0, 5]);
    assert.throws(
      () => tf.unsortedSegmentSum(tf.tensor1d([1]), tf.tensor1d([2], 'int32'), 2),
      /2 is out of range \[0, 2\)/,
    );
  });

  test('tiles correctly along any axes', () => {
    assert.deepEqual(tf.tile(tf.ones([2, 3]), [2, 0]).shape, [4, 0]);
    const axis = fc.record({
      size: fc.integer({ min: 1, max: 4 }),
      count: fc.integer({ min: 1, max: 3 }),
    });
    fc.assert(
      fc.property(fc.array(axis, { minLength: 1, maxLength: 5 }), (axes) => {
        const shape = axes.map(({ size }) => size);
        const counts = axes.map(({ count }) => count);
        const length = shape.reduce((product, size) => product * size);
        const tiled = tf.tile(tf.reshape(tf.range(0, length), shape), counts);
        assert.deepEqual(
          tiled.shape,
          axes.map(({ size, count }) => size * count),
        );
        const wanted = Array.from({ length: tiled.size }, (_, index) => {
          let rest = index;
          let offset = 0;
          let stride = 1;
          for (const { size, count } of axes.toReversed()) {
            offset += ((rest % (size * count)) % size) * stride;
            rest = Math.floor(rest / (size * count));
            stride *= size;
          }
          return offset;
        });
        assert.deepEqual([...tiled.dataSync()], wanted);
        tiled.dispose();
      }),
      { numRuns: 100 },
    );
  });

  test('transposes correctly for any permutation', () => {
    const shapes = fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 4, maxLength: 5 });
    const cases = shapes.chain((shape) =>
      fc.tuple(
        fc.constant(shape),
        fc.shuffledSubarray([...shape.keys()], { minLength: shape.length }),
      ),
    );
    const property = fc.property(cases, ([shape, order]) =>
      tf.tidy(() => {
        const x = normal(tf, shape, 0);
        const before = x.bufferSync();
        const after = tf.transpose(x, order).bufferSync();
        for (const [index, value] of before.values.entries()) {
          const place = before.indexToLoc(index);
          assert.equal(after.get(...order.map((axis) => place[axis]!)), value);
        }
      }),
    );
    fc.assert(property);
  });
});
