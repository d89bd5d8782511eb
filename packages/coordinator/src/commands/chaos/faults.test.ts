import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { drawFaults } from './faults.ts';

const rates = {
  seed: 1,
  durationMs: 600_000,
  everyMs: { kill: 20_000, stop: 20_000, delay: 5000 },
};

describe('chaos fault schedule', () => {
  test('is reproducible by seed, keeps the requested rate and resumes every suspended worker', () => {
    const faults = drawFaults(rates);
    assert.deepEqual(drawFaults(rates), faults);
    assert.notDeepEqual(drawFaults({ ...rates, seed: 2 }), faults);
    const count = (kind: string): number => faults.filter((each) => each.kind === kind).length;
    for (const [kind, expected] of [
      ['kill', 30],
      ['stop', 30],
      ['delay', 120],
    ] as const)
      assert.ok(Math.abs(count(kind) - expected) < expected / 4, `${count(kind)} of ${kind}`);
    fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1000, max: 100_000 }), (seed, durationMs) => {
        const drawn = drawFaults({ ...rates, seed, durationMs });
        for (const [index, { atMs, forMs }] of drawn.entries()) {
          assert.ok(
            atMs >= (drawn[index - 1]?.atMs ?? 0) && forMs >= 0 && atMs + forMs <= durationMs,
          );
        }
      }),
    );
  });

  test('an interval of 0 disables that kind of fault', () => {
    const faults = drawFaults({ ...rates, everyMs: { kill: 0, stop: 20_000, delay: 0 } });
    assert.deepEqual([...new Set(faults.map(({ kind }) => kind))], ['stop']);
  });
});
