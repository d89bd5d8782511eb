import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { silentLogger } from '@lockstep/shared';
import { createPreviewWriter } from './preview-writer.ts';

test('previews have settled only when a slow disk has taken all, also after one that failed', async () => {
  const written: number[] = [];
  const errors: string[] = [];
  const previewer = { title: 'Grid', format: 'png', render: async () => ({ bytes: Buffer.of(1) }) };
  async function writePreview(step: number): Promise<string> {
    await nextTurn();
    if (step === 2) throw new Error('The disk is full.');
    written.push(step);
    return `grids/${step}.png`;
  }
  const log = { ...silentLogger, error: (line: string) => errors.push(line) };
  const writer = createPreviewWriter(
    { previewer, directory: { writePreview }, log } as never,
    () => {},
  );
  for (const step of [1, 2, 3]) writer.write(step, new Float32Array(1));
  await writer.settled();
  assert.deepEqual(written, [1, 3]);
  assert.deepEqual(errors, ['The grid of step 2 could not be written: The disk is full.']);
});
