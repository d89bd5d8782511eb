import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { silentLogger } from '@lockstep/shared';
import { holdRenames, scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { describeFiles, exclusively } from './store.ts';

const install = (text: string) =>
  exclusively('cuda', silentLogger, (replace) =>
    replace(async (directory) => {
      await writeFile(join(directory, 'library'), text);
      return { files: await describeFiles(directory, [join(directory, 'library')]) };
    }),
  );

function useStore(t: TestContext): string {
  const store = scratchDirectory(t);
  const before = process.env['LOCKSTEP_NATIVE_DIR'];
  process.env['LOCKSTEP_NATIVE_DIR'] = store;
  t.after(() => {
    if (before === undefined) delete process.env['LOCKSTEP_NATIVE_DIR'];
    else process.env['LOCKSTEP_NATIVE_DIR'] = before;
  });
  return store;
}

test('the store keeps an installation that cannot be renamed, for the next command', async (t) => {
  const store = useStore(t);
  const installed = () => readFile(join(store, 'cuda', 'library'), 'utf8');
  await install('old');
  const release = holdRenames(t, (path) => /cuda\.tmp-\w+$/.test(path));
  await assert.rejects(install('new'), /is complete, but another program/);
  assert.equal(await installed(), 'old');
  release();
  assert.equal(await exclusively('cuda', silentLogger, installed), 'new');
  assert.deepEqual(
    (await readdir(store)).filter((name) => name.startsWith('cuda')),
    ['cuda'],
  );
});

test('an installer that has lost its lease installs nothing, and removes nothing', async (t) => {
  const store = useStore(t);
  const lock = join(store, 'cuda.lock');
  const installing = exclusively('cuda', silentLogger, (replace) =>
    replace(async () => {
      const lease = JSON.parse(await readFile(lock, 'utf8')) as object;
      await writeFile(lock, JSON.stringify({ ...lease, token: 'another' }));
      await mkdir(join(store, 'cuda.tmp-another'));
      return { files: [] };
    }),
  );
  await assert.rejects(installing, /Another installer took over/);
  const names = await readdir(store);
  assert.deepEqual(
    ['cuda', 'cuda.lock', 'cuda.tmp-another'].map((name) => names.includes(name)),
    [false, true, true],
  );
});
