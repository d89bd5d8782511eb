/**
 * Tables of measurements: the same numbers and classes however they were saved, and a sentence
 * where a cell could be read in two ways.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { type Recipe } from '@lockstep/shared';
import type { Dataset } from '../common/dataset.ts';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset, planData, type PlanRequest } from '../plan-data.ts';
import { loadAsRun, refused, valuesOf, writeFiles } from '../testing.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-tables-'));
after(() => rm(directory, { recursive: true }));

let folders = 0;
async function open(
  content: string | Uint8Array,
  name = 'cars.csv',
  more: Partial<PlanRequest> = {},
): Promise<Dataset> {
  const folder = join(directory, String((folders += 1)));
  await writeFiles(folder, { [name]: content });
  return loadDataset({ path: join(folder, name), split: 'train', ...more });
}

const cars = 'mpg,weight,origin\n18.5,3504,usa\n24,-1234.25,japan\n30.25,0.5,usa\n';
const read = (dataset: Dataset): unknown[] =>
  dataset.fields.map(({ name, dtype, names }) => [name, dtype, names, valuesOf(dataset, name)]);
const wanted = [
  ['mpg', 'float32', undefined, [18.5, 24, 30.25]],
  ['weight', 'float32', undefined, [3504, -1234.25, 0.5]],
  ['origin', 'int32', ['japan', 'usa'], [1, 0, 1]],
];

const german = 'mpg;weight;origin\n18,5;3504;usa\n24;-1234,25;japan\n30,25;0,5;usa\n';
const forms: Readonly<Record<string, string | Uint8Array>> = {
  'as programs save it': cars,
  'semicolons and decimal commas': german,
  'decimal commas and points between thousands': german
    .replace('3504', '3.504')
    .replace('-1234', '-1.234'),
  'commas between thousands, in quotes': cars
    .replace('3504', '"3,504"')
    .replace('-1234.25', '"-1,234.25"'),
  'spaces between thousands, that do not break': german.replace('3504', '3\u202f504'),
  'a minus of typographers': cars.replace('-', '−'),
  'a line for Excel': `sep=;\r\n${german.replaceAll('\n', '\r\n')}`,
  'tabs, in UTF-16': Buffer.from(`\ufeff${cars.replaceAll(',', '\t')}`, 'utf16le'),
  'a title, an empty row and commas at the ends': `Cars of 1970,,,\n,,,\n${cars.replaceAll('\n', ',\n')}`,
  'quotes around everything': cars.replaceAll(/[^,\n]+/g, '"$&"'),
  'no last line end': cars.slice(0, -1),
  'exponents and zeros': cars.replace('18.5', '1.85e1').replace('24,', '24.000,'),
  'spaces between columns': cars.replaceAll(',', '   '),
  'the character with which DOS ended files': `${cars}\x1a`,
  'units below the names': cars.replace('\n', '\nmiles,lb,\n'),
  gzip: gzipSync(cars),
};

const recipe = (data: object): Recipe => ({ name: 'r', data }) as unknown as Recipe;
const number = { shape: [], dtype: 'float32' };

describe('table data sets', () => {
  for (const [form, content] of Object.entries(forms)) {
    test(`reads the same columns from a table with ${form}`, async () => {
      const dataset = await open(content, form === 'gzip' ? 'cars.csv.gz' : 'cars.csv');
      assert.deepEqual(read(dataset), wanted);
      assert.equal(dataset.source.endsWith(form === 'gzip' ? 'cars.csv.gz' : 'cars.csv'), true);
    });
  }

  test('strips a unit that all numbers of a column share', async () => {
    const dataset = await open(
      'price,change,weight,size,route\n"$1,234.50",-5%,70 kg,5 kg,66 a\nN/A,+12 %,82.5 kg,5 g,67 a\n-$3,0%,9 kg,7 kg,none at all\n',
    );
    assert.deepEqual(read(dataset), [
      ['price', 'float32', undefined, [1234.5, NaN, -3]],
      ['change', 'float32', undefined, [-5, 12, 0]],
      ['weight', 'float32', undefined, [70, 82.5, 9]],
      ['size', 'int32', ['5 g', '5 kg', '7 kg'], [1, 0, 2]],
      ['route', 'int32', ['66 a', '67 a', 'none at all'], [0, 1, 2]],
    ]);
    assert.match(
      dataset.notes!.join(' '),
      /'price' holds numbers with a unit, which are read without it: \$\./,
    );
    const german = await open(
      Buffer.from('a;b\n1;1.234,50 \x80\n2;0,50 \x80\n', 'latin1'),
      'a.csv',
      { encoding: 'windows-1252' },
    );
    assert.deepEqual(valuesOf(german, 'b'), [1234.5, 0.5]);
    assert.deepEqual(
      (await open('a;b\n1;1.234 €\n2;500 €\n')).fields[1]!.names,
      ['1.234 €', '500 €'],
      'a thousand, or one',
    );
  });

  test('names of columns can be numbers', async () => {
    const rows = 'a,1.5,2,7\nb,3,4,7\n';
    const namesOf = async (content: string): Promise<unknown> =>
      (await open(content)).fields.map(({ name, storedName }) => storedName ?? name);
    assert.deepEqual(await namesOf(`country,2019,2020,2021\n${rows}`), [
      'country',
      '2019',
      '2020',
      '2021',
    ]);
    assert.deepEqual(await namesOf(`,0,1,2\n${rows}`), ['column1', '0', '1', '2']);
    assert.deepEqual(await namesOf('1,2,3\n2,3,4\n1,2,3\n'), ['column1', 'column2', 'column3']);
    const named = await open(`country,2019,2020,2021\n${rows}`);
    const unnamed = await open(`country,x,y,z\n${rows}`);
    assert.deepEqual(valuesOf(named, 'column_2019'), valuesOf(unnamed, 'x'));
  });

  test('logs when numbers are rounded', async () => {
    const notesOf = async (content: string): Promise<string> =>
      (await open(content)).notes!.join(' ');
    assert.equal(await notesOf('day,sold,paid\n1,5,2.5\n2,7,3.5\n'), '');
    assert.match(
      await notesOf('id,n\n16777216,1\n16777217,2\n'),
      /'id' holds long numbers, which are rounded to 7 digits: 16777217 in line 3\./,
    );
  });

  test('a table may have spaces between numbers and a tab before the last column', async () => {
    const dataset = await open(
      '18.0   8   307.0\t"chevrolet chevelle"\n15.0   ?   350.0\t"buick"\n',
      'auto-mpg.data',
    );
    assert.deepEqual(valuesOf(dataset, 'column3'), [307, 350]);
    assert.deepEqual(dataset.fields[3]!.names, ['buick', 'chevrolet chevelle']);
  });

  test('does not merge space-separated numbers into one', async () => {
    for (const cell of ['1 2 3', '100 20', '1000 200', '1 2000']) {
      const dataset = await open(`a,b\n${cell},1\n${cell},2\n`);
      assert.deepEqual(dataset.fields[0]!.names, [cell]);
    }
  });

  test('gives columns recipe-safe names and keeps the original ones', async () => {
    const dataset = await open('petal length (cm),Länge,1stFloor,a b,a-b,a b \n1,2,3,4,5,6\n');
    assert.deepEqual(
      dataset.fields.map(({ name, storedName }) => [name, storedName]),
      [
        ['petal_length_cm', 'petal length (cm)'],
        ['Lange', 'Länge'],
        ['column_1stFloor', '1stFloor'],
        ['a_b', 'a b'],
        ['a-b', undefined],
        ['a_b_2', 'a b'],
      ],
    );
    const unnamed = await open('5.1,3.5,setosa\n4.9,3,setosa\n', 'iris.data');
    assert.deepEqual(valuesOf(unnamed, 'column2'), [3.5, 3]);
    const windows = await open(Buffer.from('größe;art\n1;süß\n', 'latin1'), 'a.csv', {
      encoding: 'latin-1',
    });
    assert.deepEqual(windows.fields[1]!.names, ['süß']);
  });

  test('normalizes Unicode in class names, and reports names differing only in case', async () => {
    const dataset = await open('n,kind\n１２,caf\u00e9\n3,cafe\u0301\n4,Café\n');
    assert.deepEqual(
      [valuesOf(dataset, 'n'), dataset.fields[1]!.names],
      [
        [12, 3, 4],
        ['Café', 'café'],
      ],
    );
    assert.match(
      dataset.notes!.join(' '),
      /these classes differ only in letter case or a final point: 'Café', 'café'\./,
    );
  });

  test('reports missing cells by line', async () => {
    const dataset = await open('a,b\n1,x\n?,\nNA,x\n4,NA\n');
    assert.deepEqual(valuesOf(await open('a;b\n1;1\n–;2\n..;3\n\\N;4\n#NV;5\n<NA>;6\n')), [
      1,
      NaN,
      NaN,
      NaN,
      NaN,
      NaN,
    ]);
    assert.deepEqual(
      dataset.fields.map(({ missing }) => missing),
      [
        { line: 3, count: 2 },
        { line: 3, count: 1 },
      ],
    );
    assert.deepEqual(valuesOf(dataset, 'a'), [1, NaN, NaN, 4]);
    assert.deepEqual(
      [dataset.fields[1]!.names, valuesOf(dataset, 'b')],
      [
        ['NA', 'x'],
        [1, -1, 1, 0],
      ],
    );
  });

  test("test split classes get the training split's indices", async () => {
    const folder = join(directory, 'splits');
    await writeFiles(folder, {
      'train.csv': 'a,kind\n1,x\n2,z\n',
      'test.csv': 'a,kind\n1,z\n2,y\n',
    });
    for (const path of [folder, join(folder, 'train.csv')]) {
      const heldOut = await loadDataset({ path, split: 'test' });
      assert.deepEqual(
        [heldOut.fields[1]!.names, valuesOf(heldOut, 'kind')],
        [
          ['x', 'z', 'y'],
          [1, 2],
        ],
      );
    }
  });

  test('finds the test split beside a table, or says how to create one', async () => {
    const folder = join(directory, 'beside');
    await writeFiles(folder, {
      'cars_train.csv': cars,
      'cars_val.csv': 'mpg,weight,origin\n1,2,usa\n',
      'x.csv': cars,
      'x.tsv.gz': gzipSync(cars),
    });
    const heldOut = await loadDataset({ path: join(folder, 'cars_train.csv'), split: 'test' });
    assert.deepEqual([valuesOf(heldOut, 'mpg'), valuesOf(heldOut, 'origin')], [[1], [1]]);
    await assert.rejects(
      loadDataset({ path: join(folder, 'x.csv'), split: 'test' }),
      refused(
        /x\.csv has no test split\. .*--hold-out 0\.1; or .* x_train\.csv and x_test\.csv\.$/,
      ),
    );
    await assert.rejects(
      loadDataset({ path: join(folder, 'x.tsv.gz'), split: 'test' }),
      refused(/ x_train\.tsv and x_test\.tsv\.$/),
    );
  });

  test('does not mistake a square number of integer measurements for an image', async () => {
    const cells = 'thickness,size,shape,nuclei,class\n7,6,8,2,3\n1,8,9,10,8\n';
    assert.deepEqual((await open(cells)).fields.length, 5);
    assert.deepEqual(
      (await open(cells.replace(/.*\n/, ''), 'cells.csv', { recipe: recipe({ column1: number }) }))
        .fields.length,
      5,
    );
    assert.deepEqual((await open('x1,x2,x3,x4,class\n7,6,8,2,3\n')).fields.length, 5);
    const folder = join(directory, 'houses');
    await writeFiles(folder, { 'houses.csv': cars, 'README.md': 'Houses', 'a.jpg': 'x' });
    assert.equal(
      (await loadDataset({ path: folder, split: 'train', recipe: recipe({ mpg: number }) })).fields
        .length,
      3,
    );
    await rm(join(folder, 'a.jpg'));
    assert.deepEqual(await describeData(folder), {
      kind: 'numbers',
      why: '3 samples of mpg, weight, origin',
    });
  });

  for (const [what, content, says] of [
    [
      'thousands or parts',
      'a;b\n1;2\n1.234;3\n',
      /line 3 holds '1\.234', in which the mark could be a thousands separator/,
    ],
    [
      'a row that is cut',
      'a,b,c\n1,2,3\n4,5\n',
      /line 3 has 2 columns, but the first row has 3: '4,5'/,
    ],
  ] as const) {
    test(`rejects a table with ${what}, naming the line`, async () => {
      await assert.rejects(open(content), refused(says));
    });
  }

  test('rejects unsupported office files and says which format to save as', async () => {
    await assert.rejects(
      open(Buffer.from('PK\x03\x04\x00'), 'cars.ods'),
      refused(/cars\.ods: this file is not a data set\. Save the table as CSV/),
    );
    await assert.rejects(
      open(Buffer.from('%PDF-1.4\n\x00'), 'book.PDF'),
      refused(/book\.PDF: .* Save the document as plain text/),
    );
  });

  test('records why an empty or inconsistent column is unusable', async () => {
    const dataset = await open('a;b;c;d\n1,5;2,5;0.5;?\n2.25;3;1.25;?\n');
    assert.deepEqual(read(dataset), [
      ['b', 'float32', undefined, [2.5, 3]],
      ['c', 'float32', undefined, [0.5, 1.25]],
    ]);
    assert.deepEqual(
      dataset.unusable!.map(({ reason }) => reason.slice(reason.indexOf('the column'))),
      [
        "the column 'a' has a decimal point in line 3 ('2.25') and a decimal comma in line 2 ('1,5').",
        "the column 'd' is empty.",
      ],
    );
  });

  test('keeps categories unchanged for recipes without a target', async () => {
    const content = 'month,day,weight\nMay 2020,2020-01-02,5 kg\nJune 2020,NA,7 kg\n';
    const namesOf = async (more: Partial<PlanRequest>): Promise<unknown[]> =>
      (await open(content, 'a.csv', more)).fields.map(({ names }) => names);
    const months = ['June 2020', 'May 2020'];
    const days = ['2020-01-02', 'NA'];
    assert.deepEqual(await namesOf({}), [months, days, undefined]);
  });

  test('rejects a table that no longer fits the stored spec, but re-infers a replaced test split', async () => {
    const folder = join(directory, 'replaced');
    await writeFiles(folder, { 'train.csv': cars, 'test.csv': 'mpg,weight,origin\n1.5,2,usa\n' });
    const request = { path: folder, split: 'test' } as const;
    const { stored } = await loadAsRun(request);
    const { spec } = await planData({ ...request, stored });
    assert.equal(
      spec.reader,
      stored.spec!.reader,
      'nothing is inferred while the files are the same',
    );

    await writeFiles(folder, { 'test.csv': 'origin;weight;mpg\nusa;2;7,25\n' });
    assert.deepEqual(valuesOf(await loadDataset({ ...request, stored }), 'mpg'), [7.25]);

    await writeFiles(folder, { 'test.csv': '' });
    await assert.rejects(
      loadDataset({ ...request, stored }),
      refused(/test\.csv: .* it has no rows/),
    );
    assert.equal((await loadDataset({ ...request, split: 'train', stored })).count, 3);

    await writeFiles(folder, { 'train.csv': cars.replaceAll(',', '\t') });
    await assert.rejects(
      loadDataset({ ...request, split: 'train', stored }),
      refused(/train\.csv is not the table that the run began with/),
    );
  });
});
