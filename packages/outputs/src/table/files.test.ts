import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { encodeCsv } from './csv.ts';
import { encodePlot } from './plot.ts';

describe('table files', () => {
  test('writes numbers with the fewest digits that round-trip', () => {
    const values = Float32Array.of(0.1, -2, 1 / 3, 1e-20, 123_456_792, Number.NaN);
    const [names, ...rows] = encodeCsv(values, ['x_0', 'x_1']).toString().trimEnd().split('\n');
    assert.equal(names, 'x_0,x_1');
    assert.deepEqual(rows, ['0.1,-2', '0.33333334,1e-20', '123456790,NaN']);
    assert.deepEqual(Float32Array.from(rows.join().split(','), Number), values);
  });

  test('plots two numbers as a point and more as a curve', async () => {
    const points = PNG.sync.read(
      await encodePlot(Float32Array.of(1, 1, Number.NaN, 1, -1, Infinity, -1, -1), 4),
    );
    const levelAt = (x: number, y: number): number => points.data[(y * points.width + x) * 4]!;
    const first = 3;
    const last = points.width - 4;
    // The corners: a point in two of them, and none in the others.
    assert.ok(levelAt(last, first) < 200 && levelAt(first, last) < 200);
    assert.deepEqual([levelAt(first, first), levelAt(last, last)], [255, 255]);
    for (const curve of [[0, 0, 0], [7], [1, 2, Number.NaN, 4]]) {
      const { width, height } = PNG.sync.read(await encodePlot(Float32Array.from(curve), 1));
      assert.ok(width > height);
    }
  });
});
