/**
 * What is decided about the columns of a table for a recipe that predicts one. The headers are
 * those of well-known public data sets.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { argumentsSchema } from '@lockstep/shared';
import type { Dataset } from '../common/dataset.ts';
import type { TableChoices } from '../common/data-request.ts';
import { knownTableOf, type StoredData } from '../loading/stored-data.ts';
import { givenData } from '../loading/field-specs.ts';
import type { PlanRequest } from '../plan-data.ts';
import { loadAsRun, refused, valuesOf, warnings, writeFiles } from '../testing.ts';

const schemaOf = ({ stored }: { stored: StoredData }) => knownTableOf(stored).schema;

const directory = await mkdtemp(join(tmpdir(), 'lockstep-schemas-'));
after(() => rm(directory, { recursive: true }));

type Columns = Readonly<Record<string, (row: number) => string | number>>;

function csv(columns: Columns, rows = 60): string {
  const lines = Array.from({ length: rows }, (_, row) =>
    Object.values(columns).map((cell) => cell(row)),
  );
  return [Object.keys(columns), ...lines]
    .map((cells) => `${cells.map((cell) => `"${cell}"`).join(',')}\n`)
    .join('');
}

let folders = 0;
async function folderWith(files: Readonly<Record<string, string>>): Promise<string> {
  const folder = join(directory, String((folders += 1)));
  await writeFiles(folder, files);
  return folder;
}

const openAt = (path: string, table: TableChoices = {}, more: Partial<PlanRequest> = {}) =>
  loadAsRun({
    path,
    split: 'train',
    table: { hasTarget: true, isPreferred: true, ...table },
    ...more,
  });
const open = async (columns: Columns, table?: TableChoices, more?: Partial<PlanRequest>) =>
  openAt(await folderWith({ 'a.csv': csv(columns) }), table, more);

const oneOf =
  (...cells: (string | number)[]) =>
  (row: number) =>
    cells[row % cells.length]!;
const measured = (row: number): number => ((row * 37) % 101) / 4;
const kind = oneOf('ash', 'elm', 'oak');
const said = ({ decisions = [], notes = [] }: Dataset): string =>
  [
    ...decisions
      .filter(({ topic }) => topic !== 'files' && topic !== 'table layout')
      .map(({ summary }) => summary),
    ...notes,
  ].join('\n');
const targetOf = ({ fields }: Dataset) => fields.find(({ isTarget }) => isTarget)!;

const inputs: Readonly<Record<string, Columns>> = {
  ignored: {
    '': (row) => row + Math.floor(row / 3),
    Id: (row) => row + 1,
    PassengerId: (row) => row + 892,
    'Unnamed: 0': (row) => row * 7,
    'Serial No.': (row) => row * 2,
    EmployeeNumber: (row) => row * 3,
    'Sample code number': (row) => 1_000_025 + Math.floor(row * 0.9) * 977,
    CustomerID: (row) => `7590-VH${row}`,
    instant: (row) => 60 - row,
    Name: (row) => `Braund, Mr. Owen ${row}`,
    Over18: () => 'Y',
    StandardHours: () => 80,
    Cabin: () => '',
  },
  number: {
    year: (row) => 1960 + row,
    paid: (row) => row * 13,
    store_id: oneOf(1, 2, 3),
    'id ratio': measured,
    TotalCharges: (row) => (row === 5 ? ' ' : measured(row)),
    horsepower: (row) => (row % 4 === 0 ? 'unknown' : measured(row)),
    'Flow Bytes/s': (row) => (row === 3 ? 'Infinity' : row === 4 ? '1e300' : measured(row)),
    int_rate: (row) => (row === 0 ? 0 : `${measured(row)}%`),
  },
  category: {
    Dependents: oneOf(0, 1, 2, '3+'),
    doors: oneOf(2, 3, 4, '5more'),
    emp_length: oneOf('< 1 year', '1 year', '3 years', '10+ years'),
    StateHoliday: oneOf(0, 'a', 'b'),
    'tumor-size': oneOf('0-4', '10-14', '30-34'),
    Alley: oneOf('Pave', '', ''),
  },
  date: {
    dteday: (row) => `2011-01-${10 + (row % 20)}`,
    date: (row) => `201410${10 + (row % 20)}T000000`,
    DATE: (row) => 20_000_110 + (row % 20),
    InvoiceDate: (row) => `12/${1 + (row % 28)}/2010 8:26`,
    date_added: (row) => `September ${1 + (row % 28)}, 2021`,
    issue_d: oneOf('Dec-2015', 'Jan-2016'),
    Month: oneOf('1949-01', '1949-02'),
    last_review: (row) => (row % 3 === 0 ? '' : `2019-05-${10 + (row % 20)} 10:00:00+02:00`),
  },
};

const few = (row: number): number => (row * 7) % 5;
const letter = oneOf('x', 'y', 'z');

describe('table schema inference', () => {
  for (const [wanted, columns] of Object.entries(inputs))
    test(`classifies typical columns of public tables as ${wanted}`, async () => {
      const schema = schemaOf(await open({ ...columns, width: measured, kind }))!;
      assert.deepEqual(
        schema.columns
          .slice(0, -2)
          .map(({ name, role, type }) => [name, role === 'ignored' ? role : type]),
        Object.keys(columns).map((name, index) => [name || `column${index + 1}`, wanted]),
      );
    });

  test('finds the target by test split, name or last position, and logs how', async () => {
    const binary = oneOf(0, 1);
    for (const [columns, target] of [
      [{ Survived: binary, Fare: measured, Embarked: kind }, 'Survived'],
      [{ X: binary, Y: binary, wind: measured, area: measured }, 'area'],
      [{ y: measured, x1: measured }, 'y'],
      [{ class: kind, target: measured, age: measured }, 'target'],
      [
        { id: (row) => row, diagnosis: kind, radius: measured, 'Unnamed: 32': () => '' },
        'diagnosis',
      ],
      [
        { length: measured, kind, Id: (row) => row, day: oneOf('2020-01-01', '2020-01-02') },
        'kind',
      ],
      [{ x: (row) => row, square: (row) => row * row }, 'square'],
      [{ n: (row) => row, square: (row) => row * row }, 'square'],
    ] satisfies [Columns, string][]) {
      const dataset = await open(columns);
      assert.equal(targetOf(dataset).name, target);
      assert.match(said(dataset), new RegExp(`^The target is the column '${target}', which `));
    }
    assert.equal(
      targetOf(await open({ a: kind, b: measured }, {}, { fields: 'label=a' })).name,
      'label',
    );
    assert.equal(
      targetOf(await open({ 'size (cm)': measured, kind }, { target: 'SIZE cm' })).name,
      'size_cm',
    );
    const contest = await folderWith({
      'train.csv': csv({ won: binary, price: measured }),
      'test.csv': csv({ price: measured }),
    });
    assert.equal(targetOf(await openAt(contest)).name, 'won');
    await assert.rejects(
      openAt(contest, {}, { split: 'test' }),
      refused(/test\.csv has no column 'won'.*--hold-out 0\.1.* predict --data/),
    );
  });

  test('treats a target of few integers as classes, unless declared numeric', async () => {
    for (const [cell, names] of [
      [oneOf(-1, 1), ['-1', '1']],
      [oneOf(10, 9, 3), ['3', '9', '10']],
      [oneOf('0.0', '1', '1.0', 'NA'), ['0', '1']],
      [oneOf(0.5, 1, 1.5), undefined],
      [(row) => row % 28, undefined],
    ] satisfies [Columns[string], string[] | undefined][])
      assert.deepEqual(targetOf(await open({ width: measured, quality: cell })).names, names);
    assert.equal(
      targetOf(await open({ width: measured, quality: oneOf(3, 4) }, { columns: 'quality=number' }))
        .dtype,
      'float32',
    );
    const rare = await open({ amount: measured, fraud: (row) => Number(row < 3) });
    assert.match(said(rare), /It holds 2 classes: '0' 95%, '1' 5%\./);
    assert.deepEqual(givenData(rare).target, {
      field: 'fraud',
      column: 'fraud',
      classCounts: [57, 3],
    });
  });

  test('drops rows without a target, treats non-numbers as missing, and logs both', async () => {
    const dataset = await open({
      width: (row) => (row === 7 ? '<5' : measured(row)),
      price: (row) => (row === 2 ? 'ask' : row * 1.5),
    });
    assert.equal(dataset.count, 59);
    assert.deepEqual(valuesOf(dataset, 'width').slice(5, 7), [measured(6), NaN]);
    assert.match(said(dataset), /the target is missing in 1 row, first in line 4 \('ask'\)/);
    assert.match(said(dataset), /'width' holds no number in 1 row, first '<5' in line 9/);
  });

  test('every inferred choice has an overriding option and is stored for resumes', async () => {
    const path = await folderWith({
      'a.csv': csv({
        Id: (row) => row,
        'zip, home': oneOf(10_115, 501),
        day: oneOf('1/2/2020', '1/3/2020'),
        a: measured,
        kind,
      }),
    });
    const chosen = await openAt(path, {
      columns: 'Id=number,zip, home=category,day=date-dmy,a=ignore',
    });
    const fieldsOf = ({ fields }: Dataset): unknown[] =>
      fields.map(({ name, names }) => names ?? name);
    assert.deepEqual(fieldsOf(chosen), ['Id', ['501', '10115'], 'day', ['ash', 'elm', 'oak']]);
    assert.deepEqual(valuesOf(chosen, 'day').slice(0, 5), [18_293, 2, 1, 5, 0]);
    const { stored } = chosen;
    const resumed = await openAt(path, {}, { stored });
    assert.deepEqual(
      [fieldsOf(resumed), resumed.computeSha256()],
      [fieldsOf(chosen), chosen.computeSha256()],
    );
    assert.notEqual((await openAt(path)).computeSha256(), chosen.computeSha256());

    const thousands = await folderWith({ 'a.csv': 'a;b\n1.234;x\n2.345;y\n' });
    await assert.rejects(
      openAt(thousands),
      refused(/line 2 holds '1\.234'.* --decimal point, or --decimal comma/),
    );
    assert.deepEqual(valuesOf(await openAt(thousands, { decimal: 'comma' })), [1234, 2345]);
    await assert.rejects(
      openAt(path, { columns: 'zap=number' }),
      refused(/has no column 'zap' for --columns\. Its columns are Id, zip, home/),
    );
    await assert.rejects(
      openAt(path, { columns: 'Id=numeric,a=ignore' }),
      refused(/has no column 'Id=numeric,a'/),
    );
    await assert.rejects(
      openAt(path, { target: 'day' }),
      refused(/'day' cannot be predicted: it holds dates \('1\/2\/2020'\)/),
    );
    await assert.rejects(
      open({ Id: (row) => row, kind }),
      refused(/from which 'kind' could be predicted: 'Id' is an identifier.* --columns Id=number/),
    );
  });

  test('any column name or content yields a schema that workers accept', async () => {
    const named = [
      'tf',
      'step',
      'real',
      'networks',
      'constructor',
      'toString',
      'image',
      'caption',
      '长',
      '宽',
      'x'.repeat(300),
    ];
    const long = (column: number) => (row: number) =>
      `${column} ${row % 900} ${'word '.repeat(column === 0 ? 80 : 8)}`;
    const columns = Object.fromEntries(
      named.map((name, column) => [name, column < 4 ? long(column) : measured]),
    );
    const dataset = await openAt(await folderWith({ 'a.csv': csv({ ...columns, kind }, 1800) }));
    const { data } = argumentsSchema.parse({ ...givenData(dataset), settings: {} });
    assert.equal(dataset.fields.length, named.length + 1);
    for (const { name, names } of dataset.fields)
      assert.deepEqual((data[name] as { names?: string[] }).names, names);
    assert.match(said(dataset), /'tf' holds categories that the model does not learn in \d+ rows/);
  });

  test('reads the test split with the training schema, in any column order', async () => {
    const path = await folderWith({
      'train.csv': csv({ width: measured, doors: oneOf(2, '5more'), label: oneOf(3, 7) }),
      'test.csv': 'Label;doors;width\n7;2;1,5\n8;4;2\n',
    });
    const heldOut = await openAt(path, {}, { split: 'test' });
    assert.deepEqual(
      heldOut.fields.map(({ name }) => valuesOf(heldOut, name)),
      [
        [1.5, 2],
        [0, -1],
        [1, -1],
      ],
    );
    assert.match(
      said(heldOut),
      /'label' holds classes that the model does not learn in 1 row, first '8' in line 3\. Such cells count as wrong/,
    );
  });
  for (const [name, first, other, isRival] of [
    ['Wine', (row: number) => 1 + Math.floor(row / 20), measured, true],
    ['Letter', kind, few, true],
    ['Mushroom', oneOf('p', 'e'), letter, true],
    ['Car', kind, letter, false],
    ['Wisconsin', few, few, false],
  ] as const)
    test(`warns if the first column looks more like the target: ${name}`, async () => {
      const columns = { a: first, b: other, c: other, d: other };
      assert.match(
        warnings(await open(columns)).join(),
        isRival ? /'a' holds classes, .* --target a\./ : /^$/,
      );
      assert.deepEqual(warnings(await open(columns, { target: 'd' })), []);
    });

  test("prefers 'survived' or 'satisfaction' to 'class' as the target", async () => {
    for (const name of ['survived', 'satisfaction'])
      assert.match(
        said(await open({ [name]: oneOf(0, 1), age: measured, class: kind })),
        new RegExp(`target is the column '${name}'`),
      );
  });

  test('reads numbers in a date column as Excel serial dates', async () => {
    const written = (row: number): string =>
      `${new Date(Date.UTC(2023, 2, 15 + row)).toISOString().slice(0, 10)} 12:00`;
    const serial = await open({
      'Order Date': (row) => 45_000.5 + row,
      updated: (row) => 45_000 + few(row),
      sales: measured,
    });
    assert.deepEqual(
      valuesOf(serial),
      valuesOf(await open({ 'Order Date': written, sales: measured })),
    );
    assert.match(said(serial), /updated \(a number\); Order Date as Excel counts days \(a date\)/);
  });

  test('resolves an ambiguous decimal mark from the other columns', async () => {
    for (const [other, expected] of [
      ['0,5', [1234, 2345]],
      ['0.5', [1.234, 2.345].map(Math.fround)],
    ] as const) {
      const folder = await folderWith({ 'a.csv': `a;b\n1.234;${other}\n2.345;7\n` });
      assert.deepEqual(valuesOf(await openAt(folder)), expected, other);
    }
  });
});
