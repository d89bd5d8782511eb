/** Generated code reaches only its own buffers, is never writable, and is freed with its plan. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import * as c from '@lockstep/compiler';
import type { Access, Kernel } from '../../packages/compiler/src/ir/kernel.ts';
import { findReach, verifyCall } from '../../packages/compiler/src/passes/verify.ts';
import { loadPlan } from '../../packages/tensorflow/src/jit/runtime/executable.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { findMissedIndices } from './random-graphs.ts';

const processors = findProcessors();
const { calls, target } = processors[0]!;

describe('the proof of bounds', () => {
  const block = (op: 'load' | 'store', access: Partial<Access>): Kernel => [
    {
      kind: 'block',
      totals: 0,
      keepsTotals: false,
      instructions: [
        { op, to: 0, from: [], access: { pointer: 0, offset: 0, stride: 1, count: 8, ...access } },
      ],
    },
  ];
  const loop = (count: number, step: number, body: Kernel): Kernel => [
    { kind: 'loop', count, steps: [step], body },
  ];
  const pointers = { table: 0, index: 1, report: 2 };
  const lookup = (body: Kernel): Kernel => [
    { kind: 'lookup', operation: 'gather', height: 5, stride: 8, pointers, body },
  ];
  const verify = (kernel: Kernel, size: number, offset = 0, kind = 'output') =>
    verifyCall(findReach(kernel), [
      { buffer: { kind, index: 0, size } as never, offset },
      { buffer: { kind: 'input', index: 0, size: 1 }, offset: 0 },
      { buffer: { kind: 'output', index: 1, size: 3 }, offset: 0 },
    ]);

  for (const [what, kernel, size, offset] of [
    ['a vector', block('load', { offset: 2 }), 10, 0],
    ['scattered lanes', block('store', { stride: 3 }), 22, 0],
    ['nested loops', loop(3, 32, loop(4, 8, block('store', {}))), 96, 0],
    ['a loop that goes back', loop(3, -8, block('load', {})), 24, 16],
    ['any row of a table', lookup(block('load', {})), 40, 0],
  ] as const)
    it(`accepts ${what} that fits exactly, and refuses one element more`, () => {
      verify(kernel, size, offset);
      assert.throws(() => verify(kernel, size - 1, offset), /would reach the elements/);
      assert.throws(() => verify(kernel, size, offset - 3), /would reach the elements -/);
    });

  it('refuses a write to an input, a loop without end, and a frame that overflows', () => {
    assert.throws(() => verify(block('store', {}), 8, 0, 'input'), /would write/);
    assert.throws(() => verify(loop(0, 0, block('load', {})), 8), /a loop of 0 iterations/);
    assert.throws(() => verify(block('store', { pointer: -1, offset: 8190 }), 8), /would reach/);
  });
});

describe('a plan', () => {
  const size = 2 ** 20;
  const graph = c.createGraph([c.softmax(c.input(0, [2, size / 2]))]);
  const plan = c.compile(graph, { target });
  const bind = (length: number) => {
    const values = new Float32Array(length);
    return { address: () => calls.addressOf(values), size: length };
  };

  it('reports each index that is out of range, as the interpreter does', () => {
    assert.deepEqual(findMissedIndices(processors), []);
  });

  it('refuses memory of another size than was proved, and a run after it was closed', () => {
    const { begin, close } = loadPlan(calls, plan);
    assert.throws(
      () => begin({ inputs: [bind(size)], outputs: [bind(size - 1)] }),
      /the output 0 of a plan has 1048576 elements, not 1048575/,
    );
    const run = begin({ inputs: [bind(size)], outputs: [bind(size)] });
    close();
    assert.throws(() => run.compute(), /cannot run after it was closed/);
    run.close();
  });

  it('has code that cannot be written to', { skip: process.platform !== 'linux' }, () => {
    let entry = 0;
    const functionAt = (address: number) => calls.functionAt((entry = address));
    const { close } = loadPlan({ ...calls, functionAt }, plan);
    const maps = readFileSync('/proc/self/maps', 'utf8').matchAll(/^(\w+)-(\w+) (\S+)/gm);
    const own = [...maps].find(([, , end]) => entry < Number.parseInt(end!, 16));
    close();
    assert.equal(own![3], 'r-xp');
  });

  it('frees all memory that it has mapped', () => {
    const mapped = new Map<number, number>();
    const watched: typeof calls = {
      ...calls,
      allocate(bytes) {
        const address = calls.allocate(bytes)!;
        return (mapped.set(address, bytes), address);
      },
      release(address, bytes) {
        assert.equal(mapped.get(address), bytes);
        mapped.delete(address);
        calls.release(address, bytes);
      },
    };
    const { begin, close } = loadPlan(watched, plan);
    const run = begin({ inputs: [bind(size)], outputs: [bind(size)] });
    run.compute();
    run.close();
    assert.equal(mapped.size, 2, 'the code and the scratch memory');
    close();
    assert.equal(mapped.size, 0);
  });

  it('is refused with the reason where memory cannot become executable', () => {
    assert.throws(() => loadPlan({ ...calls, makeExecutable: () => false }, plan), {
      code: 'backend-unavailable',
      message: 'Backend jit: this system forbids a program to run code that it has generated.',
    });
  });

  it('of a recurrence grows in its list of calls, and not in its code', () => {
    const [short, long] = [50, 500].map((steps) => {
      let state = c.input(0, [8, 32]);
      for (let step = 0; step < steps; step += 1)
        state = c.apply('tanh', c.matMul(state, c.input(1, [32, 32])));
      return c.compile(c.createGraph([state]), { target });
    });
    assert.equal(long!.code.length, short!.code.length);
    assert.equal(long!.scratchBytes, short!.scratchBytes);
  });
});
