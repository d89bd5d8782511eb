import assert from 'node:assert/strict';
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { system } from '../program/system.ts';
import { freeBytesAt } from './free-bytes.ts';
import { scratchDirectory } from './testing.ts';

test(
  'freeBytesAt does not take the size of transfers for that of blocks',
  { skip: !system.isLinux && 'needs Linux' },
  async (t) => {
    const directory = scratchDirectory(t);
    const { bsize } = await promises.statfs(directory);
    const { mock } = t.mock.method(promises, 'statfs', async () => ({
      blocks: 20,
      bavail: 10,
      bsize: 256 * bsize,
    }));
    syncBuiltinESMExports();
    t.after(() => {
      mock.restore();
      syncBuiltinESMExports();
    });
    assert.equal(await freeBytesAt(directory), 10 * bsize);
  },
);
