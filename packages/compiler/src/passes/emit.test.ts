import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createKernelCache } from '../compile.ts';
import { input, type Node } from '../graph/node.ts';
import type { Kernel } from '../ir/kernel.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import type { Assembler } from '../targets/assembler.ts';
import { emit } from './emit.ts';
import { denseLayer, linesAfter } from './testing.ts';

describe('emit', () => {
  it("joins an inner loop's way back with the outer loop's step", () => {
    const calls: string[] = [];
    const assembler: Partial<Assembler> = {
      kernel: (_, body) => body(),
      repeat: (count, level, body) => (calls.push(`repeat ${count} at ${level}`), body()),
      advance: (_, bytes) => void calls.push(`advance ${bytes}`),
    };
    const inner: Kernel = [{ kind: 'loop', count: 4, steps: [8], body: [] }];
    emit([{ kind: 'loop', count: 3, steps: [100], body: inner }], 1, assembler as Assembler);
    assert.deepEqual(calls, ['repeat 3 at 1', 'repeat 4 at 0', 'advance 32', 'advance 272']);
  });

  it('takes the kernels of an earlier plan from a cache', () => {
    const [cache, layer] = [createKernelCache(), denseLayer(8, 32, 32)];
    assert.deepEqual(linesAfter('emit', layer, { cache }), linesAfter('emit', layer));
    assert.deepEqual(linesAfter('unroll', layer, { cache }), []);
  });

  it('writes one kernel for all time steps of a recurrence', () => {
    const step = (state: Node) => apply('tanh', matMul(state, input(1, [32, 32])));
    const last = Array.from({ length: 50 }).reduce<Node>(step, input(0, [8, 32]));
    assert.match(
      linesAfter('emit', last).slice(1).join(),
      /^\[8x32\] dot\(32\) tanh: \d+ bytes at \d+$/,
    );
  });
});
