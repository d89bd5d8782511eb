import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { countOf, denseLayer, linesAfter } from './testing.ts';

describe('unroll', () => {
  it('writes a loop of whole tiles, and then what is left', () => {
    const lines = linesAfter('unroll', apply('square', input(0, [67])));
    assert.equal(lines[1], '2 times, p0 += 32, p1 += 32:');
    assert.deepEqual(lines.slice(-3), [
      'v0 = p1[64:67]',
      'v1 = multiply(v0, v0)',
      'p0[64:67] = v1',
    ]);
  });

  it('loads each element of a product once for a whole tile', () => {
    const lines = linesAfter('unroll', denseLayer(6, 4, 16));
    const counts = [/= p1\[/, /= p2\[/, /= fma/].map((pattern) => countOf(lines, pattern));
    assert.deepEqual(counts, [6 * 4, 2 * 4, 6 * 2 * 4]);
  });

  it('keeps a loop around a long depth', () => {
    assert.equal(countOf(linesAfter('unroll', denseLayer(6, 800, 16)), /^200 times, /), 1);
  });
});
