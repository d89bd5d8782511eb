import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { loadDataset } from '../plan-data.ts';
import { datasetSpecSchema } from './spec.ts';
import { createFolders, filesFor, namesIn, storedBy, testedKinds } from './testing.ts';

const folderOf = await createFolders();

describe('mask files', () => {
  test('a resumed run finds masks by its stored names, or the original defaults', async () => {
    const path = await folderOf(filesFor(testedKinds[0]!, ['1', '1_mask', '1_normal', '2']));
    const stored = await storedBy({ path, split: 'train' });
    const readWith = async (field: string, value: unknown): Promise<string[]> => {
      const spec = datasetSpecSchema.parse(
        JSON.parse(JSON.stringify(stored.spec), (key, old: unknown) =>
          key === field ? value : old,
        ),
      );
      return namesIn(await loadDataset({ path, split: 'train', stored: { ...stored, spec } }));
    };
    assert.deepEqual(await readWith('words', 'mask|normal'), ['1.png', '2.png']);
    assert.deepEqual(await readWith('companionNames', undefined), [
      '1.png',
      '1_normal.png',
      '2.png',
    ]);
    await assert.rejects(readWith('words', '('), /not a regular expression/);
  });
});
