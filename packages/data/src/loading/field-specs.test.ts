/**
 * What a recipe that is a function of the data is told of numbers: the moments that standardize
 * them.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  dataInputs,
  learnedClass,
  type NumberSpec,
  type Recipe,
  standardized,
} from '@lockstep/shared';
import { checkFields, checkValues, createSampleReader } from '../common/samples.ts';
import { loadDataset } from '../plan-data.ts';
import { dateOf, featuresOfDate } from '../rows/table-dates.ts';
import { npy, refused } from '../testing.ts';
import { givenData } from './field-specs.ts';

describe('field statistics', () => {
  test('what never varied in training has no influence', async (context) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-given-'));
    context.after(() => rm(folder, { recursive: true }));
    const path = join(folder, 'a.csv');
    const lines = Array.from({ length: 20 }, (_, row) => {
      const month = `${2020 + (row >> 2)}-0${1 + (row % 4)}-01`;
      const isLate = row >= 18;
      return [
        month,
        `${row}:15`,
        isLate ? 7 : 3,
        isLate ? 'on' : 'off',
        isLate ? 'c' : 'ab'[row % 2],
        row + 0.5,
      ].join();
    });
    await writeFile(path, ['date,time,rate,offer,shop,sales', ...lines].join('\n'));
    const dataset = await loadDataset({
      path,
      split: 'train',
      holdOut: 0.2,
      table: { hasTarget: true },
    });
    const data = givenData(dataset).data as Record<string, NumberSpec>;
    const dateIn = (name: string, cell: string): number[] => [
      ...standardized(data[name]!, Float32Array.from(featuresOfDate(dateOf(cell, 'dmy')!))),
    ];
    assert.equal(dateIn('date', '2021-02-28')[2], 0);
    assert.deepEqual(dateIn('date', '2021-02-01 23:59'), dateIn('date', '2021-02-01'));
    assert.deepEqual(dateIn('time', '2024-11-30 13:15'), dateIn('time', '13:15'));
    assert.deepEqual([...standardized(data['rate']!, Float32Array.of(7))], [0]);
    const classesIn = (name: string): number[] =>
      [-1, ...data[name]!.names!.keys()].map((each) =>
        learnedClass({ ...data[name]!, missing: -1 }, each),
      );
    assert.deepEqual(
      [classesIn('offer'), classesIn('shop')],
      [
        [0, 0, 0],
        [-1, 0, 1, -1],
      ],
    );
  });

  test('computes mean and deviation over non-missing training values', async (context) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-given-'));
    context.after(() => rm(folder, { recursive: true }));
    const path = join(folder, 'a.csv');
    await writeFile(path, 'a,kind,same\n1,x,3\n?,y,3\n3,x,3\n5,,3\n');
    const dataset = await loadDataset({ path, split: 'train' });
    const { data } = givenData(dataset);
    assert.deepEqual(data['a'], {
      shape: [],
      dtype: 'float32',
      mean: 3,
      deviation: Math.sqrt(8 / 3),
    });
    assert.deepEqual(data['same'], {
      shape: [],
      dtype: 'float32',
      mean: 3,
      deviation: 1,
      unvaried: { elements: [0] },
    });
    assert.deepEqual(data['kind'], { shape: [], dtype: 'int32', classes: 2, names: ['x', 'y'] });
    const recipe = (spec: object): Recipe =>
      ({ name: 'r', data: { a: { ...data['a'], ...spec } } }) as unknown as Recipe;
    assert.throws(
      () => checkFields(recipe({}), dataset),
      refused(
        /reads data\.a, which is missing in line 3 of .*a\.csv\. Fill in the value.*data\.a\.missing/,
      ),
    );
    const filled = recipe({ missing: 'mean', standardize: true });
    checkFields(filled, dataset);
    assert.deepEqual(checkValues('r', dataInputs(filled), dataset, assert.fail), []);
    const bytes = createSampleReader(dataInputs(filled), dataset).read(
      [Uint32Array.of(0, 1, 3)],
      new Uint8Array(12),
    );
    const values = new Float32Array(bytes.buffer);
    assert.deepEqual([...values], [1, 3, 5]);
    const half = Math.fround(-2 / Math.sqrt(8 / 3));
    assert.deepEqual(
      [...standardized({ mean: 3, deviation: Math.sqrt(8 / 3) }, values)],
      [half, 0, -half],
    );
    const words = {
      name: 'r',
      data: { kind: { shape: [], dtype: 'float32' } },
    } as unknown as Recipe;
    assert.throws(
      () => checkFields(words, dataset),
      refused(
        /has strings there, which are 2 classes: x, y\. Make it \{ shape: \[\], dtype: 'int32'/,
      ),
    );

    await writeFile(join(folder, 'x.npy'), npy('<f4', [2, 2], Float32Array.of(1, 10, 3, 30)));
    const rows = givenData(await loadDataset({ path: join(folder, 'x.npy'), split: 'train' })).data[
      'x'
    ];
    assert.deepEqual(rows, { shape: [2], dtype: 'float32', mean: [2, 20], deviation: [1, 10] });
    assert.deepEqual(
      [...standardized({ mean: [2, 20], deviation: [1, 10] }, Float32Array.of(1, 10, 3, 30))],
      [-1, -1, 1, 1],
    );

    const wide = Array.from({ length: 2000 }, (_, column) => `a${column}`);
    await writeFile(path, `${wide.join()}\n${wide.map(() => '1.5').join()}\n`);
    const many = await loadDataset({ path, split: 'train' });
    assert.throws(() => givenData(many), refused(/a\.csv has 2000 fields, which are more than/));
  });

  test('gives the names of all classes, up to a limit that it states', () => {
    const withClasses = (length: number) => {
      const names = Array.from({ length }, (_, index) => `${index}`.padStart(200, 'n'));
      const fields = [{ name: 'label', shape: [], dtype: 'int32', names } as const];
      return givenData({ source: 'photos', count: 1, isResident: true, fields, read() {} });
    };
    assert.equal(withClasses(40_000).data.label.names?.length, 40_000);
    assert.throws(() => withClasses(42_000), refused(/names of the classes .* limit is 8388608/));
  });
});
