import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { constant, input } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { slice } from '../operators/movement.ts';
import { countOf, linesAfter } from './testing.ts';

const x = input(0, [8]);

describe('cse', () => {
  it('computes equal nodes once', () => {
    assert.deepEqual(linesAfter('cse', apply('add', apply('exp', x), apply('exp', x))), [
      '%0 [8] = input0',
      '%1 [8] = exp(%0)',
      '%2 [8] = add(%1, %1)',
      'return %2',
    ]);
  });

  it('keeps apart what differs in a formula, a start, a step or a number', () => {
    const numbers = [2, 3].map((last) => constant(Float32Array.of(1, last), [2]));
    const views = [slice(x, [0], [4]), slice(x, [1], [4]), slice(x, [0], [4], [2])];
    const outputs = [apply('exp', x), apply('log', x), ...views, ...numbers];
    assert.equal(countOf(linesAfter('cse', outputs), /^%/), 1 + outputs.length);
  });
});
