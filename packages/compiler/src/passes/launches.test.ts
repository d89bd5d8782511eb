import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compile } from '../compile.ts';
import { createGraph } from '../graph/graph.ts';
import { concat, external, fold, gather, input } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { narrow } from '../operators/movement.ts';
import { reducers } from '../operators/reductions.ts';
import { targets } from '../targets/index.ts';
import { linesAfter } from './testing.ts';

const x = input(0, [8]);
const outputs = [apply('exp', x), apply('log', x)];

describe('launches', () => {
  it('computes all outputs in one launch', () => {
    assert.deepEqual(linesAfter('launches', outputs), [
      'launch, completes output0, completes output1:',
      '[8] exp',
      '[8] log',
    ]);
  });

  it('returns to the host after an output that it waits for', () => {
    assert.deepEqual(linesAfter('launches', outputs, { pausesAfter: [0] }), [
      'launch, completes output0:',
      '[8] exp',
      'launch, completes output1:',
      '[8] log',
    ]);
  });

  it('completes a bucket before the nodes that it does not need', () => {
    const [first, second] = [apply('exp', x), fold(reducers.sum, [input(1, [8, 8])], 1)];
    const [head, tail] = [narrow(first, 0, 0, 4), narrow(first, 0, 4, 4)];
    for (const bucket of [head, concat([tail, head], 0)]) {
      const graph = createGraph([apply('add', first, second), bucket], [first, second]);
      const { launches } = compile(graph, { target: targets.avx2('posix'), pausesAfter: [0, 1] });
      assert.deepEqual(
        launches.map(({ completes }) => completes),
        [[1], [0]],
      );
    }
  });

  it('returns to the host after the first lookup, whose index may be bad', () => {
    const rows = gather(input(0, [1, 10, 8]), input(1, [1, 5]));
    assert.deepEqual(linesAfter('launches', apply('exp', rows)), [
      'launch:',
      '[5x8] gather',
      'launch, completes output0:',
      '[40] exp',
    ]);
  });

  it('gives the host its turn for an external op', () => {
    assert.deepEqual(linesAfter('launches', apply('log', external(7, [apply('exp', x)], [8]))), [
      'launch:',
      '[8] exp',
      'launch:',
      'scratch0 = external 7(scratch1)',
      'launch, completes output0:',
      '[8] log',
    ]);
  });
});
