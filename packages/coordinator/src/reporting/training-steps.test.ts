import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fact } from './fact.ts';
import { createTrainingSteps, type TrainingStep } from './training-steps.ts';

const stepped = (step: number): Fact => ({
  do: 'report-step',
  line: { step, images: step * 40, loss: { p: 1 }, gradientNorm: {}, metrics: {} },
  images: 40,
  seconds: 1,
  rate: {},
});
const evaluated = (step: number, evaluation: string): Fact => ({
  do: 'complete-evaluation',
  line: { step, evaluation, split: 'test', samples: 9, metrics: { accuracy: 0.5 } },
});

test('each step comes once, with its evaluations, the epoch that it ended, and a checkpoint written since the one before', async () => {
  const logged: TrainingStep[] = [];
  const evaluate = {
    everySteps: 2,
    evaluations: ['test', 'train'].map((name) => ({ name, samples: 9 })),
  };
  const sink = createTrainingSteps({
    plan: {
      totalSteps: 5,
      evaluate,
      phases: [{ name: 'fit', updates: ['model'], repeat: 1, readsData: true }],
    },
    samples: 100,
    emit: (step) => logged.push(step),
  });
  // Of the step that a resumed run goes on from.
  sink.emit(evaluated(0, 'train'));
  sink.emit(stepped(1));
  sink.emit(stepped(2));
  assert.equal(logged.length, 1, 'it is being evaluated');
  sink.emit(evaluated(2, 'test'));
  sink.emit(evaluated(2, 'train'));
  sink.emit({ do: 'written-checkpoint', path: 'step-000002', bytes: 1, seconds: 1 });
  sink.emit(stepped(3));
  sink.emit(stepped(4));
  sink.emit(evaluated(4, 'test'));
  await sink.close!();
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
