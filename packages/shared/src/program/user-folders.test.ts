import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { sep } from 'node:path';
import { test } from 'node:test';
import { cacheFolderOfUser, homeFolder } from './user-folders.ts';

test('a user without a home directory has a cache folder all the same, if not one to write to', (context) => {
  const cache = process.env['XDG_CACHE_HOME'];
  context.mock.method(os, 'homedir', () => {
    throw new Error('uv_os_homedir returned ENOENT (no such file or directory)');
  });
  syncBuiltinESMExports();
  try {
    delete process.env['XDG_CACHE_HOME'];
    assert.deepEqual([homeFolder(), cacheFolderOfUser()], [undefined, `${sep}.cache`]);
  } finally {
    if (cache !== undefined) process.env['XDG_CACHE_HOME'] = cache;
    context.mock.restoreAll();
    syncBuiltinESMExports();
  }
});
