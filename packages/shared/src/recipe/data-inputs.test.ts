import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { realRows } from './data-inputs.ts';

describe('pixel scaling', () => {
  test('maps 0 and 255 exactly to the ends of any range', () => {
    for (const range of [
      [-1, 1],
      [0, 1],
      [1, 0],
      [-0.1, 0.7],
    ] as const) {
      const rows = realRows({ range }, Uint8Array.of(0, 255));
      assert.deepEqual([...rows], range.map(Math.fround));
    }
  });

  test('pixels map linearly', () => {
    const pixels = Uint8Array.from({ length: 256 }, (_, pixel) => pixel);
    realRows({ range: [-1, 1] }, pixels).forEach((value, pixel) =>
      assert.ok(Math.abs(value - (pixel / 127.5 - 1)) < 1e-7),
    );
  });
});
