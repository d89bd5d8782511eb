/** Sums, norms and optimizers as machine code. `test/systems` runs them in NEON and on Windows. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce } from '../../packages/shared/src/numbers/chunked.ts';
import { useSweepCompiler } from '../../packages/shared/src/numbers/kernels/machine-code.ts';
import { add, defineSweep, multiply } from '../../packages/shared/src/numbers/kernels/sweep.ts';
import { compareSweeps } from '../../packages/shared/src/numbers/kernels/testing/compare-sweeps.ts';
import { createThreads } from '../../packages/shared/src/numbers/threads/threads.ts';
import { createTrained } from '../../packages/shared/src/optimizer/testing.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { sweepCompilerFor } from '../../packages/tensorflow/src/jit/runtime/sweeps.ts';
import { seed } from '../support/seed.ts';

describe('compiled sweeps', () => {
  for (const isGuarded of [true, false])
    test(`have the bits of plain loops ${isGuarded ? 'with' : 'without'} guards, denormals included`, () => {
      const compiled = new Set<string>();
      const problems = compareSweeps((sweep) => {
        compiled.add(sweep === 'squares' ? sweep : sweep.name.split(' ')[0]!);
        return sweepCompilerFor(findProcessors()[0]!, isGuarded)(sweep);
      }, seed);
      assert.deepEqual(problems, []);
      for (const name of ['squares', 'sum', 'difference', 'adam'])
        assert.ok(compiled.has(name), name);
    });

  test('run on threads that have no compiler', async (t) => {
    const threads = createThreads({
      count: () => 2,
      warn: () => assert.fail('a thread has not started'),
    });
    t.after(() => threads.close());
    t.after(() => useSweepCompiler(undefined));
    const gradient = Float32Array.from({ length: 2 ** 20 + 9 }, (_, index) => (index % 37) - 9);
    const spec = { kind: 'adam', learningRate: 0.1, average: { decay: 0.9 } } as const;
    const [shared, alone] = [createTrained(spec, gradient), createTrained(spec, gradient)];
    useSweepCompiler(sweepCompilerFor(findProcessors()[0]!));
    let steps = 0;
    for (let own = Infinity; own >= gradient.length; steps += 1) {
      await new Promise(setImmediate);
      own = 0;
      const { part, task, complete } = shared.begin(shared.weights, gradient);
      const work = (start: number, end: number): void => {
        own += end - start;
        part(start, end);
      };
      atOnce(threads.share(gradient.length, work, task));
      complete();
    }
    useSweepCompiler(undefined);
    for (let step = 0; step < steps; step += 1) alone.apply(gradient);
    assert.deepEqual([shared.weights, shared.state()], [alone.weights, alone.state()]);
  });

  test('are refused if their values do not fit the registers', () => {
    const sweep = defineSweep('crowded', { arrays: 1 }, ([x]) => {
      const squares = Array.from({ length: 40 }, () => multiply(x!, x!));
      return [[...squares, ...squares].reduce((sum, each) => add(sum, each))];
    });
    assert.throws(() => sweepCompilerFor(findProcessors()[0]!)(sweep), /must fit the registers/);
  });
});
