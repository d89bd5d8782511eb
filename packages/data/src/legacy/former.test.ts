/**
 * Data that earlier versions misread. The hashes are what the readers of those versions gave: of
 * the files, and of all samples.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { sha256 } from '@lockstep/shared';
import { sha256ToCompare } from '../common/dataset.ts';
import { fromStored } from '../legacy/stored-data.ts';
import { loadDataset, type PlanRequest } from '../plan-data.ts';
import { npy, textRecipe, valuesOf, writeFiles } from '../testing.ts';

function png(alpha: number): Buffer {
  const image = new PNG({ width: 1, height: 1 });
  image.data.set([200, 100, 0, alpha]);
  return PNG.sync.write(image, { deflateLevel: 0 });
}
/** A JPEG file whose EXIF data says that it is to be turned by a quarter. */
const turned = Buffer.concat([
  Buffer.from(
    'ffd8ffe100224578696600004d4d002a00000008000101120003000000010006000000000000',
    'hex',
  ),
  readFileSync(new URL('../../../../test/fixtures/data/colour.jpg', import.meta.url)).subarray(2),
]);
const rows = (cellsOf: (row: number) => unknown[], count = 30): string =>
  Array.from({ length: count }, (_, row) => `${cellsOf(row).join()}\n`).join('');
const floats = (...values: number[]) => npy('<f4', [values.length], Float32Array.from(values));
const text = { recipe: textRecipe(64) };

interface Case {
  readonly version: string;
  readonly files: Parameters<typeof writeFiles>[1];
  readonly request?: Partial<PlanRequest>;
  /** The fields that the version could read, if not all. */
  readonly fields?: readonly string[];
  readonly hashes: string;
}

const cases: Readonly<Record<string, Case>> = {
  'transparent images': {
    version: '0.1.0',
    files: { '1.png': png(9) },
    hashes: 'e900c52c191a 45d700873fc5',
  },
  'rotated images': {
    version: '0.1.0',
    files: { '1.jpg': turned },
    hashes: 'c84af922855a 6ebcf6a0de5b',
  },
  'a class called train': {
    version: '0.1.0',
    files: { 'bus/1.png': png(255), 'train/2.png': png(255) },
    hashes: '5533e07eb3f8 45d700873fc5',
  },
  'arrays of two splits': {
    version: '0.1.0',
    files: { 'train_x.npy': floats(1, 2), 'test_x.npy': floats(3, 4) },
    hashes: '5605a581b622 c573e28e7564',
  },
  'a README beside JSON': {
    version: '0.4.2',
    files: {
      'README.md': 'A card. '.repeat(40),
      'a.json': JSON.stringify([{ text: 'A story. '.repeat(40) }]),
    },
    request: text,
    hashes: '3c937b326acf 2c6cdf13814d',
  },
  'line breaks in a long table of texts': {
    version: '0.6.0',
    files: { 'a.csv': `title,text\n${rows((row) => [`"${row}\nb"`, 'word '.repeat(2000)], 110)}` },
    request: text,
    hashes: 'dd358e2149f6 3d9077094bdf',
  },
  'years as names': {
    version: '0.6.1',
    files: { 'a.csv': `2019,2020,2021\n${rows((row) => [row, row / 2, row / 4])}` },
    hashes: '407a270b4457 7d25fb11e2c4',
  },
  'units below the names': {
    version: '0.6.1',
    files: { 'a.csv': `age,size\n,cm\n${rows((row) => [row, row / 2])}` },
    fields: ['age'],
    hashes: 'e1377c99c267 94123801d63f',
  },
  'a first row of words': {
    version: '0.6.2',
    files: { 'a.data': rows((row) => [row, row % 2 ? 'left' : 'right', row % 3 ? 'no' : 'yes']) },
    hashes: '4e82ee211ba9 3073bbd9e412',
  },
  'pixels before their label': {
    version: '0.6.2',
    files: { 'a.csv': rows((row) => [0, ...Array<number>(63).fill(16), row % 10]) },
    hashes: 'ef13a300f7e8 b58ee3df65a5',
  },
  'splits in the folders of configurations': {
    version: '0.6.2',
    files: { 'a/train.txt': 'one '.repeat(50), 'b/test.txt': 'two '.repeat(50) },
    request: text,
    hashes: '6aa789727da0 48a08782bb3a',
  },
  'a table of numbers in a text': {
    version: '0.7.0',
    files: { 'a.txt': rows((row) => [row / 2, row % 3], 300) },
    hashes: 'ad08feaae827 3f8fe1e9b4b1',
  },
  'a mask with dots in its name': {
    version: '0.7.0',
    files: { '1.rf.a.png': png(255), '1.rf.a_mask.png': png(255) },
    hashes: '2e4658f09bc8 3b1616f30d1b',
  },
};

describe('data of older runs', () => {
  for (const [name, { version, files, request, fields, hashes }] of Object.entries(cases))
    test(`a run of ${version} reads its data as before: ${name}`, async (t) => {
      const directory = await mkdtemp(join(tmpdir(), 'lockstep-former-'));
      t.after(() => rm(directory, { recursive: true, force: true }));
      await writeFiles(directory, files);
      const path = join(directory, 'a.csv' in files ? 'a.csv' : '');
      // 0.7.0 was the first to store its reading.
      const about =
        version === '0.7.0'
          ? { data: { reading: 5, decisions: [] } }
          : { lockstepVersion: version };
      const dataset = await loadDataset({
        path,
        split: 'train',
        ...request,
        stored: fromStored(about),
      });
      const values = (fields ?? dataset.fields.map((field) => field.name)).map((field) =>
        valuesOf(dataset, field),
      );
      assert.equal(
        [dataset.computeSha256(), sha256(values.join(' '))]
          .map((hash) => hash.slice(0, 12))
          .join(' '),
        hashes,
      );
      // So a worker that reads the data in today's way is refused.
      assert.notEqual(
        (await loadDataset({ path, split: 'train', ...request })).computeSha256(),
        dataset.computeSha256(),
      );
    });

  test('a run of 0.1.0 reads true as the pixel 1', async (t) => {
    const path = await mkdtemp(join(tmpdir(), 'lockstep-former-'));
    t.after(() => rm(path, { recursive: true, force: true }));
    await writeFiles(path, { 'image.npy': npy('|b1', [1, 2, 2], Uint8Array.of(0, 1, 1, 0)) });
    const openAs = (lockstepVersion: string) =>
      loadDataset({ path, split: 'train', stored: fromStored({ lockstepVersion }) });
    const first = await openAs('0.1.0');
    const later = await openAs('0.2.0');
    assert.deepEqual([first.fields[0]!.isBoolean, later.fields[0]!.isBoolean], [undefined, true]);
    // The run has stored the hash of the files. A worker that reads them in today's way is refused
    // all the same.
    assert.equal(first.computeSha256(), later.computeSha256());
    assert.notEqual(
      sha256ToCompare(first, first.computeSha256()),
      sha256ToCompare(later, later.computeSha256()),
    );
  });
});
