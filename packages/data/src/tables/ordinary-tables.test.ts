/** Tables as accountants, spreadsheets and programs save them: read rightly, or refused. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type DataInput, LockstepError } from '@lockstep/shared';
import { strToU8, zipSync } from 'fflate';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { checkMutations } from '../../../../test/support/mutations.ts';
import type { Dataset } from '../common/dataset.ts';
import { sampleSourceFor } from '../inputs/sample-source.ts';
import { knownTableOf } from '../loading/stored-data.ts';
import { loadDataset } from '../plan-data.ts';
import { sniffTable } from '../rows/infer-format.ts';
import { cellOf, forEachRow } from '../rows/table.ts';
import { loadAsRun, refused, said, valuesOf, writeFiles } from '../testing.ts';
import { fieldNames } from './table-schema.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-ordinary-'));
after(() => rm(directory, { recursive: true }));
let folders = 0;

async function folderWith(files: Readonly<Record<string, string | Uint8Array>>): Promise<string> {
  const folder = join(directory, String((folders += 1)));
  await writeFiles(folder, files);
  return folder;
}

const table = { hasTarget: true, isPreferred: true };
const open = async (text: string, more = {}): Promise<Dataset> =>
  loadDataset({ path: await folderWith({ 'a.csv': text }), split: 'train', table, ...more });
const lines = (count: number, line: (row: number) => string): string =>
  Array.from({ length: count }, (_, row) => `${line(row)}\n`).join('');

/** The values of `x` that the test split and `predict` read, after training on other cells. */
async function readers(trained: (row: number) => string, cells: readonly string[], more = {}) {
  const path = await folderWith({
    'train.csv': `x;y\n${lines(60, (row) => `${trained(row)};${row}.5`)}`,
    'test.csv': `x;y\n${lines(cells.length, (row) => `${cells[row]};${row % 3}.5`)}`,
  });
  const { fields, stored } = await loadAsRun({ path, split: 'train', table, ...more });
  const { name, shape, dtype, names } = fields[0]!;
  const inputs = [{ name, spec: { shape, dtype, names, missing: -1 } } as DataInput];
  const source = sampleSourceFor(inputs, { known: knownTableOf(stored) });
  const collect = async (samples: ReturnType<typeof source.of>): Promise<number[]> => {
    const values: number[] = [];
    for await (const { sample } of samples)
      if ('values' in sample) values.push(...Array.from(sample.values[0]!));
    return values;
  };
  return [
    async () =>
      valuesOf(await loadDataset({ path, split: 'test', table, ...more }), 'x').map((value) =>
        Number.isNaN(value) ? -1 : value,
      ),
    async () => collect((await source.open(join(path, 'test.csv'))).samples),
    () =>
      collect(
        source.of(
          cells.map((x) => ({ x })),
          2,
        ),
      ),
  ];
}

describe('new rows', () => {
  const spec: DataInput['spec'] = { shape: [], dtype: 'float32', missing: -1 };
  const source = sampleSourceFor([{ name: 'x', spec } as DataInput], { known: {} });
  async function partsOf(samples: ReturnType<typeof source.of>) {
    const parts = [];
    for await (const part of samples) parts.push(part);
    return parts;
  }

  test("a program's numbers are read as their cells are", async () => {
    const usual = [1.234, -0, 0.1 + 0.2, 1e21, -1e-60, 2 ** 24 + 1, NaN, null, undefined];
    const read = async (values: readonly unknown[]) =>
      (
        await partsOf(
          source.of(
            values.map((x) => ({ x })),
            4,
          ),
        )
      ).map(({ sample }) => sample);
    for (const other of [3.4e38, 3.5e38, -Infinity, '2', 'many', 3n, true, Math.abs])
      assert.deepEqual(await read([...usual, other]), await read([...usual, other].map(cellOf)));
  });

  test('those of a long file come in parts that end where batches do', async () => {
    const folder = await folderWith({ 'a.csv': `x,y\n${lines(9000, (row) => `${row},a`)}` });
    let first = 0;
    for (const part of await partsOf(
      (await source.open(join(folder, 'a.csv'), {}, 1000)).samples,
    )) {
      assert.ok((first % 1000) + part.count <= 1000);
      assert.deepEqual(
        [part.cellsAt(0), part.textAt!(0), 'values' in part.sample && part.sample.values[0]![0]],
        [[String(first), 'a'], `${first},a`, first],
      );
      first += part.count;
    }
    assert.equal(first, 9000);
  });
});

describe('the order of day and month', () => {
  const monthly = (row: number): string => `01/${1 + (row % 12)}/${2000 + (row >> 2)}`;
  const refusalOf = async (date: (row: number) => string, columns?: string) => {
    const text = `x;y\n${lines(60, (row) => `${date(row)};${row}.5`)}`;
    const { decisions } = await open(text, { table: { ...table, columns } });
    return decisions!.find(({ refusal }) => refusal !== undefined)?.refusal;
  };

  test('is not guessed for a new run, which --columns settles', async () => {
    assert.match((await refusalOf(monthly))!, /'x' could have the day .* --columns x=date-dmy/);
    assert.equal(await refusalOf(monthly, 'x=date-dmy'), undefined);
    assert.equal(await refusalOf((row) => monthly(row).replaceAll('/', '.')), undefined);
    assert.equal(await refusalOf((row) => (row === 5 ? '30/1/2001' : monthly(row))), undefined);
    assert.ok(await refusalOf((row) => ['30/1/2001', '1/30/2001'][row] ?? monthly(row)));
  });

  test('of a single row does not have a private run refused', async () => {
    const text = `x;y\n${lines(200, (row) => `${row === 7 ? '1/2/2020' : `2020-01-${10 + (row % 20)}`};${row}.5`)}`;
    const { decisions } = await open(text, { isPrivate: true });
    assert.ok(decisions!.every(({ refusal }) => refusal === undefined));
  });

  test("of a program's dates with points does not follow the others in its call", async () => {
    const inIso = (row: number): string => `2020-01-${10 + (row % 20)}`;
    const [, , mixed] = await readers(inIso, ['02.11.2021', '03/25/2021']);
    const [, , written] = await readers(inIso, ['2021-11-02', '2021-03-25']);
    assert.deepEqual(await mixed!(), await written!());
  });

  for (const isPrivate of [false, true])
    test(`that --columns gives to dates with points holds for other rows${isPrivate ? ' of a private run' : ''}`, async () => {
      const withPoints = (row: number): string => `1.${1 + (row % 12)}.2020`;
      const more = { isPrivate, table: { ...table, columns: 'x=date-mdy' } };
      const read = async (cell: string) =>
        Promise.all((await readers(withPoints, [cell], more)).map((each) => each()));
      assert.deepEqual(await read('01.02.2020'), await read('2020-01-02'));
    });

  test('is not guessed for other rows', async () => {
    const inIso = (row: number): string => `2020-01-${10 + (row % 20)}`;
    const monthFirst = (row: number): string => `1/${1 + (row % 20)}/2020`;
    for (const [trained, cells] of [
      [inIso, ['01/02/2021']],
      [monthFirst, ['01.02.2021']],
      [monthFirst, ['01/02/2021', '13/02/2021']],
      [monthFirst, ['13/01/2021', '01/13/2021', '01/02/2021']],
    ] as const)
      // A program's dates have the order of the training rows.
      for (const read of (await readers(trained, cells)).slice(0, trained === inIso ? 3 : 2))
        await assert.rejects(read(), /could have the day or the month first/, cells.join());
    const [ofTest, ofFile] = await readers(monthFirst, ['01/02/2021']);
    const [, written] = await readers(monthFirst, ['2021-01-02']);
    assert.deepEqual([await ofTest!(), await ofFile!()], [await written!(), await written!()]);
  });
});

describe('cells of ordinary tables', () => {
  for (const [gain, losses] of [
    ['#', ['(159)', '( 1,234.5 )']],
    ['$#', ['($159)', '$   (1,234.50)']],
    ['# €', ['(159 €)', '(1,234.5) €']],
    ['#%', ['(159%)', '(1,234.5)%']],
  ] as const)
    test(`reads ${losses.join(' and ')} as losses`, async () => {
      const cells = [
        ...losses,
        ...Array.from({ length: 30 }, (_, row) => gain.replace('#', `${row}.5`)),
      ];
      const dataset = await open(`x;profit\n${lines(32, (row) => `${row % 5};${cells[row]}`)}`);
      assert.deepEqual(valuesOf(dataset, 'profit').slice(0, 3), [-159, -1234.5, 0.5]);
      assert.ok(dataset.undistinguished!.variants.includes('with all numbers'));
    });

  test('reads the dash of the accounting format as 0', async () => {
    const dataset = await open(`x,y\n1, $ -   \n${lines(30, (row) => `${row % 5}, $  ${row}.5 `)}`);
    assert.deepEqual(valuesOf(dataset, 'y').slice(0, 2), [0, 0.5]);
  });

  test('keeps labels in parentheses as categories', async () => {
    const { fields } = await open(
      `a,b,y\n${lines(30, (row) => `(${row % 2}),(${row % 3}) kind,${row}.5`)}`,
    );
    assert.deepEqual(fields[0]!.names, ['(0)', '(1)']);
    assert.deepEqual(fields[1]!.names, ['(0) kind', '(1) kind', '(2) kind']);
  });

  test('refuses a target with digits that are no number, and leaves out one without', async () => {
    const withCell = (cell: string): string =>
      `x,y\n${lines(40, (row) => `${row % 5},${row}.5`)}1,${cell}\n`;
    for (const cell of ['>100', '159-', '2k'])
      await assert.rejects(open(withCell(cell)), refused(/the target 'y' holds '.*' in line 42/));
    for (const cell of ['', 'unknown', '#DIV/0!'])
      assert.equal((await open(withCell(cell))).count, 40);
  });

  test('reads a few decimals beside a word as numbers, unless they repeat', async () => {
    const valuesIn = async (...cells: string[]): Promise<number[]> =>
      valuesOf(await open(`x,y\n${lines(6, (row) => `${cells[row]},${row}.5`)}`), 'x');
    for (const word of ['inf', 'about 1.5'])
      assert.deepEqual(await valuesIn('1.5', '4', word, '0.25', '7.5', '3'), [
        1.5,
        4,
        NaN,
        0.25,
        7.5,
        3,
      ]);
    assert.deepEqual(await valuesIn('1.5', '1.5', '3+', '2', '2', '1'), [1, 1, 3, 2, 2, 0]);
  });

  test('reads a unit with and without a space in one column', async () => {
    const dataset = await open(
      `x,y\n${lines(40, (row) => `${row}${row < 30 ? '' : ' '}kg,${row % 7}.5`)}`,
    );
    assert.deepEqual(valuesOf(dataset, 'x').slice(28, 32), [28, 29, 30, 31]);
  });

  const kilograms = (row: number): string => `${row}.5 kg`;
  const truth = (row: number): string => ['False', 'True'][row % 2]!;
  const month = (row: number): string => 'Jan Feb Mar Apr May Jun Jul'.split(' ')[row % 7]!;
  const shop = (row: number): string => `S${row % 3}`;
  const repeated = <Item>(...items: Item[]): Item[] => [...items, ...items, ...items];
  for (const [trained, cells, values] of [
    [kilograms, ['116kg', '7  kg', '(3 kg)', '4', 'heavy'], [116, 7, -3, 4, -1]],
    [truth, ['TRUE', 'false', 'True.', 'maybe'], [1, 0, 1, -1]],
    [truth, ['maybe', 'maybe'], [-1, -1]],
    [kilograms, ['90+'], [-1]],
    [month, repeated('Oct', 'Nov', 'Dec'), repeated(-1, -1, -1)],
    [shop, repeated('S7', 'S8', 'S10'), repeated(-1, -1, -1)],
  ] as const)
    test(`evaluate, predict and programs read ${cells.join(', ')} alike`, async () => {
      for (const read of await readers(trained, cells)) assert.deepEqual(await read(), values);
    });

  for (const [trained, cells] of [
    [kilograms, ['116 lb']],
    [kilograms, ['1 kg', '1 lb', '2 lb', '3 lb', '4 lb']],
    [truth, ['1', '0', '1']],
    [truth, ['Yes', 'No']],
    [month, repeated('1', '2', '3')],
    [shop, ['S 0', 'S 1', 'S 2']],
  ] as const)
    test(`all of them refuse ${cells.join(', ')} after ${trained(1)}`, async () => {
      for (const read of await readers(trained, cells))
        await assert.rejects(read, refused(/cannot read the column 'x' .* It has learned/));
    });

  test('evaluate and predict take the order of dates from their file', async () => {
    const [evaluate, predict] = await readers(
      (row) => `${1 + (row % 12)}/${1 + ((7 * row) % 28)}/2021`,
      ['02/03/2021', '25/03/2021', '26/03/2021'],
    );
    assert.deepEqual((await evaluate!()).slice(1, 3), [3, 2]);
    assert.deepEqual(await evaluate!(), await predict!());
  });
});

describe('remarks beside a table', () => {
  for (const padding of [',', ',,'])
    for (const at of [0, 8, 150])
      test(`leaves out one in row ${at} behind '${padding}'`, async () => {
        const line = (row: number): string =>
          `${row % 23}.5,${'ab'[row % 2]},${row % 17}.25${padding}${row === at ? 'checked' : ''}`;
        const dataset = await open(
          `Homes,,${padding}\nsize,kind,price${padding}\n${lines(200, line)},,${padding}end\n`,
        );
        assert.deepEqual(
          [dataset.count, dataset.fields.map(({ name }) => name)],
          [200, ['size', 'kind', 'price']],
        );
        assert.match(said(dataset), /Cells beside the table are left out, such as 'checked'/);
      });

  test('keeps a named column that is mostly empty, below a title', async () => {
    const line = (row: number): string =>
      `${row % 23}.5,${row % 17}.25,${row % 9 === 8 ? 'ab'[row % 2] : ''}`;
    const { fields } = await open(`Homes,sold,\nsize,price,note\n${lines(60, line)}`);
    assert.deepEqual(
      fields.map(({ name }) => name),
      ['size', 'price', 'note'],
    );
  });

  test('a run that has taken them for a column keeps its columns', async () => {
    const row = (at: number): string => `${at % 23}.5,${at % 17}.25,${at === 8 ? 'checked' : ''}`;
    const request = { split: 'train', table: { ...table, target: 'column2' } } as const;
    // For that run, the names and the rows above the remark were a title.
    const asRead = await folderWith({ 'a.csv': `\n${lines(40, (at) => (at < 8 ? '' : row(at)))}` });
    const { count, fields, stored } = await loadAsRun({ ...request, path: asRead });
    const earlier = {
      classes: {},
      lacksLabels: false,
      wasSplitByPosition: false,
      unverifiable: [],
    };
    const resumed = await loadDataset({
      ...request,
      path: await folderWith({ 'a.csv': `size,price,\n${lines(40, row)}` }),
      stored: { ...stored, earlier },
    });
    assert.deepEqual([resumed.count, resumed.fields.length], [count, fields.length]);
    assert.deepEqual(valuesOf(resumed, 'column2').slice(0, 2), [8.25, 9.25]);
  });

  test('still refuses a stray separator', async () => {
    await assert.rejects(
      open(`x,y,\n${lines(30, (row) => `${row},${row % 7},`)}1,2,5,\n`),
      refused(/line 32 has 3 columns/),
    );
  });
});

/** A workbook with these rows in its sheets. The style 1 is that of dates. */
function workbook(sheets: readonly string[], properties = ''): Uint8Array {
  const links = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';
  const each = (tag: (index: number) => string): string => sheets.map((_, at) => tag(at)).join('');
  const parts = {
    'xl/workbook.xml': `<workbook xmlns:r="${links}"><workbookPr ${properties}/><sheets>${each((at) => `<sheet name="S${at}" sheetId="${at}" r:id="r${at}"/>`)}</sheets></workbook>`,
    'xl/_rels/workbook.xml.rels': `<Relationships>${each((at) => `<Relationship Id="r${at}" Type="${links}/worksheet" Target="worksheets/${at}.xml"/>`)}</Relationships>`,
    'xl/styles.xml':
      '<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs></styleSheet>',
    ...Object.fromEntries(
      sheets.map((rows, at) => [
        `xl/worksheets/${at}.xml`,
        `<worksheet><sheetData>${rows}</sheetData></worksheet>`,
      ]),
    ),
  };
  return zipSync(
    Object.fromEntries(Object.entries(parts).map(([name, xml]) => [name, strToU8(xml)])),
  );
}

async function cellsIn(path: string): Promise<string[]> {
  const cells: string[] = [];
  await forEachRow(await sniffTable([path], undefined), (row) => cells.push(...row.cells));
  return cells;
}

describe('workbooks and Parquet', () => {
  const name = '<row r="1"><c r="A1" t="str"><v>day</v></c></row>';
  const dated = (attribute: string, value: number | string): string =>
    `${name}<row r="2"><c r="A2" ${attribute}><v>${value}</v></c></row>`;
  const read = async (book: Uint8Array): Promise<string[]> =>
    cellsIn(join(await folderWith({ 'a.xlsx': book }), 'a.xlsx'));

  test('reads dates as the sheet shows them', async () => {
    for (const [rows, properties, cell] of [
      [dated('s="1"', 42_735), 'date1904="true"', '2021-01-01'],
      [dated('s="1"', 42_735), 'date1904="1"', '2021-01-01'],
      [dated('s="1"', 44_197), 'date1904="false"', '2021-01-01'],
      [dated('s="1"', 44_197.416_666_666_664), '', '2021-01-01T10:00:00'],
      [dated('t="d"', '2021-01-01T10:00:00'), 'date1904="true"', '2021-01-01T10:00:00'],
      [dated('t="d"', '10:30:00'), '', '10:30:00'],
    ] as const)
      assert.deepEqual(await read(workbook([rows], properties)), [cell]);
  });

  test('limits the cells of all sheets together, however their places are written', async () => {
    const rows = dated('', 5);
    assert.deepEqual(await read(workbook([`${rows}<row r="2000000000"/>`])), ['5']);
    const far = `<row r='2000'><c t="n" r='XFD2000'><v>1</v></c></row>`;
    for (const sheets of [[rows, far, far], [`${rows}<row r="2000000000"></row>`]])
      await assert.rejects(read(workbook(sheets)), refused(/span more than 33 million cells/));
    await assert.rejects(read(workbook([`${rows}<row r="2e9"></row>`])), refused(/is no place/));
  });

  test('reads LZ4 with a column that is empty in a row group', async () => {
    const path = fileURLToPath(
      new URL('../../../../test/fixtures/tables/lz4.parquet', import.meta.url),
    );
    assert.deepEqual(await cellsIn(path), ['1', '', '2', '', '3', 'a', '4', 'b']);
  });

  test('refuses partitions with the way to join them', async () => {
    const part = new Uint8Array(parquetWriteBuffer({ columnData: [{ name: 'x', data: [1, 2] }] }));
    const path = await folderWith({
      'sales/year=2020/region=north/part-0.parquet': part,
      'sales/year=2021/region=north/part-0.parquet': part,
    });
    for (const folder of [path, join(path, 'sales')])
      await assert.rejects(
        loadDataset({ path: folder, split: 'train' }),
        refused(/sales is a table in partitions.*partitioning="hive"/),
      );
  });
});

describe('mutated tables', () => {
  /** All that a run gets of a file. Each has a new path, so that nothing is remembered. */
  async function outcomeOf(name: string, file: Uint8Array): Promise<unknown> {
    const folder = await folderWith({ [name]: file });
    try {
      const dataset = await loadDataset({ path: join(folder, name), split: 'train', table });
      return dataset.fields.map((field) => [
        field.name,
        field.names,
        valuesOf(dataset, field.name),
      ]);
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      throw new LockstepError(error.code, error.message.replaceAll(folder, ''));
    }
  }

  test('a file of text is refused, or always read alike', () =>
    checkMutations(
      [
        `Title,,,\nx,"a ""b"" c",y,\n${lines(8, (row) => `(${row}.5),"k\n${row % 2}",$${row},`)}`,
        `day;weight;y\n${lines(8, (row) => `1${row}.03.2021;${row},5 kg;${row % 2}`)}`,
        lines(8, (row) => ` ${row % 3}.5  ${row % 5}\t${row}.25 `),
      ].map((text) => strToU8(text)),
      (file) => outcomeOf('a.csv', file),
      { runs: 400 },
    ));

  test('so is a workbook, with damage in its sheet or in its archive', async () => {
    const rows = lines(6, (row) => {
      const line = row + 1;
      return `<row r="${line}"><c r="A${line}" s="1"><v>${44_197 + row}</v></c><c r="B${line}"><v>${row % 4}.5</v></c></row>`;
    });
    const inSheet = (xml: Buffer): Promise<unknown> =>
      outcomeOf('a.xlsx', workbook([xml.toString()]));
    await checkMutations([strToU8(rows)], inSheet, { runs: 100 });
    await checkMutations([workbook([rows])], (file) => outcomeOf('a.xlsx', file), { runs: 100 });
  });
});

describe('names of fields', () => {
  test('numbers equal names, and trims long runs of underscores', () => {
    const names = ['量', 'column__3', '宽', '高', `a${'_'.repeat(200_000)}b_`];
    assert.deepEqual(fieldNames(names.map((name) => ({ name }))), [
      'column_',
      'column__3',
      'column__2',
      'column__4',
      `a${'_'.repeat(55)}`,
    ]);
  });
});
