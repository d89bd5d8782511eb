import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { gitPatternOf, ignoreInGit } from './ignore-in-git.ts';

describe('ignoreInGit', () => {
  test("adds each pattern once, and keeps the user's lines", async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-'));
    t.after(() => rm(directory, { recursive: true }));
    const path = join(directory, '.gitignore');
    await writeFile(path, 'node_modules/\r\n/a\r\ndist');
    for (const _ of [1, 2]) await ignoreInGit(directory, ['/a', gitPatternOf('#my [secret]')]);
    assert.equal(await readFile(path, 'utf8'), 'node_modules/\r\n/a\r\ndist\n/#my\\ \\[secret]\n');
  });

  test('keeps the patterns of all callers that create the file at the same time', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-'));
    t.after(() => rm(directory, { recursive: true }));
    const patterns = ['/cuda', '/tensorflow', '/webgpu'];
    await Promise.all(patterns.map((pattern) => ignoreInGit(directory, [pattern])));
    const lines = (await readFile(join(directory, '.gitignore'), 'utf8')).split('\n');
    assert.deepEqual(lines.filter(Boolean).toSorted(), patterns);
  });
});
