/** Whether data has a test split, told without opening all of it. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { loadDataset, planData } from '../plan-data.ts';
import { npy, writeFiles } from '../testing.ts';
import { hasTestSplit } from './open-dataset.ts';

const png = PNG.sync.write(new PNG({ width: 4, height: 4 }));
const array = npy('<f4', [3, 2], Float32Array.of(0.1, 0.2, 0.3, 0.4, 0.5, 0.6));
const table = 'length,kind\n1.5,oak\n2.5,elm\n3.5,oak\n';
const text = 'It was a dark night, and the rain fell. '.repeat(100);

const cases = [
  ['images in splits', true, 'data', { 'data/train/a.png': png, 'data/test/a.png': png }],
  ['images alone', false, 'data', { 'data/cats/a.png': png, 'data/dogs/a.png': png }],
  ['tables in splits', true, 'data', { 'data/train.csv': table, 'data/test.csv': table }],
  ['a table beside its test table', true, 'train.csv', { 'train.csv': table, 'test.csv': table }],
  [
    'a test table without the answers',
    false,
    'data',
    { 'data/train.csv': table, 'data/test.csv': 'length\n1.5\n' },
  ],
  ['a table alone', false, 'trees.csv', { 'trees.csv': table }],
  [
    'an .npz file with splits',
    true,
    'all.npz',
    { 'all.npz': zipSync({ 'x_train.npy': array, 'x_test.npy': array }) },
  ],
  ['an .npz file without', false, 'all.npz', { 'all.npz': zipSync({ 'x.npy': array }) }],
  ['a text', true, 'book.txt', { 'book.txt': text }],
  ['a folder of texts', true, 'data', { 'data/one.txt': text, 'data/two.txt': text }],
] as const;

describe('hasTestSplit', () => {
  for (const [name, expected, given, files] of cases)
    test(`${name}: predicts ${expected ? 'a' : 'no'} test split, in agreement with loading`, async (t) => {
      const place = await mkdtemp(join(tmpdir(), 'lockstep-split-'));
      t.after(() => rm(place, { recursive: true }));
      await writeFiles(place, files);
      const isTable = name.includes('table');
      const request = {
        path: join(place, given),
        split: 'test',
        ...(isTable && { table: { hasTarget: true, target: 'kind' } }),
      } as const;
      const opened = await loadDataset(request).catch(() => undefined);
      opened?.close();
      assert.deepEqual(
        [await hasTestSplit(await planData(request)), opened !== undefined],
        [expected, expected],
      );
      assert.equal(await hasTestSplit(await planData({ ...request, holdOut: 0.1 })), true);
    });

  test('does not execute a data module', async (t) => {
    const place = await mkdtemp(join(tmpdir(), 'lockstep-split-'));
    t.after(() => rm(place, { recursive: true }));
    await writeFiles(place, { 'data.mjs': 'globalThis.wasAskedForSplit = true;' });
    assert.equal(
      await hasTestSplit(await planData({ path: join(place, 'data.mjs'), split: 'test' })),
      false,
    );
    assert.equal('wasAskedForSplit' in globalThis, false);
  });
});
