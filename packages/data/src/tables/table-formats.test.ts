/**
 * Workbooks and Parquet files as data sets: of columns, and of texts.
 * `test/fixtures/tables/make.py` wrote the fixtures.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parquetWriteBuffer } from 'hyparquet-writer';
import type { Dataset } from '../common/dataset.ts';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset } from '../plan-data.ts';
import { readText, refused, valuesOf, writeFiles } from '../testing.ts';

const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/tables/${name}`, import.meta.url));
const directory = await mkdtemp(join(tmpdir(), 'lockstep-formats-'));
after(() => rm(directory, { recursive: true }));

const parquet = (columns: Readonly<Record<string, unknown[]>>): Uint8Array =>
  new Uint8Array(
    parquetWriteBuffer({
      columnData: Object.entries(columns).map(([name, data]) => ({ name, data })),
      rowGroupSize: 2,
    }),
  );
const read = (dataset: Dataset): unknown =>
  Object.fromEntries(
    dataset.fields.map(({ name, names }) => [
      name,
      valuesOf(dataset, name).map((value) => names?.[value] ?? value),
    ]),
  );

describe('table file formats', () => {
  test("reads a workbook's largest or named sheet, skipping title rows", async () => {
    const path = fixture('cars.xlsx');
    const cars = await loadDataset({ path, split: 'train', table: { columns: 'day=ignore' } });
    assert.deepEqual(read(cars), {
      mpg: [18.5, NaN, Math.fround(1.234)],
      new: ['true', 'false', 'true'],
      origin: ['usa', 'japan', 'usa'],
    });
    assert.deepEqual(cars.fields[0]!.missing, { line: 6, count: 1 });
    const [layout, sheet] = cars.decisions!.map(({ summary }) => summary);
    assert.equal(layout, 'The table has 5 columns, their names in row 3, and data from row 4 on.');
    assert.equal(sheet, "The sheet 'Cars' is read, and not 'Notes', 'Shops'.");
    assert.deepEqual(read(await loadDataset({ path, split: 'train', table: { sheet: 'shops' } })), {
      size: [1],
      town: ['Ulm'],
    });
    await assert.rejects(
      loadDataset({ path, split: 'train', table: { sheet: 'Vans' } }),
      refused(/no sheet 'Vans'\. Its sheets are Notes, Cars, Shops/),
    );
    await assert.rejects(
      loadDataset({ path: fixture('stray.xlsx'), split: 'train' }),
      refused(/the value in XFD1048576, its sheets span/),
    );
    await writeFiles(directory, { 'locked.xlsx': Uint8Array.of(0xd0, 0xcf, 0x11, 0xe0) });
    await assert.rejects(
      loadDataset({ path: join(directory, 'locked.xlsx'), split: 'train' }),
      refused(/If it has a password/),
    );
  });

  test('joins Parquet shards into one table per split', async () => {
    const path = join(directory, 'shards');
    await writeFiles(path, {
      'train-00000-of-00002-1f3a.parquet': parquet({ size: [1.234, 2, 3], kind: ['a', 'b', 'a'] }),
      'train-00001-of-00002-c07b.parquet': parquet({ kind: [null, 'c'], size: [4, 5] }),
      'test-00000-of-00001-9e2d.parquet': parquet({ size: [6], kind: ['c'] }),
    });
    const training = await loadDataset({ path, split: 'train', table: { hasTarget: true } });
    assert.deepEqual(read(training), {
      size: [Math.fround(1.234), 2, 3, 5],
      kind: ['a', 'b', 'a', 'c'],
    });
    assert.match(
      training.notes!.join(),
      /the target is missing in 1 row, first in row 1 of train-00001-of-00002-c07b\.parquet/,
    );
    assert.deepEqual(
      valuesOf(await loadDataset({ path, split: 'test', table: { hasTarget: true } }), 'kind'),
      [2],
    );
    await writeFiles(path, { 'train-00002-of-00002-77aa.parquet': parquet({ other: [1] }) });
    await assert.rejects(
      loadDataset({ path, split: 'train' }),
      refused(/77aa\.parquet has different columns from/),
    );
  });

  test('reads Parquet texts and chats as text, unless the table is mainly numeric', async () => {
    const path = join(directory, 'texts');
    const long = ['One', 'Two'].map((word) => `${word} ${'and so on '.repeat(9)}`);
    await writeFiles(path, {
      'set/README.md': 'About these texts',
      'set/data/train-00000-of-00001.parquet': parquet({
        id: [1, 2, 3],
        text: ['Once upon', null, 'a time'],
      }),
      'set/data/test-00000-of-00001.parquet': parquet({ id: [4], text: ['The end'] }),
      'chat.parquet': parquet({
        messages: [[{ role: 'user', content: 'Hello there, how are you?' }]],
      }),
      'reviews.parquet': parquet({ id: [1, 2], stars: [5, 1], review: long }),
      'houses.parquet': parquet({ rooms: [1, 2], area: [30, 50], about: long, price: [9, 12] }),
    });
    const kinds = await Promise.all(
      ['set', 'chat.parquet', 'reviews.parquet', 'houses.parquet'].map((name) =>
        describeData(join(path, name)),
      ),
    );
    assert.deepEqual(
      kinds.map(({ kind }) => kind),
      ['text', 'text', 'text', 'numbers'],
    );
    assert.match(await readText(join(path, 'set')), /^Once upon\W+a time.*The end/s);
    assert.match(await readText(join(path, 'chat.parquet')), /^user: Hello there/);
  });
});
