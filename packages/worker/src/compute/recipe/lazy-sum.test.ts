import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { foldSums, isSparse, notRounded, sumInto, type Tensor } from '@lockstep/shared';
import type { GradientSegment } from '@lockstep/tensorflow';
import fc from 'fast-check';
import {
  addGradients,
  addLazily,
  holdGradient,
  holdShardSum,
  toFlat,
  toGradient,
} from './lazy-sum.ts';

/** What a lazy sum needs of a tensor. */
function tensorOf(data: Float32Array | Int32Array, shape: readonly number[]): Tensor {
  const tensor = {
    shape,
    rank: shape.length,
    size: data.length,
    isDisposed: false,
    dataSync: () => data,
    dispose: () => void (tensor.isDisposed = true),
  };
  return tensor as unknown as Tensor;
}

const readerOf = (tensor: Tensor) => (into: Float32Array, start: number) =>
  into.set(tensor.dataSync().subarray(start, start + into.length));

/** Numbers of several magnitudes, whose sum depends on the order of additions. */
const numbersOf = (shard: number, length: number): Float32Array =>
  new Float32Array(length).map(
    (_, index) => (((index + 1) * (shard + 3) * 7919) % 1009) / 7 ** ((index + shard) % 5) - 0.3,
  );

function foldShards<Sum>(shards: readonly Sum[], add: (left: Sum, right: Sum) => Sum): Sum {
  const leaves = shards.map((flat, index) => ({ node: { level: 0, index }, flat }));
  return foldSums(leaves, shards.length, add);
}

/** Compares the lazy sum of the shards' segments with `sumInto` on their whole gradients. */
function assertSameSum(
  shards: readonly GradientSegment[][],
  wholes: readonly Float32Array[],
): void {
  const held = shards.map((segments) => holdGradient(segments, readerOf));
  const found = toFlat(foldShards(held, (left, right) => addLazily(left, right)!));
  const expected = foldShards(wholes, (left, right) => (sumInto(left, [left, right]), left));
  assert.equal(found.length, expected.length);
  assert.equal(
    found.findIndex((sum, index) => sum !== expected[index]),
    -1,
  );
  for (const { values, rows } of shards.flat())
    assert.ok(values.isDisposed && rows?.isDisposed !== false, 'a tensor is left');
}

describe('lazy sums', () => {
  test('dense gradients give the bits of sumInto for any shard count', () => {
    // The longest segment has more than one block.
    const sizes = fc.array(fc.constantFrom(1, 7, 300, 2 ** 14 + 5), { minLength: 1, maxLength: 3 });
    const property = fc.property(fc.integer({ min: 1, max: 9 }), sizes, (shardCount, lengths) => {
      const total = lengths.reduce((sum, length) => sum + length);
      const wholes = Array.from({ length: shardCount }, (_, shard) => numbersOf(shard, total));
      const shards = wholes.map((whole) => {
        let end = 0;
        return lengths.map((size) => ({
          size,
          values: tensorOf(whole.slice(end, (end += size)), [size]),
        }));
      });
      assertSameSum(shards, wholes);
    });
    fc.assert(property, { numRuns: 25 });
  });

  test('rows of an embedding give the bits of whole tables', () => {
    const [height, width] = [12, 3];
    const usedRows = fc.uniqueArray(fc.nat(height - 1), { minLength: 1, maxLength: 4 });
    const property = fc.property(fc.array(usedRows, { minLength: 1, maxLength: 9 }), (all) => {
      const wholes = all.map(() => new Float32Array(height * width));
      const shards = all.map((used, shard) => {
        const numbers = numbersOf(shard, used.length * width);
        for (const [index, row] of used.entries())
          wholes[shard]!.set(numbers.subarray(index * width, (index + 1) * width), row * width);
        const values = tensorOf(numbers, [used.length, width]);
        const rows = tensorOf(Int32Array.from(used), [used.length]);
        return [{ size: height * width, values, rows }];
      });
      assertSameSum(shards, wholes);
    });
    fc.assert(property, { numRuns: 25 });
  });

  test('sparse sums give the bits of dense ones, however they are added', () => {
    const [before, height, width, after] = [5, 90, 3, 2];
    const length = before + height * width + after;
    const lookups = fc.array(fc.integer({ min: -1, max: height - 1 }), {
      minLength: 1,
      maxLength: 6,
    });
    const forms = new Set<boolean>();
    const property = fc.property(fc.array(lookups, { minLength: 1, maxLength: 9 }), (all) => {
      const dense = (shard: number, size: number): GradientSegment => ({
        size,
        values: tensorOf(numbersOf(shard, size), [size]),
      });
      const shards = all.map((rows, shard) => [
        dense(shard, before),
        {
          size: height * width,
          values: tensorOf(numbersOf(shard, rows.length * width), [rows.length, width]),
          rows: tensorOf(Int32Array.from(rows), [rows.length]),
        },
        dense(shard, after),
      ]);
      const held = shards.map((segments) => holdGradient(segments, readerOf));
      const expected = foldShards(
        held.map(toFlat),
        (left, right) => (sumInto(left, [left, right]), left),
      );
      const flat = expected.slice().fill(NaN, before, length - after);
      const addends = all.map((rows, shard) => ({
        values: numbersOf(shard, rows.length * width),
        rows: Int32Array.from(rows),
      }));
      const tables = [{ start: before, end: length - after, addends }];
      for (const sum of [
        toGradient(foldShards(held, (left, right) => addLazily(left, right)!)),
        foldShards(held.map(toGradient), (left, right) => addGradients(left, right, notRounded)),
        toGradient(holdShardSum({ flat, tables, rowMemory: new Float32Array(1) })),
      ]) {
        forms.add(isSparse(sum));
        assert.deepEqual(toFlat(sum), expected);
      }
    });
    fc.assert(property, { numRuns: 100, seed: 1 });
    assert.equal(forms.size, 2, 'all sums were sparse, or none');
  });
});
