import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { writeFiles } from '../testing.ts';
import { findCopies } from './scored-samples.ts';

describe('findCopies', () => {
  test('reads many files once, and again when one has changed', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-copies-'));
    t.after(() => rm(folder, { recursive: true }));
    const names = Array.from({ length: 200 }, (_, at) => String(100 + at));
    await writeFiles(folder, {
      a: 'new',
      b: '150',
      ...Object.fromEntries(names.map((name) => [name, name])),
    });
    const filesOf = (all: readonly string[], stamp = '1') => ({
      count: all.length,
      fileOf: (id: number) => ({ name: all[id]!, path: join(folder, all[id]!), size: 3, stamp }),
    });
    assert.deepEqual([...findCopies(filesOf(['a', 'b']), filesOf(names))], [1]);
    await writeFile(join(folder, 'a'), '151');
    assert.deepEqual([...findCopies(filesOf(['a', 'b'], '2'), filesOf(names))], [0, 1]);
    await rm(join(folder, '100'));
    assert.deepEqual([...findCopies(filesOf(['a', 'b'], '2'), filesOf(names))], [0, 1]);
  });
});
