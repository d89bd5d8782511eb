import assert from 'node:assert/strict';
import { promises } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { portablePath, renamePatiently } from './system.ts';

/**
 * Makes renames fail with these codes, one after the other, and then succeed. Returns the codes
 * that are left.
 */
function failRenames(t: TestContext, codes: string[]): string[] {
  t.mock.method(promises, 'rename', async () => {
    if (codes.length > 0) throw Object.assign(new Error('refused'), { code: codes.shift() });
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  return codes;
}

describe('file system portability', () => {
  test('a rename waits for a reader that holds the file', async (t) => {
    const left = failRenames(t, ['EPERM', 'EBUSY', 'EACCES']);
    await renamePatiently('a', 'b', [1, 1, 1]);
    assert.deepEqual(left, []);
  });

  test('a rename fails after its last retry, and at once for other errors', async (t) => {
    const left = failRenames(t, ['EPERM', 'EPERM', 'ENOENT', 'EPERM']);
    await assert.rejects(renamePatiently('a', 'b', [1]), { code: 'EPERM' });
    await assert.rejects(renamePatiently('a', 'b', [1]), { code: 'ENOENT' });
    assert.deepEqual(left, ['EPERM']);
  });

  test('a stored path has the same separators on every system', () => {
    assert.equal(
      portablePath(join('checkpoints', 'step-1', 'weights')),
      'checkpoints/step-1/weights',
    );
  });
});
