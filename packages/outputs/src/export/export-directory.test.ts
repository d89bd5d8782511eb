import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises';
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
    const overtaken = (staging: string) => Promise.all([staging, directory].map(writing('first')));
    await assert.rejects(fillDirectory(directory, overtaken), /is not empty \(first\)/);
    // An export was killed after it had moved the first of its files, which is then edited.
    await writeFile(join(directory, '.tmp-export.txt'), 'first\nindex.html');
    await utimes(join(directory, 'first'), 0, Date.now() / 1000 + 60);
    await assert.rejects(checkEmpty(directory), /is not empty \(first\)/);
    await utimes(join(directory, 'first'), 0, 0);
    await checkEmpty(directory);
    await writeFile(join(directory, 'mine.txt'), '');
    await assert.rejects(checkEmpty(directory), /is not empty \(mine\.txt\)/);
    await rm(join(directory, 'mine.txt'));
    await fillDirectory(directory, writing('second'));
    assert.deepEqual(await readdir(directory), ['second']);
    await assert.rejects(checkEmpty(directory), /is not empty \(second\)/);
  });
});
