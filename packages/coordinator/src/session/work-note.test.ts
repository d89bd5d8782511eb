import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defaultShardCount } from '@lockstep/shared';
import { workNote } from './warnings.ts';

const gpu = { index: 0, uuid: 'GPU-0', name: 'L4' };
const note = (
  workers: number,
  batchSize: number,
  {
    shards = undefined as number | undefined,
    gpus = 0,
    spawn = true,
    resumed = false,
    isDefaultBatch = false,
  } = {},
) =>
  workNote(
    {
      workers,
      batchSize,
      shardCount: shards ?? defaultShardCount(batchSize),
      spawn,
      isDefaultBatch,
      backend: 'auto',
      gpus: Array.from({ length: gpus }, () => gpu),
    },
    resumed,
  )?.print();

test('nothing is said where every worker has enough to do', () => {
  assert.equal(note(8, 1024, { gpus: 8 }), undefined);
  assert.equal(note(4, 256, { gpus: 4 }), undefined);
  assert.equal(note(2, 16), undefined, 'on a CPU a small shard takes less time');
});

test('workers without a shard: what gives each of them one, large enough for what it computes on', () => {
  assert.equal(
    note(8, 256, { gpus: 8 }),
    '4 of 8 workers will have nothing to do, since a batch of 256 has 4 shards. --shards 8 would use all of them, for a new run with other weights.',
  );
  assert.match(note(8, 128, { gpus: 8 })!, /shards\. --batch-size 512 --shards 8 would/);
  assert.match(note(8, 128)!, /shards\. --shards 8 would/);
  assert.match(
    note(16, 256, { spawn: false })!,
    /^12 of 16 .* --batch-size 1024 --shards 16 would/,
  );
  assert.match(note(16, 256, { spawn: false, shards: 4 })!, / --batch-size 1024 --shards 16 would/);
  assert.match(note(4, 1024, { gpus: 4, shards: 1 })!, /has 1 shard\. --shards 4 would/);
  assert.match(note(100, 64)!, / --batch-size 6400 --shards 100 would/);
});

test('shards too small for a GPU: fewer, or a larger batch', () => {
  assert.match(
    note(1, 64, { gpus: 1 })!,
    /^Shards of 16 samples are too small to keep a GPU busy\. --shards 1 would/,
  );
  assert.match(note(4, 64, { gpus: 4 })!, / --batch-size 256 --shards 4 would/);
});

test("a recipe's own batch gives no warning, unless workers would be idle", () => {
  assert.equal(note(1, 64, { gpus: 1, isDefaultBatch: true }), undefined);
  assert.equal(note(4, 64, { gpus: 4, isDefaultBatch: true }), undefined);
  assert.match(note(8, 64, { gpus: 8, isDefaultBatch: true })!, /^4 of 8 workers /);
});

test('a resumed run keeps its shards: fewer workers do', () => {
  assert.match(
    note(8, 256, { resumed: true })!,
    /A resumed run keeps its shards: --workers 4 is enough\.$/,
  );
  assert.equal(note(4, 64, { gpus: 4, resumed: true }), undefined);
});

test('whoever follows it is told nothing more', () => {
  for (const gpus of [1, 2, 3, 5, 8, 16])
    for (const batchSize of [16, 64, 128, 256, 1000]) {
      const logged = note(gpus, batchSize, { gpus });
      if (logged === undefined) continue;
      const [, batch = batchSize, shards] =
        /(?:--batch-size (\d+))? ?(?:--shards (\d+))? would/.exec(logged)!;
      assert.equal(
        note(gpus, Number(batch), {
          gpus,
          shards: shards === undefined ? undefined : Number(shards),
        }),
        undefined,
        logged,
      );
    }
});
