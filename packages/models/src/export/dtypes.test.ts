import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { float32Of } from '../formats/safetensors.ts';
import { encode, limits } from './dtypes.ts';

/** Names the first difference. For a diff of such long arrays, Node 24 takes over 10 GB. */
function assertSameBits(found: Uint16Array, wanted: Uint16Array): void {
  assert.equal(found.length, wanted.length);
  const at = found.findIndex((bits, index) => bits !== wanted[index]);
  assert.equal(at, -1, `element ${at} is ${found[at]}, not ${wanted[at]}`);
}

describe('export dtypes', () => {
  for (const [dtype, stored, infinity] of [
    ['float16', 'F16', 0x7c00],
    ['bfloat16', 'BF16', 0x7f80],
  ] as const)
    test(`${dtype} keeps exact values and rounds to nearest, ties to even`, () => {
      const bits = Uint16Array.from({ length: infinity }, (_, index) => index);
      const values = float32Of(stored, Buffer.from(bits.buffer));
      const rounded = (numbers: Float32Array): Uint16Array =>
        new Uint16Array(encode(dtype, numbers).buffer);
      const between = (share: number): Float32Array =>
        values.slice(1).map((next, index) => values[index]! + share * (next - values[index]!));
      assertSameBits(rounded(values), bits);
      assertSameBits(
        rounded(values.map((value) => -value)),
        bits.map((each) => each | 0x8000),
      );
      assertSameBits(rounded(between(0.499)), bits.slice(0, -1));
      assertSameBits(rounded(between(0.501)), bits.slice(1));
      assertSameBits(
        rounded(between(0.5)),
        bits.slice(0, -1).map((each) => each + (each % 2)),
      );
      assert.deepEqual(
        [...rounded(Float32Array.of(limits[dtype] * (1 - 2 ** -23), limits[dtype]))],
        [infinity - 1, infinity],
      );
    });

  test('q8_0 has a scale for each 32 numbers, and rounds halves away from zero', () => {
    const values = new Float32Array(64);
    values.set([254, -254, 1, -1, 5, 2.9]);
    const bytes = new Int8Array(encode('q8_0', values).buffer);
    // 0x4000 is 2 in float16.
    assert.deepEqual([...bytes], [0, 0x40, 127, -127, 1, -1, 3, 1, ...new Uint8Array(26 + 34)]);
  });
});
