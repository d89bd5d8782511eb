import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { Logger } from '@lockstep/shared';
import { startOfRun } from '../training/core/cursor.ts';
import { create, join as addWorkers } from '../training/core/testing.ts';
import { logEvents } from './log-events.ts';
import type { RunEvent } from './run-events.ts';

/** Returns the lines that the log gets at one level, and functions that send it events. */
function watchLog(level: keyof Logger) {
  const lines: string[] = [];
  const ignore = (): void => {};
  const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
  const { onEvent } = logEvents({ ...log, [level]: (line: unknown) => lines.push(String(line)) });
  const emit = (event: RunEvent): void => onEvent!(event);
  const reportStep = (step: number, gradientNorm: Record<string, number> = {}): void =>
    emit({
      do: 'report-step',
      line: { step, images: 1, loss: {}, gradientNorm, metrics: {} },
      images: 1,
      seconds: 1,
      rate: {},
    });
  return { lines, emit, reportStep };
}

const workerLeft: RunEvent = {
  do: 'record',
  entry: {
    event: 'worker-left',
    worker: 'b',
    cause: 'disconnected',
    reason: 'its connection was lost',
    round: 3,
    shardsCommitted: 6,
  },
};

describe('logEvents', () => {
  test('warns of a phase that learns nothing, only in the first step', () => {
    const { lines, reportStep } = watchLog('warn');
    reportStep(1, { critic: 0.5 });
    reportStep(2, { critic: 0 });
    assert.deepEqual(lines, []);
    reportStep(1, { critic: 0, 'generate/decoder': 0, other: 1 });
    assert.match(lines.join(), /^The gradient of critic, generate\/decoder is 0 /);
  });

  test('says once, at the next step, that a lost worker has cost no step', () => {
    const { lines, emit, reportStep } = watchLog('info');
    const state = create({ workersWanted: 1 });
    addWorkers(state, 'a');
    emit({ do: 'change-state', state });
    emit(workerLeft);
    assert.deepEqual(lines, []);
    reportStep(2);
    reportStep(3);
    assert.deepEqual(lines, ['No step was lost. Training goes on with 1 worker.']);
  });

  test('does not say so if steps were computed again, or before training', () => {
    const writeOff: RunEvent = { do: 'write-off', cursor: startOfRun, wasWrong: false };
    for (const [stage, events] of [
      ['training', [workerLeft, writeOff]],
      ['training', [writeOff, workerLeft]],
      ['gathering', [workerLeft]],
    ] as const) {
      const { lines, emit, reportStep } = watchLog('info');
      emit({ do: 'change-state', state: Object.assign(create(), { stage }) });
      for (const event of events) emit(event);
      reportStep(2);
      assert.deepEqual(lines, []);
    }
  });

  test('names each checkpoint by a path that can be copied', () => {
    const { lines, emit } = watchLog('info');
    const path = join('runs', 'mine', 'checkpoints', 'step-000500');
    emit({ do: 'written-checkpoint', path: join(process.cwd(), path), bytes: 1, seconds: 1 });
    assert.deepEqual(lines, [`Saved checkpoint ${path}`]);
  });

  test('says in which direction the scores of images improve, the first time', () => {
    const { lines, emit } = watchLog('info');
    const evaluate = (evaluation: string, metrics: Record<string, number>): void =>
      emit({
        do: 'complete-evaluation',
        line: { step: 5, evaluation, split: 'train', samples: 64, metrics },
      });
    evaluate('test', { fakeScore: 0.5 });
    evaluate('quality', { fid: 4, coverage: 0.5 });
    evaluate('quality', { fid: 2, coverage: 0.75 });
    assert.deepEqual(lines, [
      'Evaluation test after step 5: fakeScore 0.5.',
      'Evaluation quality after step 5: fid 4 (lower is better), coverage 0.5 (higher is better).',
      'Evaluation quality after step 5: fid 2, coverage 0.75.',
    ]);
  });
});
