import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Schedule } from '@lockstep/shared';
import type { RunPlan } from '../plan.ts';
import type { RunRequest } from '../request.ts';
import { findSpentSchedules, findUnreachedDecays } from './schedules.ts';

const sgd = (schedule: Schedule) => ({ kind: 'sgd', learningRate: 0.1, schedule }) as const;

describe('findSpentSchedules', () => {
  const problemOf = (schedule: Schedule, totalSteps: number, scheduleSteps?: number): string => {
    const plan = { totalSteps, scheduleSteps, resolvedFlags: {} } as RunPlan;
    return findSpentSchedules({ net: sgd(schedule) }, plan, { origin: {} } as RunRequest)
      .map(({ problem }) => problem)
      .join();
  };

  test('finds a cosine or linear schedule that reaches 0 early', () => {
    for (const schedule of [
      { kind: 'cosine', steps: 200 },
      { kind: 'linear', steps: 200, warmupSteps: 50 },
    ] as const) {
      assert.match(
        problemOf(schedule, 1200),
        /^The learning rate of net is 0 after 200 steps, and the other 1000 train nothing\. Leave/,
      );
      assert.match(problemOf(schedule, 1200, 200), /the length that the run had when it began/);
      assert.equal(problemOf(schedule, 200), '');
      assert.equal(problemOf({ ...schedule, to: 0.01 }, 1200), '');
    }
  });

  test('finds a step schedule that underflows float32', () => {
    assert.match(
      problemOf({ kind: 'step', every: 10, factor: 0.1 }, 1200),
      /is 0 after 4[45]0 steps/,
    );
    assert.equal(problemOf({ kind: 'constant' }, 50), '');
  });
});

describe('findUnreachedDecays', () => {
  const warmingUp = (warmupSteps: number) => sgd({ kind: 'constant', warmupSteps });
  const optimizers = { a: warmingUp(20), b: warmingUp(5), c: warmingUp(20), d: warmingUp(4) };

  test('reports networks with the same warm-up together', () => {
    assert.deepEqual(
      findUnreachedDecays(optimizers, 5, false).map(({ problem }) => problem.split('. ')[0]),
      [
        'The learning rate of a, c still rises when the run ends: its warm-up has 20 steps, and the run 5',
        'The learning rate of b still rises when the run ends: its warm-up has 5 steps, and the run 5',
      ],
    );
  });

  test('ignores the warm-up of a built-in recipe that --steps shortens', () => {
    assert.deepEqual(findUnreachedDecays(optimizers, 5, true), []);
  });
});
