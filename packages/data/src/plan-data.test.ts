import assert from 'node:assert/strict';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { zipSync } from 'fflate';
import { fromStored } from './loading/stored-data.ts';
import { datasetSpecSchema } from './loading/spec.ts';
import { createFolders, numbered, storedBy } from './loading/testing.ts';
import { loadDataset } from './plan-data.ts';
import { png } from './media/video/testing.ts';
import { npy, samplesOf } from './testing.ts';

const folder = await createFolders();
const points = npy('<f4', [2, 2], Float32Array.of(1, 2, 3, 4));

describe('stored data spec', () => {
  test('lists many texts by a pattern that still matches after a move', async () => {
    const names = numbered(250, (at) => [`books/train-${at}.txt`, `books/test-${at}.txt`]);
    const path = await folder(Object.fromEntries(names.map((name) => [name, `This is ${name}\n`])));
    const stored = await storedBy({ path, split: 'train' });
    assert.ok(JSON.stringify(stored.spec!.files).length < 1500);
    const before = await loadDataset({ path, split: 'train' });
    await rename(path, `${path}-moved`);
    const after = await loadDataset({ path: `${path}-moved`, split: 'train', stored });
    assert.deepEqual([after.paths!.length, after.computeSha256()], [250, before.computeSha256()]);
  });

  test('searches for renamed files and logs that', async () => {
    const packed = await folder({ 'all.zip': zipSync({ 'download/x.npy': points }) });
    const stored = await storedBy({ path: packed, split: 'train', fields: 'point=x' });
    const sentences: string[] = [];
    const open = (path: string) =>
      loadDataset(
        { path, split: 'train', stored },
        { logLine: (each) => void sentences.push(each) },
      );
    const original = await open(packed);
    assert.deepEqual(sentences, []);
    const unpacked = await open(await folder({ 'x.npy': points }));
    assert.match(sentences.join(), /do not have the names that the run stored/);
    assert.deepEqual(
      [unpacked.fields[0]!.name, unpacked.computeSha256()],
      ['point', original.computeSha256()],
    );
  });

  test('a resume reads a label table with its stored dialect, unless replaced', async () => {
    const image = png(1, 1, () => [0, 0, 0]);
    const table = 'file,label\na.png,cat\nb.png,dog\nc.png,cat\n';
    const path = await folder({
      'a.png': image,
      'b.png': image,
      'c.png': image,
      'labels.csv': table,
    });
    const stored = await storedBy({ path, split: 'train' });
    const resume = async () => samplesOf(await loadDataset({ path, split: 'train', stored }));
    assert.ok(stored.spec?.files.kind === 'samples');
    // No guess would skip the first row.
    stored.spec.files.dialects['labels.csv']!.layout!.firstLine = 3;
    assert.deepEqual(await resume(), ['b.png: dog', 'c.png: cat']);
    await writeFile(join(path, 'labels.csv'), table.replaceAll(',', ';'));
    assert.deepEqual(await resume(), ['a.png: cat', 'b.png: dog', 'c.png: cat']);
  });

  test('cannot name files outside --data or run a module inside it', async () => {
    const path = await folder({ 'x.npy': points });
    const { spec } = await storedBy({ path, split: 'train' });
    assert.ok(spec?.files.kind === 'splits');
    const { files } = spec;
    const isValid = (change: object): boolean =>
      datasetSpecSchema.safeParse({
        ...spec,
        files: { ...files, train: { ...files.train, ...change } },
      }).success;
    const changes = [{}, { names: [join('..', 'x.npy')] }, { format: 'module', names: ['x.mjs'] }];
    assert.deepEqual(changes.map(isValid), [true, false, false]);
  });

  test('rejects an unknown format version in about.data', () => {
    assert.throws(() => fromStored({ format: 4, reading: 8, decisions: [] }), {
      code: 'config-invalid',
    });
  });
});
