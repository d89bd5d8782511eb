/** Sums and norms of flats anywhere: the bits of the plain loops. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { scaleRuns } from '../../../../../test/support/form.ts';
import { partLength } from '../chunked.ts';
import { sumInto } from '../tensor/sum.ts';
import { createArena } from './workspace.ts';
import { squaredDifference, squaredNorm } from './sums.ts';
import { anyFloat, anyFormat, anyLength, bitsOf, finiteFloat, flatsOf } from './testing/bits.ts';
import { addIntoReference, roundedReference, squaredNormReference } from './testing/reference.ts';

const someValues = (float: fc.Arbitrary<number>): fc.Arbitrary<number[]> =>
  fc.array(float, { minLength: 1, maxLength: 97 });
const offsets = fc.integer({ min: 0, max: 9 });

/**
 * Copies of these flats in one arena, each at the beginning of memory that has room for more, with
 * ones behind it.
 */
function inArena(flats: readonly Float32Array[], room: number): Float32Array[] {
  const allocate = createArena(flats.length, flats[0]!.length + room);
  return flats.map((flat) => {
    const memory = allocate(flat.length + room).fill(1);
    memory.set(flat);
    return memory.subarray(0, flat.length);
  });
}

describe('sum kernels', () => {
  test('a sum is bit-identical to a plain loop and writes only its target', () => {
    const property = fc.property(
      someValues(anyFloat),
      anyLength,
      fc.integer({ min: 1, max: 5 }),
      offsets,
      (values, length, count, offset) => {
        const [target, ...sources] = flatsOf(values, length, count, offset) as [
          Float32Array,
          ...Float32Array[],
        ];
        const [expected, ...same] = flatsOf(values, length, count, offset) as [
          Float32Array,
          ...Float32Array[],
        ];
        for (const source of same) addIntoReference(expected, source);
        sumInto(target, [target, ...sources]);
        const whole = (flat: Float32Array): Uint32Array => bitsOf(new Float32Array(flat.buffer));
        assert.deepEqual(whole(target), whole(expected));
        sources.forEach((source, index) => assert.deepEqual(whole(source), whole(same[index]!)));
      },
    );
    fc.assert(property, { numRuns: scaleRuns(1000) });
  });

  test('an in-place sum in wasm memory is bit-identical, wherever its sources lie', () => {
    const property = fc.property(
      someValues(anyFloat),
      anyLength,
      fc.array(fc.boolean(), { minLength: 1, maxLength: 5 }),
      fc.integer({ min: 0, max: 12 }),
      (values, length, elsewhere, room) => {
        const flats = flatsOf(values, length, elsewhere.length, 0);
        const inside = inArena([...flats, new Float32Array(length).fill(77)], room);
        const anew = inside.pop()!;
        const [first, ...sources] = inside.map((flat, index) =>
          elsewhere[index] ? flats[index]!.slice() : flat,
        ) as [Float32Array, ...Float32Array[]];
        const expected = flats[0]!.slice();
        for (const source of flats.slice(1)) addIntoReference(expected, source);
        for (const target of [anew, first]) {
          sumInto(target, [first, ...sources]);
          assert.deepEqual(bitsOf(target), bitsOf(expected));
          if (target === anew) assert.deepEqual(bitsOf(first), bitsOf(flats[0]!));
          sources.forEach((source, index) =>
            assert.deepEqual(bitsOf(source), bitsOf(flats[index + 1]!)),
          );
        }
        for (const flat of [anew, ...inside])
          assert.ok(
            new Float32Array(flat.buffer, flat.byteOffset + length * 4, room).every(
              (each) => each === 1,
            ),
          );
      },
    );
    fc.assert(property, { numRuns: scaleRuns(300) });
  });

  test('rounds only the requested prefix after each addition', () => {
    const property = fc.property(
      someValues(anyFloat),
      anyLength,
      fc.integer({ min: 2, max: 5 }),
      fc.nat(),
      anyFormat,
      (values, length, count, part, format) => {
        const rounded = { format, count: part % (length + 1) };
        const flats = flatsOf(values, length, count, 0) as [Float32Array, ...Float32Array[]];
        for (const flat of flats) flat.set(roundedReference(flat, rounded));
        const expected = flats[0].slice();
        for (const source of flats.slice(1)) {
          addIntoReference(expected, source);
          expected.set(roundedReference(expected, rounded));
        }
        for (const [first, ...sources] of [inArena(flats, 3), flats] as (typeof flats)[]) {
          sumInto(first, [first, ...sources], rounded);
          assert.deepEqual(bitsOf(first), bitsOf(expected));
        }
      },
    );
    fc.assert(property, { numRuns: scaleRuns(500) });
  });

  test('a squared norm computed in wasm memory matches the reference', () => {
    const property = fc.property(
      someValues(anyFloat),
      anyLength,
      fc.integer({ min: 0, max: 12 }),
      (values, length, room) => {
        const [flat] = flatsOf(values, length, 1, 0) as [Float32Array];
        assert.equal(squaredNorm(inArena([flat], room)[0]!), squaredNormReference(flat));
      },
    );
    fc.assert(property, { numRuns: scaleRuns(300) });
  });

  test('allocates elsewhere when the arena is full, and sums across both', () => {
    const allocate = createArena(1, 10);
    const flats = [10, 10, 100_000, 10].map((length) => allocate(length).fill(1));
    assert.notEqual(flats[0]!.buffer, flats[2]!.buffer);
    sumInto(flats[0]!, [flats[0]!, flats[1]!, flats[3]!]);
    assert.deepEqual(flats[0], new Float32Array(10).fill(3));
  });

  test('the squared difference equals the squared norm of the float32 difference', () => {
    const property = fc.property(
      someValues(finiteFloat),
      anyLength,
      offsets,
      (values, length, offset) => {
        const [left, right] = flatsOf(values, length, 2, offset) as [Float32Array, Float32Array];
        assert.equal(
          squaredDifference(left, right),
          squaredNormReference(left.map((value, index) => value - right[index]!)),
        );
      },
    );
    fc.assert(property, { numRuns: scaleRuns(200) });
  });

  test('a squared norm is bit-identical to a plain loop over blocks with eight lanes', () => {
    const property = fc.property(
      someValues(anyFloat),
      anyLength,
      offsets,
      (values, length, offset) => {
        const [flat] = flatsOf(values, length, 1, offset) as [Float32Array];
        assert.equal(squaredNorm(flat), squaredNormReference(flat));
      },
    );
    fc.assert(property, { numRuns: scaleRuns(1000) });
  });

  test('multi-chunk arrays give the same sums and norms inside and outside an arena', () => {
    const length = partLength * 2 + 13;
    const [first, second] = [1, 2].map((step) =>
      new Float32Array(length).map((_, index) => Math.sin(index * step)),
    ) as [Float32Array, Float32Array];
    const norm = squaredNormReference(first);
    const expected = first.slice();
    addIntoReference(expected, second);
    for (const flats of [[first, second], inArena([first, second], 0)] as [
      Float32Array,
      Float32Array,
    ][]) {
      assert.equal(squaredNorm(flats[0]), norm);
      sumInto(flats[0], flats);
      assert.deepEqual(bitsOf(flats[0]), bitsOf(expected));
    }
  });

  test('a squared norm adds its eight lanes in the defined order', () => {
    const flat = new Float32Array(24);
    flat.set([2 ** 27, 1, 1, 0, 0, 0, 0, 0, 1]);
    // Lane 0: 2^54 + 1 = 2^54. Then 2^54 + 1 = 2^54; plus lane 2: 2^54. A sum of the ones first would
    // have been 2^54 + 4 by rounding.
    assert.equal(squaredNorm(flat), 2 ** 54);
    flat.set([2 ** 27, 0, 1, 1, 1, 1, 1, 1, 0]);
    // (2^54 + 0) + (1 + 1) = 2^54, a tie that goes to even; ((1 + 1) + (1 + 1)) = 4, which counts.
    assert.equal(squaredNorm(flat), 2 ** 54 + 4);
  });

  test('a squared norm is finite only if every element is', () => {
    const property = fc.property(
      someValues(finiteFloat),
      anyLength,
      fc.nat(),
      fc.constantFrom(Number.NaN, Infinity, -Infinity),
      (values, length, at, bad) => {
        fc.pre(length > 0);
        const [flat] = flatsOf(values, length, 1, 0) as [Float32Array];
        assert.ok(Number.isFinite(squaredNorm(flat)));
        flat[at % length] = bad;
        assert.ok(!Number.isFinite(squaredNorm(flat)));
        // Nothing of it is left over for the next flat.
        assert.equal(squaredNorm(Float32Array.of(3, -4)), 25);
      },
    );
    fc.assert(property, { numRuns: scaleRuns(500) });
    assert.ok(!Number.isFinite(squaredNorm(Float32Array.of(Infinity, -Infinity))));
  });

  test('a squared norm neither overflows nor loses denormals', () => {
    assert.equal(squaredNorm(Float32Array.of(2 ** 127, 2 ** 127)), 2 ** 255);
    assert.equal(squaredNorm(Float32Array.of(2 ** -149)), 2 ** -298);
    assert.equal(squaredNorm(new Float32Array(0)), 0);
  });
});
