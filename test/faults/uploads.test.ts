/** A mirrored run whose requests are delayed or lost at random, while it is killed and goes back. */
import assert from 'node:assert/strict';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import fc from 'fast-check';
import { latestCheckpoint } from '../../packages/coordinator/src/storage/checkpoint/testing.ts';
import { restoreRun } from '../../packages/coordinator/src/storage/mirror/restore.ts';
import {
  memoryBucket,
  openMirroredRun,
  refuseDeletions,
  stepsIn,
} from '../../packages/coordinator/src/storage/mirror/testing.ts';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';

describe('mirror', () => {
  test('never loses progress through slow, failing and interrupted uploads', async (t) => {
    const action = fc.constantFrom(
      'train',
      'train',
      'train',
      'wait',
      'kill',
      'lose-disk',
      'go-back',
    );
    const fate = fc.constantFrom(
      'fine',
      'slow',
      ...Array<string>(30).fill('fine'),
      'slow',
      'slow',
      'slow',
      'dropped',
      'unanswered',
    );
    const world = fc.tuple(
      fc.array(action, { minLength: 8, maxLength: 14 }),
      fc.infiniteStream(fate),
      fc.boolean(),
    );
    const property = fc.asyncProperty(world, async ([actions, fates, mayDelete]) => {
      const [path, bucket] = [scratchDirectory(t), memoryBucket()];
      const { network: healthy } = bucket;
      if (!mayDelete) refuseDeletions(bucket);
      const faults: unknown[] = [];
      /** The step that the bucket must not fall below. */
      let secured = 0;
      let wentBackTo = Infinity;
      const held: (() => void)[] = [];
      bucket.network = async (request, arrive) => {
        const fate = fates.next().value as string;
        if (fate === 'slow') await new Promise<void>((resolve) => held.push(resolve));
        if (fate !== 'dropped') arrive();
        try {
          const newest = stepsIn(bucket).at(-1) ?? 0;
          assert.ok(newest >= Math.min(secured, wentBackTo), `${request}: ${secured} to ${newest}`);
          secured = newest;
        } catch (error) {
          faults.push(error);
        }
        if (fate === 'dropped' || fate === 'unanswered') throw new LockstepError('disk', 'Failed.');
      };
      const whileReleasing = async (work: Promise<void>): Promise<void> => {
        const pump = setInterval(() => held.splice(0).forEach((release) => release()), 1);
        await work.finally(() => clearInterval(pump));
      };
      const options = { keep: 1, spared: 10 };
      let run = await openMirroredRun(path, bucket, options);
      await run.train(10);
      for (const [attempt, each] of actions.entries()) {
        if (each === 'train') await run.train(10);
        else if (each === 'wait') await whileReleasing(run.mirror.settled());
        else {
          await whileReleasing(run.kill());
          if (each === 'lose-disk' && secured > 0) {
            await rm(path, { recursive: true });
            await restoreRun(path, bucket);
            const { latest, skipped } = await latestCheckpoint(join(path, 'checkpoints'));
            assert.deepEqual([latest!.checkpoint.cursor.step, skipped], [secured, []]);
          }
          const goesBack =
            each === 'go-back' &&
            (await readdir(join(path, 'checkpoints'))).includes('step-000010');
          if (goesBack) wentBackTo = 10;
          run = await openMirroredRun(path, bucket, {
            ...options,
            attempt,
            backTo: goesBack ? 10 : undefined,
          });
        }
      }
      bucket.network = healthy;
      await run.train(10);
      await whileReleasing(run.mirror.finish(false).then(run.kill));
      assert.deepEqual(faults, []);
      assert.equal(stepsIn(bucket).at(-1), run.step());
      const copy = scratchDirectory(t);
      await restoreRun(copy, bucket);
      const read = (directory: string) => readFile(join(directory, 'losses.jsonl'), 'utf8');
      assert.equal(await read(copy), await read(path));
    });
    await fc.assert(property, { numRuns: 12, endOnFailure: true });
  });
});
