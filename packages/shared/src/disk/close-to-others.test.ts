import assert from 'node:assert/strict';
import fs, { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { closeToOthers } from './close-to-others.ts';

function folderWith(t: TestContext, mode: number): string {
  const folder = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  t.after(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, mode);
  return folder;
}

describe('closeToOthers', { skip: process.platform === 'win32' && 'needs modes' }, () => {
  test("takes the rights of others, keeps the owner's, and spares a sticky folder", (t) => {
    for (const [before, opening, isClosed, after] of [
      [0o755, undefined, true, 0o700],
      [0o750, undefined, true, 0o700],
      [0o555, undefined, true, 0o500],
      [0o750, 0o007, true, 0o750],
      [0o775, 0o007, true, 0o700],
      [0o1777, undefined, false, 0o1777],
    ] as const) {
      const folder = folderWith(t, before);
      assert.equal(closeToOthers(folder, opening), isClosed);
      assert.equal(statSync(folder).mode & 0o1777, after);
    }
  });

  test('reports a disk that ignores or refuses modes', (t) => {
    const folder = folderWith(t, 0o777);
    for (const chmod of [() => {}, () => assert.fail('EPERM')]) {
      t.mock.method(fs, 'chmodSync', chmod);
      syncBuiltinESMExports();
      const isClosed = closeToOthers(folder);
      t.mock.restoreAll();
      syncBuiltinESMExports();
      assert.equal(isClosed, false);
    }
  });
});
