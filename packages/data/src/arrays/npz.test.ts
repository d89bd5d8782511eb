import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { zipSync } from 'fflate';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { openDataFile } from '../common/data-file.ts';
import { fileDataset } from '../common/file-dataset.ts';
import { createFolders } from '../loading/testing.ts';
import { npy, refused, valuesOf } from '../testing.ts';
import { openNpz } from './npy-dataset.ts';
import { listArrays, openArrays, withChecksums } from './npz.ts';

const folderOf = await createFolders();
const path = join(await folderOf({ 'data.npz': '' }), 'data.npz');
const array = npy('|u1', [4], Buffer.from('abcd'));
const archiveOf = (names: readonly string[], level: 0 | 6): Buffer =>
  Buffer.from(
    zipSync(Object.fromEntries(names.map((name) => [`${name}.npy`, array])), {
      level,
      mtime: '2020-06-01',
    }),
  );

function open(bytes: Buffer) {
  writeFileSync(path, bytes);
  return openNpz({ kind: 'arrays', isTransposed: false }, path, 'train');
}

describe('.npz files', () => {
  test('refuses a damaged array, in memory or on the disk', async () => {
    const damaged = refused(/x\.npy is damaged, as its checksum shows/);
    const compressed = archiveOf(['x'], 6);
    compressed[compressed.indexOf('PK\x01\x02') + 16]! ^= 1;
    await assert.rejects(open(compressed), damaged);
    const stored = archiveOf(['x'], 0);
    stored[stored.indexOf('abcd')]! ^= 1;
    await assert.rejects(open(stored), damaged);

    const files = [await openDataFile(path, 0)];
    const arrays = [...(await listArrays(files[0]!)).values()];
    const plain = fileDataset({ source: path, count: 4, files, columns: [] });
    const onDisk = withChecksums(plain, arrays, await openArrays(arrays));
    assert.throws(() => onDisk.computeSha256(), damaged);
    onDisk.close();
  });

  test('refuses arrays that are too large together before it unpacks one', async () => {
    const bytes = archiveOf(['a', 'b', 'c', 'd'], 6);
    for (let at = 0; (at = bytes.indexOf('PK\x01\x02', at + 1)) > 0;)
      bytes.writeUInt32LE(200 * 2 ** 20, at + 24);
    await assert.rejects(open(bytes), refused(/together too large to unpack.*numpy\.savez/));
  });

  test('a mutated archive is refused, or has the values that were saved', () =>
    checkMutations(
      [archiveOf(['x'], 0), archiveOf(['x'], 6)],
      async (bytes) => assert.deepEqual(valuesOf(await open(bytes)), [...Buffer.from('abcd')]),
      { runs: 400 },
    ));
});
