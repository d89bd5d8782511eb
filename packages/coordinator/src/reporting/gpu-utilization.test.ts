import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { advise, withoutPlanner } from '../planning/advice/advise.ts';
import { findWaitingGpus } from '../planning/advice/workers.ts';
import type { RunEvent } from './run-events.ts';
import { measureGpuUtilization } from './gpu-utilization.ts';

function adviceFor(backend: string, workerCount: number, compute: number) {
  const lines: string[] = [];
  const { onEvent } = measureGpuUtilization((workers, share) => {
    const finding = findWaitingGpus({ batchSize: 1024, workers }, share);
    if (finding !== undefined) lines.push(advise(finding, withoutPlanner).print());
  });
  const workers = new Map(
    Array.from({ length: workerCount }, (_, index) => [
      String(index),
      { isReady: true, isOnGpu: backend === 'cuda' },
    ]),
  );
  onEvent!({
    do: 'change-state',
    state: { workers, plan: { run: { shardCount: 4 } } },
  } as unknown as RunEvent);
  const seconds = {
    compute,
    wait: 1,
    serialise: 0,
    send: 0,
    reduce: 1,
    apply: 1,
    idle: 100,
    data: 0,
    checkpoint: 100,
  };
  for (let round = 0; round < 500; round += 1) onEvent!({ do: 'time-round', seconds } as RunEvent);
  return lines;
}

describe('GPU utilization advice', () => {
  test('suggests a larger batch once if the GPUs mostly wait', () => {
    const [line, ...others] = adviceFor('cuda', 4, 1);
    assert.match(
      line!,
      /4 GPUs: they compute 25 % of the time, and are at most 1\.8 times as fast as one.*--batch-size 8192 --shards 4/,
    );
    assert.deepEqual(others, []);
  });

  test('is silent for busy GPUs, a single GPU and CPUs', () => {
    assert.deepEqual(
      [adviceFor('cuda', 4, 7), adviceFor('cuda', 1, 1), adviceFor('tensorflow', 4, 1)],
      [[], [], []],
    );
  });
});
