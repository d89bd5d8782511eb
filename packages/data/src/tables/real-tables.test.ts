/** What spreadsheets and databases put into tables: groups, totals, units, codes and keys. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { DataRequest } from '../common/data-request.ts';
import { knownTableOf, type StoredData } from '../loading/stored-data.ts';
import { loadDataset } from '../plan-data.ts';
import { loadAsRun, npy, refused, said, valuesOf, warnings, writeFiles } from '../testing.ts';
import { exportedSchemaOf } from './exported-schema.ts';
import { dayPatternOf } from './infer-day-pattern.ts';

const schemaOf = ({ stored }: { stored: StoredData }) => knownTableOf(stored).schema;

const root = await mkdtemp(join(tmpdir(), 'lockstep-real-tables-'));
after(() => rm(root, { recursive: true }));

const rowsOf = (count: number, line: (row: number) => string): string[] =>
  Array.from({ length: count }, (_, row) => line(row));
let files = 0;
async function open(lines: readonly string[], more: Partial<DataRequest> = {}) {
  const path = join(root, `${(files += 1)}.csv`);
  await writeFile(path, `${lines.join('\n')}\n`);
  return loadAsRun({ path, split: 'train', table: { hasTarget: true }, ...more });
}

/** 40 people with 5 rows each. `who` tells them apart, whatever is read of the first column. */
const visits = (
  name: string,
  key = (person: number): string => String(1000 + person),
): string[] => [
  `${name},who,visit,y`,
  ...rowsOf(200, (row) => `${key(row % 40)},${(row % 40) + 0.5},${row + 0.5},${(row * 7) % 11}.5`),
];
async function peopleInBoth(lines: readonly string[], more: Partial<DataRequest> = {}) {
  const train = valuesOf(await open(lines, { holdOut: 0.25, ...more }), 'who');
  const held = valuesOf(await open(lines, { holdOut: 0.25, ...more, split: 'test' }), 'who');
  assert.equal(train.length + held.length, lines.length - 1);
  return new Set(held.filter((person) => train.includes(person))).size;
}

const sales = ['shop,age,amount', ...rowsOf(10, (row) => `s${row % 3},${20 + row},${row}.25`)];

describe('real-world tables', () => {
  test('holds out all rows of one person together', async () => {
    for (const name of ['patient_id', 'Subject', 'userId', 'ID', 'Customer Name', 'subject#'])
      assert.equal(await peopleInBoth(visits(name)), 0, name);
    assert.equal(await peopleInBoth(visits('speaker', (person) => `p${person}`)), 0);
    assert.equal(await peopleInBoth(visits('patient_id'), { isPrivate: true }), 0);
    assert.equal(await peopleInBoth(visits('patient_id'), { table: { isGenerated: true } }), 0);
    assert.equal(await peopleInBoth(visits('ward'), { groupBy: 'Ward' }), 0);
    assert.match(said(await open(visits('user'), { holdOut: 0.25 })), /same 'user' .* 40 groups/);
  });

  test('holds out ungrouped rows individually', async () => {
    assert.ok((await peopleInBoth(visits('shop_id'))) > 20);
    assert.ok((await peopleInBoth(visits('user_age'))) > 20);
    assert.ok((await peopleInBoth(visits('subject', (person) => `topic ${person % 4}`))) > 20);
    assert.ok((await peopleInBoth(visits('patient_id', () => ''))) > 20);
    assert.ok((await peopleInBoth(visits('patient_id'), { groupBy: 'none' })) > 20);
  });

  test("in a private run, adding a row changes no other row's split", async () => {
    const [header, ...rows] = visits('patient_id', (person) => (person === 3 ? '' : `p${person}`));
    const trained = async (own: readonly string[]): Promise<number[]> =>
      valuesOf(await open([header!, ...own], { holdOut: 0.3, isPrivate: true }), 'visit');
    const all = await trained(rows);
    for (const left of [0, 3, 17, 199])
      assert.deepEqual(
        await trained(rows.toSpliced(left, 1)),
        all.filter((visit) => visit !== left + 0.5),
      );
  });

  test('--group-by accepts an array field, and is rejected where it has no effect', async () => {
    const subjects = npy(
      '<i4',
      [40],
      Int32Array.from({ length: 40 }, (_, row) => row % 8),
    );
    await writeFiles(root, {
      'arrays/subject.npy': subjects,
      'arrays/x.npy': npy('<f4', [40], new Float32Array(40)),
    });
    const request = { path: join(root, 'arrays'), split: 'test', holdOut: 0.25 } as const;
    const held = valuesOf(await loadDataset({ ...request, groupBy: 'subject' }), 'subject');
    assert.deepEqual([held.length, new Set(held).size], [10, 2]);
    await assert.rejects(
      loadDataset({ ...request, split: 'train', groupBy: 'z' }),
      refused(/no such field/),
    );
    // Without a recipe, a table may yet get a validation split.
    const recipe = { name: 'any', data: {} };
    await assert.rejects(open(visits('a'), { groupBy: 'a', recipe }), refused(/Add --hold-out/));
    await assert.rejects(
      open(visits('a'), { groupBy: 'b', holdOut: 0.2 }),
      refused(/no column 'b'/),
    );
    await assert.rejects(
      open(
        visits('a', () => 'x'),
        { groupBy: 'a', holdOut: 0.2 },
      ),
      refused(/one group/),
    );
  });

  test('drops a final totals row, but no other row', async () => {
    for (const last of [
      'Total,245,47.5',
      ',,47.5',
      'All,245,47.50',
      'Grand Total,24.5,47.5',
      'Summe,,47.52',
    ]) {
      const dataset = await open([...sales, last]);
      assert.deepEqual(dataset.fields[0]!.names, ['s0', 's1', 's2'], last);
      assert.equal(dataset.count, 10, last);
      assert.match(said(dataset), /line 12\) holds the sums of the others, and is left out/);
    }
    for (const last of ['Total,30,2.5', 's1,30,47.5'])
      assert.equal((await open([...sales, last])).count, 11, last);
    assert.equal((await open(['x,y', 'a,0', 'b,1', 'a,0', 'b,0', 'a,0', 'b,1'])).count, 6);
    const kept = await open([...sales, 'Total,245,47.5'], { isPrivate: true });
    assert.match(warnings(kept).join(), /Remove it, or it is learned/);
    await writeFiles(root, {
      'sales/train.csv': sales.join('\n'),
      'sales/test.csv': [...sales, ',245,47.5'].join('\n'),
    });
    assert.equal((await loadDataset({ path: join(root, 'sales'), split: 'test' })).count, 10);
  });

  test('recognizes a units row with gaps and dashes', async () => {
    for (const units of [',-,$', '-,years,', '–,n/a,EUR'])
      assert.equal((await open(sales.toSpliced(1, 0, units), { table: {} })).count, 10, units);
    assert.equal((await open(sales.toSpliced(1, 0, 's1,-,?'), { table: {} })).count, 11);
  });

  test('treats codes too large for float32 as categories, unless the recipe declares fields', async () => {
    const columns: Record<
      string,
      readonly [cells: string[], predicted: string, generated: string]
    > = {
      diagnosis: [['042', '0042'], 'category', 'category'],
      prefix: [['030', '0421', '89'], 'category', 'category'],
      barcode: [['2001234500017', '2001234500024'], 'category', 'category'],
      card: [['12345678901234567891', '12345678901234567892'], 'category', 'category'],
      people: [['83240525', '9006398'], 'number', 'category'],
      zip: [['04109', '10115'], 'number', 'number'],
      budget: [['20000000', '500'], 'number', 'number'],
      order_date: [['20210413', '20211201'], 'date', 'date'],
      due_date: [['44299', '44300'], 'date', 'date'],
    };
    const all = Object.values(columns);
    const lines = [
      `${Object.keys(columns).join()},y`,
      ...rowsOf(30, (row) => `${all.map(([cells]) => cells[row % cells.length]).join()},${row}.5`),
    ];
    const typesFor = async (table: DataRequest['table']): Promise<string[]> =>
      schemaOf(await open(lines, { table }))!
        .columns.slice(0, -1)
        .map(({ type, role }) => (role === 'input' ? type : role));
    assert.deepEqual(
      await typesFor({ hasTarget: true }),
      all.map((each) => each[1]),
    );
    assert.deepEqual(
      await typesFor({ isGenerated: true }),
      all.map((each) => each[2]),
    );
    assert.deepEqual(
      await typesFor({}),
      all.map(() => 'number'),
    );
    assert.match(said(await open(lines, { table: {} })), /leading zeros: 'diagnosis', 'prefix'/);
  });

  test('marks identifier columns of a generated table as keys', async () => {
    const lines = [
      ',id,order_no,uuid,shop_id,age',
      ...rowsOf(30, (row) => `${row},${90 + 3 * row},A${row},${row}-f,${row % 4},${20 + row}`),
    ];
    const { columns } = schemaOf(await open(lines, { table: { isGenerated: true } }))!;
    assert.deepEqual(
      columns.map(({ reason }) => reason === 'key'),
      [true, true, true, true, false, false],
    );
  });

  test('picks a date format that fits every cell', () => {
    assert.equal(dayPatternOf(['13.11.2021', '01.04.2021 15:30'], 'dmy'), 'DD.MM.YYYY');
    assert.equal(dayPatternOf(['11/13/21', '4/1/21'], 'mdy'), 'M/D/YY');
    assert.equal(dayPatternOf(['2021-04', 'unknown'], 'mdy'), 'YYYY-MM');
    assert.equal(dayPatternOf(['13.11.2021', '2021-04-01'], 'dmy'), undefined);
  });

  test('an export reveals no cells of columns that the model does not read', async () => {
    const lines = [
      'weight,note,y',
      ...rowsOf(9, (row) => `${row} kg,${row ? '' : '5 secrets'},${row}.5`),
    ];
    const { stored } = await open(lines, { isPrivate: true });
    const data = { weight: { shape: [], dtype: 'float32' } } as const;
    const exported = JSON.stringify(exportedSchemaOf(knownTableOf(stored), { data }));
    assert.match(JSON.stringify(schemaOf({ stored })), /secrets/);
    assert.match(exported, /"unit":"kg"/);
    assert.doesNotMatch(exported, /secrets/);
  });
});
