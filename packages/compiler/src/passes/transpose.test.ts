import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input } from '../graph/node.ts';
import { transpose } from '../operators/movement.ts';
import { reduce, reducers } from '../operators/reductions.ts';
import { avx2, countOf, linesAfter, neon } from './testing.ts';

const scattered = /\[\d+:\d+:\d+\]/;

describe('transpose', () => {
  it('loads the rows of a square, and shuffles them into its columns', () => {
    const lines = linesAfter('transpose', transpose(input(0, [16, 16]), [1, 0]), { target: neon });
    assert.deepEqual(
      lines.slice(3, 15).map((line) => line.replace(/^v\d+ = /, '').replace(/\(.*\)/, '')),
      [
        'p1[0:4]',
        'p1[16:20]',
        'p1[32:36]',
        'p1[48:52]',
        'zipLanes[0]',
        'zipLanes[1]',
        'zipLanes[0]',
        'zipLanes[1]',
        'zipPairs[0]',
        'zipPairs[1]',
        'zipPairs[0]',
        'zipPairs[1]',
      ],
    );
  });

  it('does so for the sums of short rows too', () => {
    const sums = reduce(reducers.sum, input(0, [64, 8]), [1]);
    assert.ok(countOf(linesAfter('unroll', sums), scattered) > 0);
    assert.equal(countOf(linesAfter('transpose', sums), scattered), 0);
  });

  it('leaves fewer than four columns to single loads', () => {
    const sums = reduce(reducers.sum, input(0, [64, 3]), [1]);
    assert.equal(countOf(linesAfter('transpose', sums, { target: avx2 }), /zip/), 0);
  });
});
