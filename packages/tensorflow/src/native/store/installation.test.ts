import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { findInstallation } from './installation.ts';

test('an installation whose record names no libraries is refused with the remedy', async (t) => {
  const store = scratchDirectory(t);
  const before = process.env['LOCKSTEP_NATIVE_DIR'];
  process.env['LOCKSTEP_NATIVE_DIR'] = store;
  t.after(() => {
    if (before === undefined) delete process.env['LOCKSTEP_NATIVE_DIR'];
    else process.env['LOCKSTEP_NATIVE_DIR'] = before;
  });
  await mkdir(join(store, 'cuda'));
  await writeFile(join(store, 'cuda', 'build.json'), '{"files":[]}');
  assert.throws(() => findInstallation('cuda'), {
    code: 'backend-unavailable',
    message: /names no libraries; run .*native.* --cuda\.$/,
  });
});
