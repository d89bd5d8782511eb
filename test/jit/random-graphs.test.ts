/** Compiled code gives the bits of the interpreter: in each instruction set, with other tiles, with threads, an early stage and copies. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { InstructionSet } from '@lockstep/compiler';
import {
  findProcessors,
  instructionSetNames,
} from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { isLong } from '../support/form.ts';
import { seed } from '../support/seed.ts';
import { limitSeconds } from '../support/watchdog.ts';
import { comparePrimitives } from './primitives.ts';
import { compareRandomGraphs, earlyStages, runnersOf } from './random-graphs.ts';

const processors = findProcessors();
// Threads that have lost a signal spin for ever.
limitSeconds(50);

for (const [set, name] of Object.entries(instructionSetNames)) {
  const own = processors.filter(({ instructionSet }) => instructionSet === (set as InstructionSet));
  // test/systems runs NEON under qemu, which has no AVX-512.
  const skip =
    own.length === 0 && `this processor has no ${name}, so the code for it was not run here`;

  describe(`code for ${name}`, () => {
    it("has the interpreter's bits in each primitive, for all pairs of odd numbers", { skip }, () =>
      assert.deepEqual(comparePrimitives(runnersOf(own).slice(0, 1)), []),
    );

    const count = 10;
    // A processor's second instruction set repeats only some of the graphs. The gate adds other seeds.
    const usualParts = own[0] === processors[0] ? 4 : 2;
    const parts = own.length * (isLong ? 300 : usualParts);
    for (let part = 0; part < parts; part += 1)
      it(`has the interpreter's bits in the random graphs ${part * count} to ${(part + 1) * count - 1}`, () =>
        assert.deepEqual(compareRandomGraphs(runnersOf(own), seed, count, part * count), []));

    it('had an early stage in some of those', { skip }, () => {
      const { count: found } = earlyStages;
      earlyStages.count = 0;
      // About a third of the graphs have one.
      assert.ok(found >= (parts * count) / 10, `${found}`);
    });
  });
}
