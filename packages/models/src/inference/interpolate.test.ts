import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inputRows } from '@lockstep/shared';
import { interpolate } from './generate-samples.ts';

describe('latent interpolation', () => {
  test('interpolates each grid row linearly between its own end points', () => {
    const rows = Float32Array.from({ length: 16 * 2 }, (_, index) => index);
    interpolate(rows, 2, 'uniform');
    assert.deepEqual([...rows.subarray(0, 2)], [0, 1]);
    assert.deepEqual([...rows.subarray(14, 18)], [14, 15, 16, 17]);
    for (let column = 0; column < 8; column += 1)
      assert.ok(Math.abs(rows[2 * column]! - 2 * column) < 1e-5);
  });

  test('preserves the variance of normal latents at every point', () => {
    const length = 4000;
    const rows = inputRows({ shape: [length], distribution: 'normal' }, 1, 2, 3, 0, 8);
    interpolate(rows, length, 'normal');
    for (let column = 0; column < 8; column += 1) {
      const variance =
        rows
          .subarray(column * length, (column + 1) * length)
          .reduce((sum, value) => sum + value ** 2, 0) / length;
      assert.ok(Math.abs(variance - 1) < 0.1, `column ${column}: ${variance}`);
    }
  });
});
