import assert from 'node:assert/strict';
import test from 'node:test';
import { realRows } from './data-inputs.ts';

test('pixel 0 becomes the first number of the range and 255 the second, exactly, for awkward ranges too', () => {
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
