import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import { linesAfter } from './testing.ts';

const [x, weights] = [input(0, [8, 8]), input(1, [8, 8])];
const first = matMul(x, weights);
const second = matMul(first, weights);
const computedIn = (lines: string[]) =>
  lines.flatMap((line) => /= (fold|exp)/.exec(line)?.[1] ?? []);

describe('hoist', () => {
  it('moves an element-wise node up to its operand', () => {
    const lines = linesAfter('hoist', [second, apply('exp', first)]);
    assert.deepEqual(computedIn(lines), ['fold', 'exp', 'fold']);
  });

  it('leaves a function of the inputs alone where it is needed', () => {
    const lines = linesAfter('hoist', [second, apply('exp', weights)]);
    assert.deepEqual(computedIn(lines), ['fold', 'fold', 'exp']);
  });
});
