import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { sep } from 'node:path';
import { describe, test } from 'node:test';
import { cacheFolderOfUser, homeFolder } from './user-folders.ts';

describe('user folders', () => {
  test('returns a cache folder for a user without a home directory', (context) => {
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
});
