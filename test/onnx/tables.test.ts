/**
 * One schema says how a table's cells are read and written. For seeded tables in all forms, training,
 * `coordinator predict` and the export's `predict.py` read the same values, and synthetic rows are
 * read back as they were generated.
 */
import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  type DataRequest,
  exportedSchemaOf,
  featuresOfDate,
  knownTableOf,
  loadDataset,
  originOfInput,
  sampleSourceFor,
} from '@lockstep/data';
import type { DataInput, GeneratedColumn } from '@lockstep/shared';
import { csvLine, printRowInPython } from '../../packages/outputs/src/common/csv-lines.ts';
import { tablePrograms } from '../../packages/outputs/src/table/onnx/programs.ts';
import { loadAsRun, said, valuesOf, writeFiles } from '../../packages/data/src/testing.ts';
import { encodeCsv } from '../../packages/outputs/src/table/csv.ts';
import { isLong } from '../support/form.ts';
import { bins, root, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { randomTable } from '../fixtures/random-tables.ts';
import { noRuntime, outputOf, python } from './runtimes.ts';

const seeds = Array.from({ length: isLong ? 100 : 25 }, (_, seed) => seed);
const coordinator = (...args: string[]): Promise<string> =>
  outputOf(process.execPath, bins.coordinator, ...args);

async function folderFor(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  return folder;
}

/** The encodings of the random tables, by their paths. */
const encodings = new Map<string, string | undefined>();

function dataFlags(path: string): string[] {
  const encoding = encodings.get(path);
  return ['--data', path, ...(encoding === undefined ? [] : ['--encoding', encoding])];
}

async function writeTable(folder: string, seed: number): Promise<string> {
  const { name, bytes, encoding } = randomTable(seed);
  encodings.set(join(folder, name), encoding);
  await writeFile(join(folder, name), bytes);
  return join(folder, name);
}

/** What the model of these tests gets for a missing cell. */
const missing = -1;

/** What a model gets of a table in training and from `predict`, and what its export would carry. */
async function readingsOf(path: string, table: DataRequest['table']) {
  const encoding = encodings.get(path);
  const dataset = await loadAsRun({
    path,
    encoding,
    split: 'train',
    table: { hasTarget: true, ...table },
  });
  const known = knownTableOf(dataset.stored);
  const fields = dataset.fields.filter(({ isTarget }) => isTarget !== true);
  const inputs = fields.map(
    ({ name, shape, dtype, names }) =>
      ({ name, spec: { shape, dtype, names, missing } }) as DataInput,
  );
  const predicted = fields.map((): number[] => []);
  for await (const { sample } of (await sampleSourceFor(inputs, { known }).open(path, { encoding }))
    .samples) {
    assert.ok('values' in sample);
    sample.values.forEach((values, input) => predicted[input]!.push(...Array.from(values)));
  }
  const columnOf = (input: DataInput): unknown =>
    (originOfInput(input, { known }) as { column: unknown }).column;
  const schema = {
    ...exportedSchemaOf(known, {}),
    inputs: Object.fromEntries(inputs.map((input) => [input.name, columnOf(input)])),
  };
  const classes = Object.fromEntries(fields.map(({ name, names }) => [name, names]));
  const trained = fields.map(({ name }) =>
    valuesOf(dataset, name).map((value) => (Number.isNaN(value) ? missing : value)),
  );
  return { fields, trained, predicted, call: [path, schema, classes, encoding] };
}

const readAll = `import json, sys
from read_table import read_inputs
print(json.dumps([read_inputs(*call) for call in json.load(open(sys.argv[1], encoding="utf-8"))]).replace("NaN", "null"))`;

/** Reads `synthetic` as the test split of the table at `path`, that is, by its schema. */
async function readBack(path: string, synthetic: Uint8Array) {
  const folder = `${path}-splits`;
  await mkdir(folder);
  await writeFile(join(folder, `train${/\.csv.*/.exec(path)![0]}`), await readFile(path));
  await writeFile(join(folder, 'test.csv'), Buffer.concat([Buffer.from('\ufeff'), synthetic]));
  const request = {
    path: folder,
    encoding: encodings.get(path),
    table: { isGenerated: true, isPreferred: true },
  };
  return {
    real: await loadAsRun({ ...request, split: 'train' }),
    back: await loadDataset({ ...request, split: 'test' }),
  };
}

describe('tables in ONNX exports', () => {
  test(
    'training, predict and read_table.py read the same values',
    { skip: noRuntime },
    async (t) => {
      const folder = await folderFor(t);
      const fixture = (name: string): string => join(root, 'test/fixtures/tables', name);
      const written = async (name: string, line: (row: number) => string, header = '') => {
        const lines = Array.from({ length: 30 }, (_, row) => `${line(row)}\n`);
        await writeFile(join(folder, name), header + lines.join(''));
        return join(folder, name);
      };
      const tables: (readonly [path: string, choices?: DataRequest['table']])[] = [
        [await written('unnamed.data', (row) => `${row % 7}.5,${'abc'[row % 3]},${row}.25`)],
        [
          await written(
            'words.csv',
            (row) => `${'xy'[row % 2]},${'abc'[row % 3]},${'pq'[row % 2]}`,
          ),
        ],
        [
          await written(
            'spaces.txt',
            (row) => `  ${row % 7}.5   ${row % 5}  1${row % 4}\t${row}.25`,
          ),
        ],
        [await written('twice.csv', (row) => `${row % 7},${row % 5},${row}.5`, 'x,x,y\n')],
        [await written('years.csv', (row) => `${row % 7},${row % 5},${row}.5`, '2020,2021,2022\n')],
        [await written('said.csv', (row) => `${row % 7}:${row}.5`, 'sep=:\nx:y\n')],
        [await written('lines.csv', (row) => `" a\n${row % 3}",${row}.5`, 'x,y\n')],
        [
          await written('marks.csv', (row) => `"1,${100 + row}",${row}`, 'x,y\n'),
          { decimal: 'comma' },
        ],
        [
          await written('days.csv', (row) => `0${1 + (row % 9)}/02/2021,${row}.5`, 'x,y\n'),
          { columns: 'x=date-dmy' },
        ],
        [
          await written(
            'accounts.csv',
            (row) =>
              `${row % 4 ? row : `(${row}.5)`};${['$ -', `$  ${row}.5`, `$(${row})`][row % 3]};${row}${row % 2 ? ' ' : ''}kg;${row % 7}.5;;${row === 3 ? 'checked' : ''}`,
            'gain;cash;weight;y;;\n',
          ),
        ],
        [fixture('cars.xlsx'), { target: 'origin' }],
        [fixture('types.parquet'), { target: 'day', columns: 'day=category' }],
      ];
      for (const seed of seeds) tables.push([await writeTable(folder, seed)]);
      const all: Awaited<ReturnType<typeof readingsOf>>[] = [];
      for (const [path, choices] of tables) all.push(await readingsOf(path, choices));

      await writeFiles(folder, tablePrograms(''));
      await writeFile(join(folder, 'read_all.py'), readAll);
      await writeFile(join(folder, 'calls.json'), JSON.stringify(all.map(({ call }) => call)));
      const inPython = JSON.parse(
        await outputOf(python, join(folder, 'read_all.py'), join(folder, 'calls.json')),
      ) as Record<string, (number | string | null)[]>[];
      for (const [index, { fields, trained, predicted }] of all.entries())
        for (const [input, { name, names, isDate }] of fields.entries()) {
          const exported = inPython[index]![name]!.flatMap((value) =>
            typeof value === 'string'
              ? names!.indexOf(value)
              : (isDate ? featuresOfDate((value ?? NaN) * 1000) : [value ?? NaN]).map((number) =>
                  Number.isNaN(number) ? missing : Math.fround(number),
                ),
          );
          const location = { path: tables[index]![0], name };
          assert.deepEqual(
            { ...location, values: predicted[input] },
            { ...location, values: trained[input] },
          );
          assert.deepEqual(
            { ...location, values: exported },
            { ...location, values: predicted[input] },
          );
        }
    },
  );

  test('predict.py writes text as predict does', { skip: noRuntime }, async (t) => {
    const cells = ['=1+1', '@home', ' +A1', '-1.5', '-5%', 'a;=1', 'say "no"', '＝1', 'Köln'];
    const program = join(await folderFor(t), 'print.py');
    await writeFile(
      program,
      `import re, sys\n${printRowInPython}\nprint_row(${JSON.stringify(cells)})`,
    );
    assert.equal((await outputOf(python, program)).trim(), csvLine(cells, ',').trim());
  });

  test('rows round-trip through their schema', async (t) => {
    const folder = await folderFor(t);
    for (const seed of seeds) {
      const path = await writeTable(folder, seed);
      const table = { isGenerated: true, isPreferred: true };
      const real = await loadAsRun({ path, encoding: encodings.get(path), split: 'train', table });
      const columns = real.fields.map(
        ({ name, storedName = name, names, isDate, writing }) =>
          ({
            name: storedName,
            names,
            format: isDate ? { date: 'minute' } : writing,
          }) as GeneratedColumn,
      );
      // A model generates the first number of a date, and NaN for a missing category.
      const generated = real.fields.map(({ name, names, shape: [width = 1] }) =>
        valuesOf(real, name)
          .filter((_, at) => at % width === 0)
          .map((value) => (names !== undefined && value < 0 ? NaN : value)),
      );
      const rows = generated[0]!.flatMap((_, row) => generated.map((values) => values[row]!));
      const names = columns.map(({ name }) => name);
      const csv = encodeCsv(
        Float32Array.from(rows),
        names,
        columns,
        knownTableOf(real.stored).schema,
      );
      const { back } = await readBack(path, csv);
      for (const {
        name,
        shape: [width = 1],
      } of real.fields) {
        const [found, wanted] = [back, real].map((dataset) => ({
          seed,
          name,
          values: valuesOf(dataset, name).filter((_, at) => at % width === 0),
        }));
        assert.deepEqual(found, wanted);
      }
    }
  });

  for (const seed of isLong ? [1, 2] : [1]) {
    test(
      `predict.py matches coordinator predict for random table ${seed}`,
      { skip: noRuntime },
      async (t) => {
        const folder = await folderFor(t);
        const data = await writeTable(folder, seed);
        const args = ['--recipe', 'numbers', ...dataFlags(data), '--steps', '10'];
        const ofRun = ['--run-dir', (await trainHere(t, { backendOf: wasm, args })).directory];
        await coordinator('export', ...ofRun, '--format', 'onnx', '--to', join(folder, 'onnx'));
        const [found, wanted] = [
          await outputOf(python, join(folder, 'onnx/predict.py'), ...dataFlags(data).slice(1)),
          await coordinator('predict', ...ofRun, '--backend', 'wasm', ...dataFlags(data)),
        ].map((csv) =>
          csv.match(/\d+([.,]\d+)?(?="?$)/gm)!.map((cell) => Number(cell.replace(',', '.'))),
        );
        assert.deepEqual([found!.length, new Set(wanted).size > 30], [60, true]);
        for (const [row, answer] of wanted!.entries())
          assert.ok(Math.abs(found![row]! / answer - 1) < 1e-4, `${found![row]} is not ${answer}`);
      },
    );

    test(`the synthetic rows of random table ${seed} conform to its schema`, async (t) => {
      const folder = await folderFor(t);
      const data = await writeTable(folder, seed);
      const args = ['--recipe', 'table', ...dataFlags(data), '--steps', '3', '--grid-every', '0'];
      const ofRun = [
        '--run-dir',
        (await trainHere(t, { backendOf: wasm, args })).directory,
        '--backend',
        'wasm',
      ];
      await coordinator('sample', ...ofRun, '--count', '200', '--to', join(folder, 'samples'));
      const csv = await readFile(join(folder, 'samples/samples.csv'));
      const { real, back } = await readBack(data, csv);
      const described = ({ fields }: typeof back) =>
        fields.map(({ name, names }) => ({ name, names }));
      assert.deepEqual([back.count, described(back)], [200, described(real)]);
      assert.doesNotMatch(said(back), /read as missing/);
      const { separator } = knownTableOf(real.stored).schema!;
      assert.ok(csv.toString().startsWith(`id${separator}count`));
      assert.ok(csv.toString().includes(`\n200${separator}`));
    });
  }
});
