import assert from 'node:assert/strict';
import { appendFile, mkdtemp, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { createTail } from './tail.ts';

async function begin(t: TestContext) {
  const directory = await mkdtemp(join(tmpdir(), 'lockstep-tail-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const path = join(directory, 'lines');
  const tail = createTail(path);
  const read = async (): Promise<{ lines: string[]; isSame: boolean }> => {
    const lines: string[] = [];
    const isSame = await tail.read((line) => lines.push(line));
    return { lines, isSame };
  };
  return { path, read };
}

describe('file tailing', () => {
  test('delivers each complete line once as the file grows', async (t) => {
    const { path, read } = await begin(t);
    assert.deepEqual(await read(), { lines: [], isSame: true });
    await writeFile(path, 'one\ntwo\nthr');
    assert.deepEqual((await read()).lines, ['one', 'two']);
    assert.deepEqual((await read()).lines, []);
    await appendFile(path, 'ee\n');
    assert.deepEqual((await read()).lines, ['three']);
  });

  test('reassembles lines and characters split across chunks', async (t) => {
    const { path, read } = await begin(t);
    const long = 'ü'.repeat(200_001);
    await writeFile(path, `a\n${long}\nb\n`);
    assert.deepEqual((await read()).lines, ['a', long, 'b']);
  });

  test('reports a truncated or replaced file and rereads it from the start', async (t) => {
    const { path, read } = await begin(t);
    await writeFile(path, 'one\ntwo\nthree\n');
    await read();
    await truncate(path, 4);
    assert.deepEqual(await read(), { lines: [], isSame: false });
    assert.deepEqual(await read(), { lines: ['one'], isSame: true });
    await rm(path);
    await writeFile(path, 'uno\ndos\n');
    assert.deepEqual(await read(), { lines: [], isSame: false });
    assert.deepEqual((await read()).lines, ['uno', 'dos']);
  });

  // Written in place, a file keeps its inode, as does a new file to which the file system gives the
  // inode of a deleted one.
  for (const [kind, before, after] of [
    ['longer', 'one\ntwo\n', 'one\ndos\ntres\n'],
    ['as long', 'one\ntwo\n', 'one\ndos\n'],
    ['cut within an unfinished line', 'one\ntw', 'one\ndos\n'],
    ['longer than a chunk', `${'x'.repeat(300_000)}\ntwo\n`, `${'x'.repeat(300_000)}\ndos\ntres\n`],
  ] as const)
    test(`rereads a file that was truncated and regrew between reads: ${kind}`, async (t) => {
      const { path, read } = await begin(t);
      await writeFile(path, before);
      await read();
      await writeFile(path, after);
      assert.deepEqual(await read(), { lines: [], isSame: false });
      assert.deepEqual(await read(), { lines: after.trimEnd().split('\n'), isSame: true });
      assert.deepEqual(await read(), { lines: [], isSame: true });
    });

  test('rereads a replaced file even if it ends with the same bytes', async (t) => {
    const { path, read } = await begin(t);
    const long = 'x'.repeat(300_000);
    await writeFile(path, `one\n${long}\n`);
    await read();
    await writeFile(`${path}-other`, `uno\n${long}\n`);
    await rename(`${path}-other`, path);
    assert.deepEqual(await read(), { lines: [], isSame: false });
    assert.deepEqual((await read()).lines, ['uno', long]);
  });
});
