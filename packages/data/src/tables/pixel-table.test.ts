import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type DataInput, LockstepError } from '@lockstep/shared';
import { sampleSourceFor } from '../inputs/sample-source.ts';
import { knownTableOf, type StoredData } from '../loading/stored-data.ts';
import { createFolders, storedBy } from '../loading/testing.ts';
import { loadDataset } from '../plan-data.ts';
import { refused, valuesOf } from '../testing.ts';

const folderOf = await createFolders();
/** An image of 11 x 11, in which each pixel has the level of its position. */
const image = Array.from({ length: 121 }, (_, index) => index);
const alphabetical = image.map(String).toSorted().map(Number);

function writeTable({
  order = image,
  name = (at: number) => `pixel${at}`,
  label = 'label',
  labels = ['7', '2'],
}): string {
  return [[...order.map(name), label], ...labels.map((each) => [...order, each])]
    .map((row) => `${row.join()}\n`)
    .join('');
}
const open = async (train: string) =>
  loadDataset({ path: await folderOf({ 'train.csv': train }), split: 'train' });

const forms = {
  'sorted by name': writeTable({ order: alphabetical }),
  'rows and columns, reversed': writeTable({
    order: image.toReversed(),
    name: (at) => `${Math.floor(at / 11)}x${at % 11}`,
  }),
  'the column before the row': writeTable({
    name: (at) => `pixel_x${at % 11}_y${Math.floor(at / 11)}`,
  }),
  'a last column y': writeTable({ label: 'y' }),
  'an index, sorted names and y': writeTable({ order: alphabetical, label: 'y' }).replace(
    /^(?=.)/gm,
    (_, at: number) => `${at || 'id'},`,
  ),
  'numpy.savetxt': [7, 2]
    .map(
      (label) =>
        `${[label, ...image].map((value) => value.toExponential(18).replace('+', '+0')).join(' ')}\n`,
    )
    .join(''),
};

describe('pixel tables', () => {
  for (const [form, table] of Object.entries(forms))
    test(`reads a table of pixels: ${form}`, async () => {
      const dataset = await open(table);
      assert.deepEqual(valuesOf(dataset, 'image'), [...image, ...image]);
      assert.deepEqual(valuesOf(dataset, 'label'), [7, 2]);
    });

  for (const [labels, names, numbers] of [
    ['coat bag coat', 'bag coat', [1, 0, 1]],
    ['1000 300.0 300', '300 1000', [1, 0, 0]],
    ['1 -1', '-1 1', [1, 0]],
    ['na ka 7', '7 ka na', [2, 1, 0]],
  ] as const)
    test(`maps the labels ${labels} to the same classes in both splits`, async () => {
      const path = await folderOf({
        'train.csv': writeTable({ labels: labels.split(' ') }),
        'test.csv': writeTable({ labels: labels.split(' ', 1), order: alphabetical }),
      });
      const train = await loadDataset({ path, split: 'train' });
      assert.deepEqual(
        [train.fields[1]!.names, valuesOf(train, 'label')],
        [names.split(' '), numbers],
      );
      const held = await loadDataset({ path, split: 'test' });
      assert.deepEqual([valuesOf(held, 'label'), valuesOf(held, 'image')], [[numbers[0]], image]);
    });

  test('a label that is missing, a fraction, or new in the test split is refused', async () => {
    for (const labels of [
      ['bag', '?'],
      ['1', '0.5'],
    ])
      await assert.rejects(
        open(writeTable({ labels })),
        refused(/line 3, column 122 holds .*, which is not a whole number or name/),
      );
    const path = await folderOf({
      'train.csv': writeTable({ labels: ['a', 'b'] }),
      'test.csv': writeTable({ labels: ['c'] }),
    });
    await assert.rejects(
      loadDataset({ path, split: 'test' }),
      refused(/holds 'c', which is not a class of the training split/),
    );
  });

  test('keeps numbered features beside y, and pixels with --target, as columns', async () => {
    assert.equal(
      (await open(writeTable({ name: (at) => `feature${at}`, label: 'y' }))).fields.some(
        ({ name }) => name === 'y',
      ),
      true,
    );
    const path = await folderOf({
      'train.csv': writeTable({ label: 'y' }).replace('\n0,', '\n9,'),
    });
    const { spec } = await storedBy({
      path,
      split: 'train',
      table: { target: 'y', hasTarget: true },
    });
    assert.equal(spec!.reader.kind, 'table');
  });

  test('a resumed run keeps its original order for both splits and new rows', async () => {
    const table = writeTable({ order: alphabetical });
    const path = await folderOf({ 'train.csv': table, 'test.csv': table });
    const byName = await storedBy({ path, split: 'train' });
    const byPosition = JSON.parse(JSON.stringify(byName), (key, value: unknown) =>
      key === 'pixelColumns' ? undefined : value,
    ) as StoredData;
    const inputs = [
      { name: 'real', field: 'image', spec: { shape: [11, 11, 1], range: [0, 255] } },
    ] as unknown as DataInput[];
    const hashes: unknown[] = [];
    for (const [stored, expected] of [
      [byName, image],
      [byPosition, alphabetical],
    ] as const) {
      for (const split of ['train', 'test'] as const)
        assert.deepEqual(valuesOf(await loadDataset({ path, split, stored }), 'image'), [
          ...expected,
          ...expected,
        ]);
      hashes.push((await loadDataset({ path, split: 'train', stored })).computeSha256(() => {}));
      const source = sampleSourceFor(inputs, { known: knownTableOf(stored) });
      for await (const { sample } of (await source.open(join(path, 'test.csv'))).samples) {
        assert.ok(!(sample instanceof LockstepError));
        assert.deepEqual(Array.from(sample.values[0]!, Math.round), expected);
      }
    }
    assert.notEqual(hashes[0], hashes[1]);
  });
});
