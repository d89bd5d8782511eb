/**
 * Optimizers, clipping and schedules against NumPy in float64: test/fixtures/optimizers.py wrote
 * what they must give.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { atOnce } from '../numbers/chunked.ts';
import type { OptimizerSpec, Schedule } from '../recipe/optimizers.ts';
import { applySummedGradient } from './apply-gradients.ts';
import { scheduleFactor } from './schedule.ts';
import { createOptimizer } from './update-rules.ts';

interface Fixture {
  readonly initial: readonly number[];
  readonly gradients: readonly (readonly number[])[];
  readonly optimizers: readonly {
    readonly spec: OptimizerSpec;
    readonly weights: readonly number[];
  }[];
  readonly schedules: readonly {
    readonly schedule: Schedule;
    readonly factors: readonly (readonly [step: number, factor: number])[];
  }[];
}
const file = new URL('../../../../test/fixtures/optimizers.json', import.meta.url);
const { initial, gradients, optimizers, schedules } = JSON.parse(
  readFileSync(file, 'utf8'),
) as Fixture;

/** Through `applySummedGradient`, which clips by norm. */
function train(spec: OptimizerSpec): Float32Array {
  const { length } = initial;
  const parameters = [
    { name: 'w', shape: [length], offset: 0, initializer: { kind: 'constant', value: 0 } },
  ] as const;
  const weights = Float32Array.from(initial);
  const optimizer = atOnce(createOptimizer(spec, weights));
  const network = {
    name: 'only',
    manifest: { parameters, length, topology: {} },
    weights,
    optimizer,
    state: undefined,
  };
  gradients.forEach((gradient, step) =>
    assert.ok(atOnce(applySummedGradient([network], Float32Array.from(gradient), { step }))),
  );
  return network.weights;
}

describe('optimizers and schedules', () => {
  for (const { spec, weights } of optimizers) {
    test(`${JSON.stringify(spec)} matches NumPy after ${gradients.length} updates`, () => {
      const found = train(spec);
      const moved = Math.max(...weights.map((weight, index) => Math.abs(weight - initial[index]!)));
      weights.forEach((weight, index) => {
        const difference = Math.abs(found[index]! - weight);
        assert.ok(difference < 2e-5 * moved, `element ${index}: ${found[index]}, NumPy ${weight}`);
      });
    });
  }

  for (const { schedule, factors } of schedules) {
    test(`${JSON.stringify(schedule)} matches NumPy`, () => {
      for (const [step, factor] of factors) {
        const found = scheduleFactor(schedule, step);
        assert.ok(
          Math.abs(found - factor) < 1e-15,
          `after ${step} steps: ${found}, NumPy ${factor}`,
        );
        assert.ok(found >= 0 && found <= 1);
      }
    });
  }

  test('a schedule holds its rate between the warm-up and the decay', () => {
    const factorsOf = (schedule: Schedule): number[] =>
      Array.from({ length: 7 }, (_, step) => scheduleFactor(schedule, step));
    const before = { warmupSteps: 2, holdSteps: 2 };
    assert.deepEqual(
      factorsOf({ kind: 'linear', ...before, steps: 8 }),
      [0.5, 1, 1, 1, 1, 0.75, 0.5],
    );
    assert.deepEqual(factorsOf({ kind: 'cosine', ...before, steps: 6 }), [0.5, 1, 1, 1, 1, 0.5, 0]);
    assert.deepEqual(
      factorsOf({ kind: 'step', ...before, every: 1, factor: 0.5 }),
      [0.5, 1, 1, 1, 1, 0.5, 0.25],
    );
  });

  test('the cosine schedule is bit-identical on every platform', () => {
    const schedule = { kind: 'cosine', steps: 7 } as const;
    const factors = Array.from({ length: 8 }, (_, step) => scheduleFactor(schedule, step));
    assert.deepEqual(
      factors,
      [
        1, 0.9504844339512095, 0.8117449009293667, 0.6112604669781573, 0.38873953302184283,
        0.18825509907063326, 0.04951556604879048, 0,
      ],
    );
  });
});
