import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exampleCheckpoint } from '../storage/checkpoint/testing.ts';
import { plan } from '../training/core/testing.ts';
import { findStart } from './find-start.ts';

test('a resume begins with the evaluations and the grid that its step still lacks', async () => {
  const evaluations = ['first', 'second'].map((name) => ({ name, samples: 4 }));
  const planned = {
    ...plan,
    totalSteps: 9,
    gridEverySteps: 2,
    evaluate: { everySteps: 2, evaluations },
  };
  const startAfter = async (step: number, done: number, hasGrid: boolean) => {
    const directory = {
      evaluated: Array.from({ length: done }, () => ({ step })),
      wrongWorkers: [],
      history: { events: () => ({ entries: [] }) },
    };
    const { evaluation, gridDue } = await findStart(
      planned,
      exampleCheckpoint(step),
      async () => hasGrid,
      directory as never,
    );
    return [evaluation?.evaluation, gridDue];
  };
  assert.deepEqual(await startAfter(2, 0, false), [0, true]);
  assert.deepEqual(await startAfter(2, 1, false), [1, true]);
  assert.deepEqual(await startAfter(2, 2, true), [undefined, false]);
  assert.deepEqual(await startAfter(3, 0, false), [undefined, false]);
});
