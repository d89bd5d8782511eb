/** Generated code reaches only its own buffers, is never writable, and is freed with its plan. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import * as c from '@lockstep/compiler';
import { loadPlan } from '../../packages/tensorflow/src/jit/runtime/executable.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { findDifference, findMissedIndices, runCompiled, runnersOf } from './random-graphs.ts';

const processors = findProcessors();
const { calls, target } = processors[0]!;

describe('a plan', () => {
  const size = 2 ** 20;
  const graph = c.createGraph([c.softmax(c.input(0, [2, size / 2]))]);
  const plan = c.compile(graph, { target });
  const bind = (length: number) => {
    const values = new Float32Array(length);
    return { address: () => calls.addressOf(values), size: length };
  };

  it('reports each index that is out of range, as the interpreter does', () => {
    assert.deepEqual(findMissedIndices(runnersOf(processors)), []);
  });

  it('refuses memory of another size than was proved, and a run after it was closed', () => {
    const { begin, close } = loadPlan(calls, plan);
    const wrong = begin({ inputs: [bind(size)], outputs: [bind(size - 1)] });
    assert.throws(
      () => wrong.compute(),
      /the output 0 of a plan has 1048576 elements, not 1048575/,
    );
    wrong.close();
    const run = begin({ inputs: [bind(size)], outputs: [bind(size)] });
    close();
    assert.throws(() => run.compute(), /cannot run after it was closed/);
    run.close();
  });

  it(
    'has code that cannot be written to',
    { skip: process.platform !== 'linux' && 'needs Linux' },
    () => {
      let entry = 0;
      const functionAt = (address: number) => calls.functionAt((entry = address));
      const { close } = loadPlan({ ...calls, functionAt }, plan);
      const maps = readFileSync('/proc/self/maps', 'utf8').matchAll(/^(\w+)-(\w+) (\S+)/gm);
      const own = [...maps].find(([, , end]) => entry < Number.parseInt(end!, 16));
      close();
      assert.equal(own![3], 'r-xp');
    },
  );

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

  it('is computed by the first thread alone if no other is started', () => {
    const given = { graph, inputs: [new Int32Array(size).map((_, at) => 0x3f_00_00_00 + at)] };
    let refusals = 0;
    const createThread = () => ((refusals += 1), false);
    const alone = { ...processors[0]!, calls: { ...calls, createThread } };
    const options = { target, threads: 16, leastCycles: 100 };
    const wanted = runCompiled(given, processors[0]!, { target });
    assert.equal(findDifference(runCompiled(given, alone, options), wanted), undefined);
    assert.equal(refusals, 15);
    assert.equal(findDifference(runCompiled(given, processors[0]!, options), wanted), undefined);
  });

  it('has all its copies computed, whichever threads are refused', () => {
    const given = { graph, inputs: [new Int32Array(size).map((_, at) => 0x3f_00_00_00 + at)] };
    const wanted = runCompiled(given, processors[0]!, { target });
    const copies = { count: 2, sharedInputs: 0, ownInputs: 1 };
    // The threads after the first are a helper, the second copy's first thread, and its helper.
    for (let refused = 0; refused < 8; refused += 1) {
      let thread = 0;
      const createThread: typeof calls.createThread = (...entry) =>
        ((refused >> thread++) & 1) === 0 && calls.createThread(...entry);
      const some = { ...processors[0]!, calls: { ...calls, createThread } };
      const found = runCompiled(given, some, { target, threads: 2, leastCycles: 100, copies });
      assert.equal(findDifference(found, wanted), undefined);
      assert.equal(thread, 3);
    }
  });

  it(
    'keeps its threads between launches',
    { skip: process.platform !== 'linux' && 'needs Linux' },
    () => {
      const given = { graph, inputs: [new Int32Array(size)] };
      const threadsAfterRun = () => (
        runCompiled(given, processors[0]!, { target, threads: 20, leastCycles: 100 }),
        readdirSync('/proc/self/task')
      );
      const before = readdirSync('/proc/self/task');
      const added = threadsAfterRun().filter((id) => !before.includes(id));
      assert.ok(added.length >= 4, 'this run has more threads than the others');
      assert.deepEqual(
        threadsAfterRun().filter((id) => !before.includes(id)),
        added,
      );
    },
  );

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
