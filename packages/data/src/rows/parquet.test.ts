/** Parquet files: the values that pyarrow wrote, one row group at a time. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { refused } from '../testing.ts';
import { openParquet } from './parquet.ts';
import { readParquetTable } from './parquet-table.ts';
import { recordsOf } from './records.ts';

const types = fileURLToPath(
  new URL('../../../../test/fixtures/tables/types.parquet', import.meta.url),
);
const directory = await mkdtemp(join(tmpdir(), 'lockstep-parquet-'));
after(() => rm(directory, { recursive: true }));

async function all<T>(values: AsyncIterable<T> | Iterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const value of values) found.push(value);
  return found;
}

describe('Parquet reader', () => {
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
