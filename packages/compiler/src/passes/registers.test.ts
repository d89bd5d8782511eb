import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { avx2, avx512, countOf, denseLayer, linesAfter } from './testing.ts';

const highestIn = (lines: string[]) =>
  Math.max(...[...lines.join().matchAll(/\bv(\d+)/g)].map(([, number]) => Number(number)));

describe('registers', () => {
  it("fits a product into the processor's registers, without spilling", () => {
    const lines = linesAfter('registers', denseLayer(6, 64, 16));
    assert.deepEqual([highestIn(lines), countOf(lines, /frame/)], [avx2.registers - 1, 0]);
  });

  it('spills to the frame where registers run out', () => {
    const target = { ...avx2, registers: 5 };
    const lines = linesAfter('registers', apply('erf', input(0, [16])), { target });
    assert.ok(highestIn(lines) < 5 && countOf(lines, /^frame\[/) > 0);
  });

  it('lets a multiply-add of AVX-512 read a factor that nothing else needs from memory', () => {
    const lines = linesAfter('registers', denseLayer(8, 4, 16), { target: avx512 });
    assert.equal(countOf(lines, /= fma\(v\d+, p1\[\d+\], /), 8 * 4);
  });
});
