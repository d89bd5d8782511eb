/**
 * Files that NumPy wrote (numpy 2.4.6, with `numpy.save`, `savez` and `lib.format.write_array`),
 * and files that are damaged.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { LockstepError } from '@lockstep/shared';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { residentFile } from '../common/data-file.ts';
import type { Dataset } from '../common/dataset.ts';
import { createFolders } from '../loading/testing.ts';
import { loadDataset } from '../plan-data.ts';
import { npy, refused, valuesOf } from '../testing.ts';
import { readNpyHeader } from './npy.ts';

const fixtures = fileURLToPath(new URL('../../../../test/fixtures/data', import.meta.url));
const folderOf = await createFolders();
const open = (name: string): Promise<Dataset> =>
  loadDataset({ path: join(fixtures, name), split: 'train' });

const good: readonly [file: string, dtype: string, shape: number[], values: number[]][] = [
  ['f8-version1.npy', 'float32', [2], [0.1, -2.5, 1e30, 3].map(Math.fround)],
  ['f2.npy', 'float32', [], [0, 1, 2]],
  ['version2.npy', 'float32', [2], [0, 1, 2, 3, 4, 5]],
  ['version3.npy', 'uint8', [2], [0, 1, 2, 3, 4, 5]],
  ['i8.npy', 'int32', [], [3, -4, 2 ** 31 - 1]],
  ['u2-big-endian.npy', 'int32', [], [1, 65535, 258]],
  ['i4-big-endian.npy', 'int32', [2], [1, -2, 3, 2 ** 30]],
  ['bool.npy', 'uint8', [], [1, 0, 1]],
  ['fortran.npy', 'uint8', [3], [0, 1, 2, 3, 4, 5]],
];

const bad: readonly [file: string, says: RegExp][] = [
  ['structured.npy', /its header has no numeric dtype \(structured arrays/],
  ['scalar.npy', /the array is a scalar, and needs a first axis/],
];

describe('NumPy files', () => {
  for (const [file, dtype, shape, values] of good) {
    test(`reads ${file} as ${dtype} of shape [${shape.join(', ')}]`, async () => {
      const dataset = await open(file);
      const [field] = dataset.fields;
      assert.deepEqual(
        [field!.name, field!.shape, field!.dtype],
        [file.replace('.npy', ''), shape, dtype],
      );
      assert.deepEqual(valuesOf(dataset), values);
    });
  }
  for (const [file, says] of bad) {
    test(`${file} is refused`, async () => {
      await assert.rejects(open(file), refused(says));
    });
  }

  test('reads Python 2 headers with an L suffix on integers', () => {
    const text = "{'descr': '<i4', 'fortran_order': False, 'shape': (2L, 1L), }\n";
    const start = Buffer.from([0x93, ...Buffer.from('NUMPY'), 1, 0, text.length, 0]);
    const { shape } = readNpyHeader(
      residentFile('a.npy', Buffer.concat([start, Buffer.from(text), Buffer.alloc(8)])),
    );
    assert.deepEqual(shape, [2, 1]);
  });

  test('rejects an int64 beyond int32 on reading, naming the sample', async () => {
    const dataset = await open('i8-too-large.npy');
    assert.throws(
      () => valuesOf(dataset),
      (error) =>
        error instanceof LockstepError &&
        /i8-too-large\.npy, field 'i8-too-large': sample 1 holds 2147483648, which is not an int32/.test(
          error.message,
        ),
    );
  });

  test('maps npz arrays to fields, and name suffixes to splits', async () => {
    const pixels = Array.from({ length: 24 }, (_, index) => index);
    const compressed = await open('compressed.npz');
    assert.deepEqual(valuesOf(compressed, 'image'), pixels);
    assert.deepEqual(valuesOf(compressed, 'label'), [0, 1, 2, 1]);
    const train = await open('splits.npz');
    assert.deepEqual(
      train.fields.map(({ name, shape, dtype }) => [name, shape, dtype]),
      [
        ['x', [3, 2], 'uint8'],
        ['y', [], 'int32'],
      ],
    );
    assert.deepEqual(valuesOf(train, 'x'), pixels);
    const heldOut = await loadDataset({ path: join(fixtures, 'splits.npz'), split: 'test' });
    assert.deepEqual([heldOut.count, valuesOf(heldOut, 'y')], [2, [0, 1]]);
    await assert.rejects(
      loadDataset({ path: join(fixtures, 'compressed.npz'), split: 'test' }),
      /has no test split: its arrays are image, label\. Name arrays such as image_test/,
    );
  });

  test('a mutated file is refused, or gives one result', () => {
    const valid = good.map(([name]) => readFileSync(join(fixtures, name)));
    return checkMutations(
      valid,
      (bytes) => {
        const file = residentFile('any.npy', bytes);
        const { shape, offset, dtype } = readNpyHeader(file, true);
        assert.ok(offset < file.size && shape.every((size) => size > 0));
        return [shape, offset, dtype];
      },
      { runs: 2000 },
    );
  });

  test('reads float16 exactly, in both byte orders, and names the types that it reads', async () => {
    const bits = Buffer.from(Uint16Array.of(0x3d00, 0xfbff, 1).buffer);
    const folder = await folderOf({
      'little.npy': npy('<f2', [3], bits),
      'big.npy': npy('>f2', [3], Buffer.from(bits).swap16()),
    });
    const dataset = await loadDataset({ path: folder, split: 'train' });
    for (const name of ['little', 'big'])
      assert.deepEqual(valuesOf(dataset, name), [1.25, -65_504, 2 ** -24]);
    assert.throws(
      () => readNpyHeader(residentFile('x.npy', npy('<c8', [1], new Float32Array(2)))),
      refused(/its dtype is '<c8'; b1, u1, .* can be read\. Save x\.astype\('float32'\)/),
    );
  });
});
