import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defaultShardCount } from '@lockstep/shared';
import { advise, withoutPlanner } from './advise.ts';
import {
  findIdleCores,
  findIdleWorkers,
  findSmallShards,
  findWaitingGpus,
  type Sharing,
} from './workers.ts';

function note(workers: number, batchSize: number, others: Partial<Sharing> = {}) {
  const sharing = {
    workers,
    batchSize,
    shardCount: defaultShardCount(batchSize),
    isOnGpus: true,
    ...others,
  };
  const finding = findIdleWorkers(sharing) ?? findSmallShards(sharing);
  return finding && advise(finding, withoutPlanner).print();
}

describe('advice on workers and shards', () => {
  test('is silent if every worker has enough work', () => {
    assert.equal(note(8, 1024), undefined);
    assert.equal(note(4, 256), undefined);
    assert.equal(
      note(2, 16, { isOnGpus: false }),
      undefined,
      'on a CPU a small shard takes less time',
    );
    assert.equal(note(1, 64, { isDefaultBatch: true }), undefined);
    assert.equal(note(4, 64, { isResumed: true }), undefined);
    assert.equal(note(4, 4, { hasBase: true }), undefined);
  });

  test('suggests enough shards of a useful size if workers are idle', () => {
    assert.equal(
      note(8, 256),
      '4 of 8 workers will have nothing to do, since a batch of 256 has 4 shards. --shards 8 would use all of them, for a new run with other weights.',
    );
    assert.match(note(8, 128)!, /shards\. --batch-size 512 --shards 8 would/);
    assert.match(note(8, 128, { isOnGpus: false })!, /shards\. --shards 8 would/);
    assert.match(note(4, 1024, { shardCount: 1 })!, /has 1 shard\. --shards 4 would/);
    assert.match(note(8, 4, { hasBase: true })!, / --batch-size 8 --shards 8 would/);
  });

  test('suggests fewer shards or a larger batch if shards are too small for a GPU', () => {
    assert.match(
      note(1, 64)!,
      /^Shards of 16 samples are too small to keep a GPU busy\. --shards 1 would/,
    );
    assert.match(note(4, 64)!, / --batch-size 256 --shards 4 would/);
  });

  test("never suggests a batch above the recipe's GPU batch size", () => {
    assert.match(note(8, 128, { gpuBatchSize: 128 })!, /shards\. --shards 8 would/);
    assert.deepEqual(
      findWaitingGpus({ batchSize: 8192, workers: 4, gpuBatchSize: 8192 }, 0.4)!.remedies,
      [],
    );
  });

  test('suggests more shards for idle cores only if that uses more of them', () => {
    const sharing = { workers: 4, batchSize: 128, shardCount: 4, isOnGpus: false };
    const find = (count: number, threadsPerWorker: number, mostWorkers: number) =>
      findIdleCores(sharing, { count, threadsPerWorker, mostWorkers, needsNative: false });
    assert.equal(find(16, 4, 16), undefined);
    assert.deepEqual(find(16, 1, 16)!.remedies[0]!.add, { shards: 16 });
    assert.deepEqual(find(128, 1, 128)!.remedies[0]!.add, { shards: 32 });
    assert.deepEqual(find(10, 2, 7)!.remedies, []);
    assert.match(find(16, 1, 4)!.problem, /4 of 16 cores: no more workers fit into memory/);
  });

  test('gives no further advice once it is followed', () => {
    for (const gpus of [1, 2, 3, 5, 8, 16])
      for (const batchSize of [16, 64, 128, 256, 1000]) {
        const logged = note(gpus, batchSize);
        if (logged === undefined) continue;
        const [, batch = batchSize, shards] = /(?:--batch-size (\d+) )?--shards (\d+) would/.exec(
          logged,
        )!;
        assert.equal(note(gpus, Number(batch), { shardCount: Number(shards) }), undefined, logged);
      }
  });
});
