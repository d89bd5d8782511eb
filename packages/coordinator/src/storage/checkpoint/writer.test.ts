import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import type { Checkpoint } from './header.ts';
import type { CheckpointWriteOptions, WrittenCheckpoint } from './store.ts';
import { exampleCheckpoint } from './testing.ts';
import { createCheckpointWriter } from './writer.ts';

interface Write extends CheckpointWriteOptions {
  readonly checkpoint: Checkpoint;
  readonly done: (written: WrittenCheckpoint) => void;
  readonly fail: (error: unknown) => void;
}

/** A writer on a disk that does what the test says. */
function played() {
  const writes: Write[] = [];
  const notes: string[] = [];
  const writer = createCheckpointWriter({
    write: (checkpoint, taking) =>
      new Promise((done, fail) => void writes.push({ checkpoint, ...taking, done, fail })),
    written: () => notes.push('written'),
    failed: (error) => notes.push((error as Error).message),
    taken: () => notes.push('taken'),
    settled: () => notes.push('settled'),
    nowMs: () => 0,
  });
  return { writer, writes, notes };
}

const written: WrittenCheckpoint = { path: '/c', bytes: 1 };
const full = new LockstepError('disk', 'The disk is full.');

describe('checkpoint writer', () => {
  test('releases the model once it is read, before the write completes', async () => {
    const { writer, writes, notes } = played();
    writer.write(exampleCheckpoint(1), false);
    writes[0]!.taken();
    assert.deepEqual(notes, ['taken']);
    writes[0]!.done(written);
    assert.equal(await writer.settled(), undefined);
    assert.deepEqual(notes, ['taken', 'written', 'taken', 'settled']);
  });

  test('releases the model after an early failure, and does not retry with newer weights', async () => {
    const { writer, writes, notes } = played();
    writer.write(exampleCheckpoint(1), false);
    writes[0]!.fail(full);
    assert.equal(await writer.settled(), full);
    await writer.retry();
    assert.deepEqual([writes.length, notes], [1, [full.message, 'taken', 'settled']]);
  });

  test('writes the final checkpoint after the previous one, and retries it once', async () => {
    const { writer, writes } = played();
    writer.write(exampleCheckpoint(1), false);
    writer.write(exampleCheckpoint(2), true);
    assert.equal(writes.length, 1);
    writes[0]!.done(written);
    await new Promise(setImmediate);
    writes[1]!.fail(full);
    const retried = writer.retry();
    await new Promise(setImmediate);
    assert.deepEqual(
      writes.map(({ checkpoint }) => checkpoint.cursor.step),
      [1, 2, 2],
    );
    writes[2]!.done(written);
    await retried;
    assert.equal(await writer.settled(), undefined);
  });

  test('never publishes an abandoned checkpoint', () => {
    const { writer, writes } = played();
    writer.write(exampleCheckpoint(1), false);
    writer.giveUp();
    const { reason } = writes[0]!.signal as { reason: unknown };
    assert.ok(
      reason instanceof LockstepError &&
        reason.code === 'disk' &&
        /Writing the checkpoint timed out/.test(reason.message),
    );
  });
});
