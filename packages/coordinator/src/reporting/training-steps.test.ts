import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StartedRun } from './callback.ts';
import type { RunEvent } from './run-events.ts';
import { feedSteps, type TrainingStep } from './training-steps.ts';

const stepped = (step: number): RunEvent => ({
  do: 'report-step',
  line: { step, images: step * 40, loss: { p: 1 }, gradientNorm: {}, metrics: {} },
  images: 40,
  seconds: 1,
  rate: {},
});
const evaluated = (step: number, evaluation: string): RunEvent => ({
  do: 'complete-evaluation',
  line: { step, evaluation, split: 'test', samples: 9, metrics: { accuracy: 0.5 } },
});

test('each training step is reported once, with its evaluations, epoch and checkpoint', async () => {
  const logged: TrainingStep[] = [];
  const evaluate = {
    everySteps: 2,
    evaluations: ['test', 'train'].map((name) => ({ name, samples: 9 })),
  };
  const callback = feedSteps(100, (step) => logged.push(step));
  callback.onStart!({
    plan: {
      totalSteps: 5,
      evaluate,
      phases: [{ name: 'fit', updates: ['model'], repeat: 1, readsData: true }],
    },
  } as unknown as StartedRun);
  // Of the step that a resumed run goes on from.
  callback.onEvent!(evaluated(0, 'train'));
  callback.onEvent!(stepped(1));
  callback.onEvent!(stepped(2));
  assert.equal(logged.length, 1, 'it is being evaluated');
  callback.onEvent!(evaluated(2, 'test'));
  callback.onEvent!(evaluated(2, 'train'));
  callback.onEvent!({ do: 'written-checkpoint', path: 'step-000002', bytes: 1, seconds: 1 });
  callback.onEvent!(stepped(3));
  callback.onEvent!(stepped(4));
  callback.onEvent!(evaluated(4, 'test'));
  await callback.onClose!();
  assert.deepEqual(
    logged.map(({ step, steps, loss, epoch, endedEpoch, evaluations = [], checkpoint }) => [
      [step, steps, loss['p'], epoch, endedEpoch, checkpoint],
      evaluations.map((line) => `${line.step} ${line.evaluation}`),
    ]),
    [
      [[1, 5, 1, 0.4, undefined, undefined], ['0 train']],
      [
        [2, 5, 1, 0.8, undefined, undefined],
        ['2 test', '2 train'],
      ],
      [[3, 5, 1, 1.2, 1, 'step-000002'], []],
      [[4, 5, 1, 1.6, undefined, undefined], ['4 test']],
    ],
  );
});
