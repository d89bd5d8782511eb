import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { countRounds, locateRound, mostStepsWithin, runsInStep } from './phase-steps.ts';

describe('phase steps', () => {
  it('a phase first runs after `from` steps, and then in every `every`th', () => {
    const steps = Array.from({ length: 12 }, (_, step) => step);
    assert.deepEqual(
      steps.filter((step) => runsInStep({ every: 4, from: 3 }, step)),
      [3, 7, 11],
    );
    assert.deepEqual(
      steps.filter((step) => runsInStep({ every: 5 }, step)),
      [0, 5, 10],
    );
  });

  it('maps each round to its step and phase', () => {
    const phase = fc.record({
      repeat: fc.integer({ min: 1, max: 3 }),
      every: fc.integer({ min: 1, max: 5 }),
      from: fc.nat(6),
    });
    fc.assert(
      fc.property(fc.array(phase, { maxLength: 3 }), phase, (before, after) => {
        const phases = [...before, { repeat: 1 }, after];
        let round = 0;
        for (let step = 0; step < 20; step += 1) {
          assert.equal(countRounds(phases, step), round);
          for (const [index, each] of phases.entries())
            for (let left = runsInStep(each, step) ? each.repeat : 0; left > 0; left -= 1)
              assert.deepEqual(locateRound(phases, round++), { step, phase: index });
        }
      }),
    );
  });

  it('divides a round limit evenly if all steps have equal rounds', () => {
    fc.assert(
      fc.property(
        fc.double({ min: 0, max: 1e12, noNaN: true }),
        fc.integer({ min: 1, max: 4096 }),
        (limit, size) =>
          assert.equal(
            mostStepsWithin((steps) => steps * size, limit),
            Math.floor(limit / size),
          ),
      ),
    );
  });
});
