import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { atOnce } from '../chunked.ts';
import { normBlockLength, squaredNorm } from '../kernels/sums.ts';
import { createMakeDense } from './dense-gradient.ts';
import { createFlatPool } from './flat-pool.ts';
import { createGradientSum } from './gradient-sum.ts';
import {
  emptySparse,
  isSparse,
  rangesWithin,
  type SparseFlat,
  unpackGradient,
  writeDense,
} from './sparse-flat.ts';
import { squaredNormOfRanges } from './sparse-norm.ts';
import { sumInto } from './sum.ts';
import { foldSums } from './tree.ts';

const seeded = { numRuns: 200, seed: 1 };

/** Numbers whose sum depends on the order of additions, and zeros of both signs. */
const numbers = fc.oneof(
  fc.constantFrom(0, -0),
  fc.integer({ min: -1e6, max: 1e6 }).map((whole) => whole / 7 ** (whole & 7)),
);

/** Sparse gradients whose ranges may be empty, and may touch. */
const sparseOf = (length: number): fc.Arbitrary<SparseFlat> =>
  fc
    .tuple(
      fc.array(fc.tuple(fc.nat(length), fc.nat(length)), { maxLength: 6 }),
      fc.array(numbers, { minLength: 1, maxLength: 11 }),
    )
    .map(([bounds, values]) => {
      const sparse = emptySparse(Uint32Array.from(bounds.flat()).toSorted(), length);
      sparse.values.set(sparse.values.map((_, index) => values[index % values.length]!));
      return sparse;
    });

/** The dense form, element by element. */
function denseOf({ length, ranges, values }: SparseFlat): Float32Array {
  const flat = new Float32Array(length);
  for (let at = 0, next = 0; at < ranges.length; at += 2)
    for (let index = ranges[at]!; index < ranges[at + 1]!; index += 1)
      flat[index] = values[next++]!;
  return flat;
}

describe('sparse gradients', () => {
  test('any mix with dense ones sums to the same bits', () => {
    const answer = fc.record({
      sparse: sparseOf(40),
      isDense: fc.nat(5).map((die) => die === 0),
      turn: fc.nat(),
    });
    const makeDense = createMakeDense();
    const property = fc.property(fc.array(answer, { minLength: 1, maxLength: 9 }), (answers) => {
      const leaves = answers.map((each, index) => ({
        ...each,
        node: { level: 0, index },
        flat: denseOf(each.sparse),
      }));
      const sum = createGradientSum(leaves.length, createFlatPool(2));
      for (const { node, sparse, isDense } of leaves.toSorted((a, b) => a.turn - b.turn))
        atOnce(sum.add(node, isDense ? denseOf(sparse) : sparse));
      const total = atOnce(sum.total());
      assert.equal(isSparse(total), !answers.some(({ isDense }) => isDense));
      const expected = foldSums(
        leaves,
        leaves.length,
        (left, right) => (sumInto(left, [left, right]), left),
      );
      assert.deepEqual(makeDense(total).flat, expected);
    });
    fc.assert(property, seeded);
  });

  test('keep nothing of the gradient that was made dense before', () => {
    const makeDense = createMakeDense();
    const property = fc.property(fc.nat(50).chain(sparseOf), (sparse) => {
      assert.deepEqual(makeDense(sparse).flat, denseOf(sparse));
      assert.deepEqual(
        writeDense(new Float32Array(sparse.length).fill(NaN), sparse),
        denseOf(sparse),
      );
    });
    fc.assert(property, seeded);
  });

  test('every part has the norm of its dense form', () => {
    const length = 3 * normBlockLength + 5;
    const property = fc.property(
      sparseOf(length),
      fc.nat(length),
      fc.nat(length),
      (sparse, a, b) => {
        const [start, end] = [Math.min(a, b), Math.max(a, b)];
        const part = denseOf(sparse).subarray(start, end);
        const ranges = rangesWithin(sparse.ranges, start, end);
        assert.equal(squaredNormOfRanges(part, ranges), squaredNorm(part));
      },
    );
    fc.assert(property, seeded);
  });

  test('an array is unpacked only if its ranges and values fit', () => {
    const unpack = (...words: number[]): unknown =>
      unpackGradient(new Float32Array(Uint32Array.from(words).buffer), 20);
    assert.ok(unpack(0));
    assert.ok(unpack(2, 3, 4, 19, 20, 0, 0));
    assert.equal(unpack(), undefined, 'no number of ranges');
    assert.equal(unpack(2 ** 32 - 1, 3, 4, 0), undefined, 'too few ranges');
    assert.equal(unpack(2, 19, 20, 3, 4, 0, 0), undefined, 'descending ranges');
    assert.equal(unpack(2, 3, 5, 4, 5, 0, 0, 0), undefined, 'overlapping ranges');
    assert.equal(unpack(1, 20, 21, 0), undefined, 'a range beyond the end');
    assert.equal(unpack(1, 3, 5, 0), undefined, 'too few values');
    assert.equal(unpack(1, 3, 4, 0, 0), undefined, 'too many values');
  });
});
