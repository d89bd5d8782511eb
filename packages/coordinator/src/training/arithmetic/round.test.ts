import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  atOnce,
  createArena,
  createFlatPool,
  createMakeDense,
  type Recipe,
  shardSizes,
} from '@lockstep/shared';
import { startOfRun } from '../core/cursor.ts';
import type { Batches } from '../data/batches.ts';
import { createModel } from './model.ts';
import { beginRound } from './round.ts';

const run = { batchSize: 8, shardCount: 2, wire: 'float32' } as const;
const parameter = {
  name: 'net/bias',
  shape: [1],
  offset: 0,
  initializer: { kind: 'constant', value: 0 },
} as const;
const recipe = {
  networks: { net: () => undefined },
  phases: [{ name: 'fit', updates: 'net' }],
  optimizers: { net: { kind: 'sgd', learningRate: 1 } },
} as unknown as Recipe;

/**
 * Commits a round in which the loss and the gradient of each sample equal its value. Returns the
 * round's loss, and the gradient that the optimizer applied.
 */
function commit(samples: readonly number[]): { loss: number; gradient: number } {
  const manifests = { net: { parameters: [parameter], length: 1, topology: {} } };
  const model = atOnce(createModel(recipe, manifests, 1));
  const size = samples.length === run.batchSize ? undefined : samples.length;
  const round = beginRound(
    {
      recipe,
      run,
      batches: { at: () => ({ size }) } as unknown as Batches,
      model,
      sampleMemory: new Uint8Array(0),
      pool: createFlatPool(run.shardCount, createArena(run.shardCount, 1), 1),
      makeDense: createMakeDense(),
      nowMs: () => 0,
    },
    startOfRun,
  );
  const remaining = [...samples];
  for (const [shard, rows] of shardSizes(samples.length, run.shardCount).entries()) {
    const sum = remaining.splice(0, rows).reduce((total, value) => total + value);
    // A worker divides by the run's batch size, also in a short batch.
    const gradient = Float32Array.of(sum / run.batchSize);
    const outcome = { shard, loss: sum / rows, metrics: {} };
    atOnce(round.accept([{ level: 0, index: shard }], [gradient], [outcome]));
  }
  const { loss } = atOnce(round.commit({ isBeingSent: false }));
  return { loss, gradient: -model.get('net')!.weights[0]! };
}

describe('beginRound', () => {
  test('applies the mean gradient of a full batch', () => {
    assert.deepEqual(commit([1, 2, 3, 4, 5, 6, 7, 8]), { loss: 4.5, gradient: 4.5 });
  });

  test('applies the mean gradient of a short batch', () => {
    assert.deepEqual(commit([1, 2, 3, 6]), { loss: 3, gradient: 3 });
  });

  test('weights the unequal shards of a short batch by their sizes', () => {
    assert.deepEqual(commit([1, 1, 1, 6, 6]), { loss: 3, gradient: 3 });
  });
});
