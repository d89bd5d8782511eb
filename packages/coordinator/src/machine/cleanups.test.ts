import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCleanups } from './cleanups.ts';

test('clean-ups run once, the last first, and go on after one that fails', async () => {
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

test('an error of a clean-up does not hide that of the work', async () => {
  const work = withCleanups(async (cleanups) => {
    cleanups.defer(() => Promise.reject(new Error('the disk is full')));
    throw new Error('the run has diverged');
  });
  await assert.rejects(work, /diverged/);
});
