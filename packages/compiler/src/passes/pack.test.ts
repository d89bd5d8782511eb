import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input } from '../graph/node.ts';
import { matMul } from '../operators/mat-mul.ts';
import { linesAfter } from './testing.ts';

const packed = (rows: number, columns: number) =>
  linesAfter('pack', matMul(input(0, [rows, 128]), input(1, [128, columns]))).filter((line) =>
    line.includes(' = '),
  );

describe('pack', () => {
  it('copies a wide factor tile by tile, and then the column that is left', () => {
    assert.deepEqual(packed(128, 513), [
      'scratch0[2048i + 16j + l] = input1[16i + 513j + l]',
      'scratch0[65536 + 16i] = input1[512 + 513i]',
      't0 = dot(input0[128i + k], scratch0[2048(j / 16) + (j % 16) + 16k]) over k < 128',
      'output0[513i + j] = t0',
    ]);
  });

  it('leaves a factor in place that is narrow, or that few rows read', () => {
    for (const lines of [packed(128, 64), packed(8, 513)])
      assert.doesNotMatch(lines.join(), /scratch/);
  });
});
