/** Parquet files: the values that pyarrow wrote, one row group at a time. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { refused } from '../testing.ts';
import { openParquet } from './parquet.ts';
import { readParquetTable } from './parquet-table.ts';
import { recordsOf } from './records.ts';
import { readAs, type Table } from './table.ts';

const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/tables/${name}.parquet`, import.meta.url));
const types = fixture('types');
const directory = await mkdtemp(join(tmpdir(), 'lockstep-parquet-'));
after(() => rm(directory, { recursive: true }));

async function all<T>(values: AsyncIterable<T> | Iterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const value of values) found.push(value);
  return found;
}

const linesOf = async (table: Table): Promise<string[]> =>
  (await all(table.portions())).flatMap((rows) => Array.from(rows, ({ cells }) => cells.join()));

/** Writes a file with a column of labels, which with `names` is a `ClassLabel`. */
async function labelled(name: string, data: number[], names?: string[]): Promise<string> {
  const features = { label: names && { _type: 'ClassLabel', names } };
  const buffer = parquetWriteBuffer({
    columnData: [{ name: 'label', data, type: 'INT32' }],
    kvMetadata: [{ key: 'huggingface', value: JSON.stringify({ info: { features } }) }],
  });
  await writeFile(join(directory, name), new Uint8Array(buffer));
  return join(directory, name);
}

describe('Parquet reader', () => {
  test('cells have the clock of their zone, one unit, and all digits', async () => {
    const rows = [
      '2024-03-10T01:00:00-05:00,2024-03-10T11:30:00+05:30,1500,00:00:00,18446744073709551615,-12345678901234567890.1,1.5',
      '2024-03-10T03:00:00-04:00,2024-03-10T12:30:00+05:30,-60000,13:05:09,18446744073709551614,0.05,2.5',
      '2024-03-10T11:00:00-04:00,2024-03-10T20:30:00+05:30,17280000000,23:59:00,7,100,3.5',
      ',,,,,,4.5',
    ];
    const shards = await readParquetTable([fixture('times-ms'), fixture('times-ns')]);
    assert.deepEqual(await linesOf(shards), [...rows, ...rows]);
  });

  test('times are written as a model has learned them', async () => {
    const table = await readParquetTable([fixture('times-ns')]);
    const learned = [{ isUtc: true }, {}, { timeUnit: 's' }, { type: 'number' }] as const;
    assert.match(
      (await linesOf(readAs(table, learned)))[1]!,
      /^2024-03-10T07:00:00,2024-03-10T12:30:00\+05:30,-60,47109000000000,/,
    );
  });

  test('each shard names its own classes, and other labels are refused', async () => {
    const first = await labelled('first.parquet', [0, 1], ['cat', 'dog']);
    const second = await labelled('second.parquet', [0, 2, -1], ['dog', 'cat', 'eel']);
    assert.deepEqual(await linesOf(await readParquetTable([first, second])), [
      'cat',
      'dog',
      'dog',
      'eel',
      '',
    ]);
    await assert.rejects(
      readParquetTable([first, await labelled('plain.parquet', [0])]),
      refused(/plain\.parquet has plain values in the column 'label', but .* has a ClassLabel/),
    );
    for (const label of [2, -2])
      await assert.rejects(
        linesOf(await readParquetTable([await labelled('beyond.parquet', [label], ['a', 'b'])])),
        refused(new RegExp(`has the label ${label}, but .* only the classes 0 to 1`)),
      );
  });

  test('a page with a wrong checksum is refused', async () => {
    const bytes = await readFile(fixture('times-ms'));
    bytes[bytes.indexOf(new Uint8Array(Float64Array.of(2.5).buffer))] = 1;
    await writeFile(join(directory, 'flipped.parquet'), bytes);
    await assert.rejects(
      linesOf(await readParquetTable([join(directory, 'flipped.parquet')])),
      refused(/a page of the column 'fare' has a wrong checksum/),
    );
  });

  test('a mutated schema of Arrow is refused, or gives one result', async () => {
    const bytes = await readFile(fixture('times-ms'));
    const { 0: base64, index } = /\/{5}[\w+/=]{99,}/.exec(bytes.toString('latin1'))!;
    const path = join(directory, 'schema.parquet');
    const read = async (schema: Buffer): Promise<unknown> => {
      bytes
        .fill('=', index, index + base64.length)
        .write(schema.toString('base64'), index, base64.length);
      await writeFile(path, bytes);
      return linesOf(await readParquetTable([path]));
    };
    await checkMutations([Buffer.from(base64, 'base64')], read, { runs: 50 });
  });

  test('each type and each compression of pyarrow is read', async () => {
    const file = await openParquet(types);
    assert.equal(file.rowCount, 3);
    assert.deepEqual(
      file.columns.map(({ kind }) => kind),
      ['number', 'number', 'number', 'boolean', 'date', 'text', 'image', 'list', 'number'],
    );
    assert.deepEqual(file.columns.at(-1)!.classes, ['cat', 'dog']);
    const rows = await all(file.rows());
    assert.deepEqual(rows[0], {
      count: 1,
      share: 0.5,
      price: 1.1,
      sold: true,
      day: new Date('2021-04-01'),
      shop: 'süd',
      image: { bytes: Uint8Array.of(0x89, 0xff), path: '0.png' },
      messages: [{ role: 'user', content: 'Hi' }],
      label: 1,
    });
    assert.deepEqual((await all(file.rows(['messages', 'count']))).slice(1), [
      { messages: [], count: null },
      { messages: null, count: 2 ** 40 },
    ]);
    assert.equal((await all(recordsOf(types, {})))[2]!.location, `${types}: row 3`);
  });

  test('a mutated file is refused, or gives one result', async () => {
    const path = join(directory, 'mutated.parquet');
    const read = async (bytes: Buffer): Promise<unknown> => {
      await writeFile(path, bytes);
      const portions = await all((await readParquetTable([path])).portions());
      const rows = await all((await openParquet(path)).rows());
      // Dates that are invalid are not equal to each other.
      return JSON.stringify([portions.flatMap((portion) => [...portion]), rows]);
    };
    await checkMutations([await readFile(types)], read, { runs: 200 });
  });

  test('a file that is truncated, empty or damaged is refused', async () => {
    const bytes = await readFile(types);
    const path = join(directory, 'bad.parquet');
    for (const content of [
      bytes.subarray(0, -20),
      '',
      'version https://git-lfs.github.com/spec/v1',
      Buffer.from(bytes).fill(255, 4, 200),
    ]) {
      await writeFile(path, content);
      await assert.rejects(
        all(recordsOf(path, {})),
        refused(/bad\.parquet: this file cannot be read as Parquet .* Fetch it again/),
      );
    }
  });
});
