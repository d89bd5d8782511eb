/** The life of a mirrored run, through the real client, on each dialect of store. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { checkpointNames } from '../../packages/coordinator/src/storage/checkpoint/read.ts';
import { latestCheckpoint } from '../../packages/coordinator/src/storage/checkpoint/testing.ts';
import { openBucket } from '../../packages/coordinator/src/storage/mirror/bucket.ts';
import { restoreRun } from '../../packages/coordinator/src/storage/mirror/restore.ts';
import { openMirroredRun } from '../../packages/coordinator/src/storage/mirror/testing.ts';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';
import { dialects, useObjectStore } from '../support/object-store.ts';

/** Small enough that the header of a checkpoint goes up in parts. */
const partBytes = 2000;

describe('mirror', { concurrency: false }, () => {
  for (const dialect of dialects) {
    test(`recovers from a failed upload, goes back and is restored, on ${dialect.name}`, async (t) => {
      const store = await useObjectStore(t, dialect, (request) =>
        /^PUT .*step-000020\//.test(request),
      );
      const bucket = await openBucket(store.url, partBytes);
      const [path, restored] = [scratchDirectory(t), scratchDirectory(t)];
      const first = await openMirroredRun(path, bucket, { spared: 10 });
      await first.mirror.checkPermissions();
      for (const steps of [10, 10, 10]) await first.train(steps).then(first.mirror.settled);
      await first.mirror.finish(true).then(first.kill);
      assert.match(first.warnings.join('\n'), /^[^\n]*not up to date[^\n]*step-000020[^\n]*$/);
      assert.doesNotMatch([...store.objects.keys()].join(), /checkpoints.step-000020|\.deleted/);

      const back = await openMirroredRun(path, bucket, { spared: 10, backTo: 10 });
      await back.train(5);
      await back.mirror.finish(true).then(back.kill);
      await restoreRun(restored, bucket);
      const checkpoints = join(restored, 'checkpoints');
      assert.deepEqual(await checkpointNames(checkpoints), ['step-000015', 'step-000010']);
      assert.deepEqual((await latestCheckpoint(checkpoints)).skipped, []);
      const losses = (directory: string) => readFile(join(directory, 'losses.jsonl'), 'utf8');
      assert.equal(await losses(restored), await losses(path));
    });

    test(`stops writing once another coordinator has taken over, on ${dialect.name}`, async (t) => {
      const store = await useObjectStore(t, dialect);
      const [bucket, restored] = [await openBucket(store.url), scratchDirectory(t)];
      const first = await openMirroredRun(scratchDirectory(t), bucket);
      await first.train(10).then(first.mirror.settled);
      assert.equal(
        await bucket.create('.claims/1', store.objects.get('run/.claims/1')!).catch(() => true),
        dialect.conditions !== undefined,
      );
      await restoreRun(restored, bucket);
      const second = await openMirroredRun(restored, bucket);
      await second.train(5).then(second.mirror.settled).then(second.kill);
      const objects = new Map(store.objects);
      for (const steps of [10, 10]) await first.train(steps).then(first.mirror.settled);
      await assert.rejects(first.mirror.finish(true), /over, .* another --mirror-to/);
      await first.kill();
      assert.deepEqual([store.objects, second.warnings], [objects, []]);
      assert.match(first.warnings.join('\n'), /^Another coordinator \(process \d+ on .*$/);
    });
  }
});
