import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { withCleanups } from './cleanups.ts';

describe('clean-ups', () => {
  test('run once in reverse order, and continue after a failure', async () => {
    const closed: string[] = [];
    const work = withCleanups(async (cleanups) => {
      cleanups.defer(() => closed.push('lock'));
      cleanups.defer(() => Promise.reject(new Error('the disk is full')));
      cleanups.defer(() => closed.push('workers'));
      await cleanups.close();
    });
    await assert.rejects(work, /disk is full/);
    assert.deepEqual(closed, ['workers', 'lock']);
  });

  test("a clean-up's error does not mask the original error", async () => {
    const work = withCleanups(async (cleanups) => {
      cleanups.defer(() => Promise.reject(new Error('the disk is full')));
      throw new Error('the run has diverged');
    });
    await assert.rejects(work, /diverged/);
  });
});
