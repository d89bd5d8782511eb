import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { external, input, type Node } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import { linesAfter } from './testing.ts';

const [x, weights] = [input(0, [4, 16]), input(1, [16, 16])];
const startsOf = (output: Node) =>
  linesAfter('memory', output)
    .flatMap((line) => / at (\d+)/.exec(line)?.[1] ?? [])
    .map(Number);

describe('memory', () => {
  it('lets a chain of layers take turns in two buffers', () => {
    const chain = Array.from({ length: 6 }).reduce<Node>((state) => matMul(state, weights), x);
    assert.deepEqual(startsOf(chain), [0, 64, 0, 64, 0]);
  });

  it('keeps the operands and the result of an external op apart', () => {
    const output = external(0, [apply('exp', x), apply('log', x)], x.shape);
    assert.deepEqual(startsOf(output), [0, 64, 128]);
  });

  it('puts large buffers an odd number of cache lines apart', () => {
    const large = input(0, [1024]);
    const [, second] = startsOf(external(0, [apply('exp', large)], large.shape));
    assert.equal((second! / 16) % 2, 1);
  });
});
