import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { checkEmpty, fillDirectory } from './export-directory.ts';

const writing =
  (...names: string[]) =>
  (staging: string) =>
    Promise.all(names.map((name) => writeFile(join(staging, name), name)));

describe('export directory', () => {
  test('allows repeating an interrupted export, but never overwrites user files', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-export-'));
    t.after(() => rm(directory, { recursive: true }));
    const blocked = async (staging: string) => {
      await writing('first', 'index.html')(staging);
      await mkdir(join(directory, 'index.html/in the way'), { recursive: true });
    };
    await assert.rejects(fillDirectory(directory, blocked));
    assert.ok((await readdir(directory)).includes('first'));
    await checkEmpty(directory);
    await writeFile(join(directory, 'mine.txt'), '');
    await assert.rejects(checkEmpty(directory), /is not empty \(mine\.txt\)/);
    await rm(join(directory, 'mine.txt'));
    await fillDirectory(directory, writing('second'));
    assert.deepEqual(await readdir(directory), ['second']);
    await assert.rejects(checkEmpty(directory), /is not empty \(second\)/);
  });
});
