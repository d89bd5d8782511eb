import assert from 'node:assert/strict';
import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { openResultFiles, resultRecordName } from './result-files.ts';

const open = (warn: (sentence: unknown) => void = () => {}) =>
  openResultFiles({ flag: '--to', log: { warn } });

async function setUp(t: TestContext): Promise<{ folder: string; path: string }> {
  const folder = await mkdtemp(join(tmpdir(), 'lockstep-results-'));
  t.after(() => rm(folder, { recursive: true }));
  return { folder, path: join(folder, 'a.csv') };
}

describe('openResultFiles', () => {
  test('replaces empty files and its own, also after a torn record', async (t) => {
    const { folder, path } = await setUp(t);
    await writeFile(path, '');
    for (const text of ['one', 'two', 'three']) {
      await open().write(path, text);
      await appendFile(join(folder, resultRecordName), '\n{"name":"a.');
    }
    assert.equal(await readFile(path, 'utf8'), 'three');
  });

  test("refuses the user's files, changed results and folders", async (t) => {
    const { folder, path } = await setUp(t);
    await writeFile(path, 'mine');
    await mkdir(join(folder, 'b'));
    await assert.rejects(open().check([path, join(folder, 'b')]), /no record.*1 more. Give --to/);
    await assert.rejects(open().write(path, 'result'), { code: 'usage' });
    assert.deepEqual(await readdir(folder), ['a.csv', 'b']);
    await rm(path);
    await open().write(path, 'result');
    await appendFile(path, ', corrected');
    await assert.rejects(open().write(path, 'result'), /has changed since/);
    assert.equal(await readFile(path, 'utf8'), 'result, corrected');
  });

  test("an unflushed result is recorded, and replaces no file of the user's", async (t) => {
    const { path } = await setUp(t);
    for (const text of ['one', 'two']) await open().writeUnflushed(path, text);
    await appendFile(path, ', corrected');
    await assert.rejects(open().writeUnflushed(path, 'three'), /has changed since/);
    assert.equal(await readFile(path, 'utf8'), 'two, corrected');
  });

  test('warns when it replaces the result of another known input', async (t) => {
    const { path } = await setUp(t);
    const warnings: unknown[] = [];
    const writes = [['one'], ['two', 'a'], ['three', 'a'], ['three', 'moved'], ['four', 'b']];
    for (const [text, input] of writes)
      await open((each) => warnings.push(each)).write(path, text!, undefined, input);
    assert.match(
      warnings.join('\n'),
      /^.*a.csv held the result of moved, which that of b .*--to\.$/,
    );
    assert.equal((await open().originOf(path))!.input, 'b');
  });

  test('knows the source of the content that a file has now', async (t) => {
    const { path } = await setUp(t);
    const current = () => Promise.all(['1', '2'].map((step) => open().isUpToDate(path, step)));
    await open().write(path, 'one', '1');
    await open().write(path, 'two', '2');
    assert.deepEqual(await current(), [false, true]);
    // A kill before the rename leaves the former file beside the new record.
    await writeFile(path, 'one');
    assert.deepEqual(await current(), [true, false]);
    await rm(path);
    assert.deepEqual(await current(), [false, false]);
  });
});
