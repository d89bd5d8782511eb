/** Compiled code gives the bits of the interpreter: in each instruction set, with other tiles, and with threads. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { isLong } from '../support/form.ts';
import { seed } from '../support/seed.ts';
import { limitSeconds } from '../support/watchdog.ts';
import { comparePrimitives } from './primitives.ts';
import { compareRandomGraphs } from './random-graphs.ts';

const processors = findProcessors();
// Threads that have lost a signal spin for ever.
limitSeconds(50);

it("each primitive has the interpreter's bits for all pairs of odd numbers", () => {
  assert.deepEqual(comparePrimitives(processors), []);
});

describe(`random graphs in ${processors.map((each) => each.instructionSet).join(' and ')}`, () => {
  const count = 10;
  for (let part = 0; part < (isLong ? 300 : 10); part += 1)
    it(`${part * count} to ${(part + 1) * count - 1} give the interpreter's bits`, () => {
      assert.deepEqual(compareRandomGraphs(processors, seed, count, part * count), []);
    });
});
