import assert from 'node:assert/strict';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { checkpointNames } from './read.ts';
import { openCheckpointStore } from './store.ts';
import { exampleCheckpoint } from './testing.ts';

describe('pruning checkpoints', () => {
  test('removes a pinned checkpoint only when its last reader is done', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 1, 0);
    await store.write(exampleCheckpoint(1));
    await store.whilePinned('step-000001', async () => {
      await store.whilePinned('step-000001', () => store.write(exampleCheckpoint(2)));
      assert.deepEqual(await checkpointNames(store.directory), ['step-000002', 'step-000001']);
    });
    assert.deepEqual(await checkpointNames(store.directory), ['step-000002']);
  });

  test('saves foreign files from a checkpoint that it removes or writes again', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 1, 0);
    const { path } = await store.write(exampleCheckpoint(1));
    await writeFile(join(path, 'quantized.bin'), '');
    await store.write(exampleCheckpoint(1));
    await mkdir(join(path, 'notes'));
    await store.write(exampleCheckpoint(2));
    assert.deepEqual(await checkpointNames(store.directory), ['step-000002']);
    assert.deepEqual(await readdir(`${path}-files`), ['quantized.bin']);
    assert.deepEqual(await readdir(`${path}-files-2`), ['notes']);
  });

  test('keeps the newest checkpoint after a failed reader, until a newer one is written', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 1, 0);
    await store.write(exampleCheckpoint(1));
    const upload = () => Promise.reject(new Error('upload failed'));
    await assert.rejects(store.whilePinned('step-000001', upload), /upload failed/);
    assert.deepEqual(await checkpointNames(store.directory), ['step-000001']);
    await store.write(exampleCheckpoint(2));
    assert.deepEqual(await checkpointNames(store.directory), ['step-000002']);
  });
});
