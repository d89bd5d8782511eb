import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { sha256, systemErrorCode } from '@lockstep/shared';
import { sha256OfFiles } from './hash-files.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';

test('file hashes are correct even if the hashing thread fails', async (t) => {
  const directory = scratchDirectory(t);
  const contents = [Buffer.alloc(0), Buffer.from('abc'), Buffer.alloc(3_000_001, 'lockstep')];
  const paths = contents.map((content, index) => {
    const path = join(directory, String(index));
    writeFileSync(path, content);
    return path;
  });
  const expected = contents.map(sha256);
  assert.deepEqual(await sha256OfFiles(paths), expected);
  for (const program of [
    'process.exit(1)',
    'throw new Error("on purpose")',
    'import "nothing"',
    'no program',
    '',
  ])
    assert.deepEqual(await sha256OfFiles(paths, program), expected, program);
  await assert.rejects(
    sha256OfFiles([paths[0]!, join(directory, 'missing')]),
    (error) => systemErrorCode(error) === 'ENOENT',
  );
});
