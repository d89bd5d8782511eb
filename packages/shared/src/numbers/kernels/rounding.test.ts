/** Rounding to short formats, and the bytes that are left. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { atOnce } from '../chunked.ts';
import { packedBytes, packFlat, roundFlat, unpackFlat } from './rounding.ts';
import { anyFloat, anyFormat, anyLength, bitsOf, flatsOf } from './testing/bits.ts';
import { roundedReference } from './testing/reference.ts';

/** Every bfloat16 as the upper half of a word, by its sign. */
const halves = Array.from({ length: 2 ** 15 }, (_, half) => half);
const signs = [0, 0x8000];
const infinity = 0x7f80;

function rounded(words: readonly number[]): number[] {
  const flat = new Float32Array(Uint32Array.from(words).buffer);
  atOnce(roundFlat(flat, { format: 'bf16', count: flat.length }));
  return [...new Uint32Array(flat.buffer)];
}
const word = (half: number, rest = 0): number => half * 2 ** 16 + rest;

const ofManySizes = fc
  .tuple(fc.integer({ min: -64, max: 64 }), fc.nat({ max: 20 }))
  .map(([whole, shift]) => whole / 2 ** shift);
/** Among any floats, one would dwarf the others of its block. */
const someValues = fc.oneof(
  ...[anyFloat, fc.integer({ min: -999, max: 999 }).map((eighths) => eighths / 8), ofManySizes].map(
    (value) => fc.array(value, { minLength: 1, maxLength: 97 }),
  ),
);

describe('rounding kernels', () => {
  test('keeps all 2^16 bfloat16 values unchanged, including infinities', () => {
    const numbers = signs.flatMap((sign) =>
      halves.filter((half) => half <= infinity).map((half) => word(sign + half)),
    );
    assert.deepEqual(rounded(numbers), numbers);
  });

  test('rounds to the nearest bfloat16, ties to even, and overflows to infinity', () => {
    for (const sign of signs) {
      const below = halves.filter((half) => half < infinity);
      const roundedFrom = (rest: number): number[] =>
        rounded(below.map((half) => word(sign + half, rest)));
      const down = below.map((half) => word(sign + half));
      const up = below.map((half) => word(sign + half + 1));
      for (const rest of [1, 0x7fff]) assert.deepEqual(roundedFrom(rest), down);
      for (const rest of [0x8001, 0xffff]) assert.deepEqual(roundedFrom(rest), up);
      assert.deepEqual(
        roundedFrom(0x8000),
        below.map((half, index) => (half % 2 === 0 ? down : up)[index]),
      );
    }
  });

  test('a NaN stays a NaN, whichever of its bits are set', () => {
    const words = signs.flatMap((sign) =>
      halves
        .filter((half) => half >= infinity)
        .flatMap((half) =>
          [1, 0x8000, 0xffff]
            .map((rest) => word(sign + half, rest))
            .concat(half === infinity ? [] : [word(sign + half)]),
        ),
    );
    const flat = new Float32Array(Uint32Array.from(rounded(words)).buffer);
    assert.ok(flat.every(Number.isNaN));
  });

  test('int8 rounds to the nearest multiple of the scale, clamped to 127', () => {
    const flat = Float32Array.of(127.9, -127.5, 0.5, 1.5, -2.5, 2.51, -0.2, 2 ** -149).map(
      (value) => value / 1024,
    );
    atOnce(roundFlat(flat, { format: 'int8', count: flat.length }));
    assert.deepEqual(
      Array.from(flat, (value) => value * 1024),
      [127, -127, 0, 2, -2, 3, 0, 0],
    );
  });

  test('fp8 keeps four bits of small values that int8 loses', () => {
    const values = [127.9, -121, 8.5, 9.5, 0.0107, -0.0107, 1.4 * 2 ** -11, -(2 ** -12)];
    const flat = Float32Array.from(values, (value) => value / 1024);
    atOnce(roundFlat(flat, { format: 'fp8', count: flat.length }));
    assert.deepEqual(
      Array.from(flat, (value) => value * 1024),
      [120, -120, 8, 10, 11 / 1024, -11 / 1024, 2 ** -11, 0],
    );
  });

  test('rounds only the requested prefix, matching the reference', () => {
    const property = fc.property(
      anyFormat,
      someValues,
      anyLength,
      fc.nat(),
      fc.nat({ max: 9 }),
      (format, values, length, part, offset) => {
        const count = part % (length + 1);
        const [flat] = flatsOf(values, length, 1, offset) as [Float32Array];
        const [same] = flatsOf(values, length, 1, offset) as [Float32Array];
        same.set(roundedReference(same, { format, count }));
        atOnce(roundFlat(flat, { format, count }));
        assert.deepEqual(
          bitsOf(new Float32Array(flat.buffer)),
          bitsOf(new Float32Array(same.buffer)),
        );
      },
    );
    fc.assert(property, { numRuns: 500 });
  });

  test('packs a rounded array to its expected size and unpacks it in place', () => {
    const property = fc.property(
      anyFormat,
      someValues,
      anyLength,
      fc.nat(),
      fc.nat({ max: 9 }),
      (format, values, length, part, offset) => {
        const count = part % (length + 1);
        const [flat, memory] = flatsOf(values, length, 2, offset) as [Float32Array, Float32Array];
        atOnce(roundFlat(flat, { format, count }));
        const packed = atOnce(packFlat(flat, { format, count }));
        assert.equal(packed.length, packedBytes(length, { format, count }));
        assert.equal(
          packed.length,
          (format === 'bf16' ? 2 * count : Math.ceil((33 * count) / 32)) + 4 * (length - count),
        );
        const around = new Float32Array(memory.buffer).slice();
        new Uint8Array(memory.buffer, memory.byteOffset, memory.byteLength).set(
          packed,
          4 * length - packed.length,
        );
        atOnce(unpackFlat(memory, { format, count }));
        around.set(flat, offset);
        assert.deepEqual(bitsOf(new Float32Array(memory.buffer)), bitsOf(around));
      },
    );
    fc.assert(property, { numRuns: 500 });
  });
});
