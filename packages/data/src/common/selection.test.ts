import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openIdx } from '../arrays/idx-dataset.ts';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { idx, valuesOf, writeFiles } from '../testing.ts';
import { withHeldOut, withValidation } from './selection.ts';

test('--hold-out puts each sample into exactly one split', async (t) => {
  const directory = scratchDirectory(t);
  // The only pixel of each image is its number.
  const all = Array.from({ length: 50 }, (_, id) => id);
  await writeFiles(directory, { 'train-images-idx3-ubyte': idx([50, 1, 1], Uint8Array.from(all)) });
  const dataset = await openIdx('train', directory);
  const groups = { keys: all.map((id) => `group ${id % 10}`) };
  for (const [how, whole, isByContent] of [
    ['at random', dataset, false],
    ['by content', dataset, true],
    ['in groups', { ...dataset, groups }, false],
  ] as const) {
    const [train, heldOut] = (['train', 'test'] as const).map((split) =>
      valuesOf(withHeldOut(whole, 0.2, split, isByContent)),
    );
    assert.deepEqual(
      [...train!, ...heldOut!].toSorted((a, b) => a - b),
      all,
      how,
    );
    if (!isByContent) assert.equal(heldOut!.length, 10, how);
  }
});

test('--validation takes from the training split: its latest samples, or whole groups', async (t) => {
  const directory = scratchDirectory(t);
  const all = Array.from({ length: 50 }, (_, id) => id);
  await writeFiles(directory, { 'train-images-idx3-ubyte': idx([50, 1, 1], Uint8Array.from(all)) });
  const dataset = await openIdx('train', directory);
  const partsOf = (whole: typeof dataset): number[][] => [
    ...[false, true].map((readsValidation) =>
      valuesOf(withValidation(withHeldOut(whole, 0.2, 'train'), 0.25, readsValidation)),
    ),
    valuesOf(withHeldOut(whole, 0.2, 'test')),
  ];
  assert.deepEqual(partsOf({ ...dataset, times: all }), [
    all.slice(0, 30),
    all.slice(30, 40),
    all.slice(40),
  ]);
  const grouped = partsOf({ ...dataset, groups: { keys: all.map((id) => `group ${id % 10}`) } });
  assert.deepEqual(
    grouped.map((ids) => new Set(ids.map((id) => id % 10)).size),
    [6, 2, 2],
  );
  assert.deepEqual(
    partsOf(dataset)
      .flat()
      .toSorted((a, b) => a - b),
    all,
  );
  assert.throws(() => withValidation(dataset, 0.01), /leaves one split empty.*--validation 0\./);
});
