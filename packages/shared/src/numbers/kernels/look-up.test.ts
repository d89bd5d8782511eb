import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { lookUp } from './look-up.ts';
import { anyLength } from './testing/bits.ts';

describe('lookup kernel', () => {
  test('maps each byte to its table entry without writing past the end', () => {
    const table = Float32Array.from({ length: 256 }, (_, byte) => Math.sin(byte));
    const property = fc.property(
      fc.uint8Array({ minLength: 1, maxLength: 97 }),
      anyLength,
      (values, length) => {
        const bytes = Uint8Array.from(
          { length: length + 1 },
          (_, index) => values[index % values.length]!,
        ).subarray(1);
        const numbers = new Float32Array(length + 3).fill(7);
        lookUp(table, bytes, numbers);
        assert.deepEqual(
          numbers,
          Float32Array.from([...Array.from(bytes, (byte) => table[byte]!), 7, 7, 7]),
        );
      },
    );
    fc.assert(property, { numRuns: 100 });
  });
});
