/** New rows that were saved in another way than those of training, for `predict` and `predict.py`. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  exportedSchemaOf,
  featuresOfDate,
  knownTableOf,
  originOfInput,
  sampleSourceFor,
} from '@lockstep/data';
import { type DataInput, decodeText, listEncodings } from '@lockstep/shared';
import { loadAsRun, writeFiles } from '../../packages/data/src/testing.ts';
import { tablePrograms } from '../../packages/outputs/src/table/onnx/programs.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { noRuntime, outputOf, python } from './runtimes.ts';

/** Gives each of the `calls` to a function of Python. Where that exits, the result is its message. */
async function inPython(
  t: TestContext,
  body: string,
  calls: readonly unknown[][],
): Promise<unknown[]> {
  const folder = await temporaryDirectory(t);
  const program = `from read_table import *
def attempt(call):
    try:
        return (${body})(*call)
    except SystemExit as error:
        return str(error)
print(json.dumps(list(map(attempt, json.load(open(sys.argv[1], encoding="utf-8"))))).replace("NaN", "null"))`;
  await writeFiles(folder, {
    ...tablePrograms(''),
    'all.py': program,
    'calls.json': JSON.stringify(calls),
  });
  return JSON.parse(
    await outputOf(python, join(folder, 'all.py'), join(folder, 'calls.json')),
  ) as unknown[];
}

const missing = -1;
const linesOf = (header: string, line: (row: number) => string): string =>
  [header, ...Array.from({ length: 12 }, (_, row) => line(row)), ''].join('\n');
const points = linesOf('cost,grade,y', (row) => `"4,${100 + row}.50",${row}.5,${row}.25`);
const commas = linesOf('cost;grade;y', (row) => `4.${100 + row},50 €;${row},5;${row},25`);
const monthFirst = linesOf('day,y', (row) => `1.${10 + row}.2020,${row}.25`);
const times = (unit: string): string => join(root, `test/fixtures/tables/times-${unit}.parquet`);
const featuresAt = (...times: string[]): number[] =>
  times.flatMap((time) => featuresOfDate(Date.parse(`${time}Z`)).map(Math.fround));

/** A training table, new rows, and the first values that the model gets of the first column. */
const cases: readonly (readonly [trained: string, asked: string, wanted: number[] | RegExp])[] = [
  [points, 'cost,grade\n"4,500",5.5\n', [4500]],
  [points, 'cost,grade\n"4,500","5,5"\n', /'4,500'.* Write all numbers with a decimal point/],
  [points, 'cost;grade\n4,500;5,5\n', /with a decimal point/],
  [points, 'cost,grade\n"4,500",1\n"5,5",1\n', /with a decimal point/],
  [points, 'cost,grade\n"4,500","5,5"\n"5,5",1\n7.5,1\n', [4500, 5.5, 7.5]],
  [points, 'cost;grade\n4,500;1\n5,5;1\n', [4.5, 5.5]],
  [commas, 'cost;grade\n4.500 €;5\n', [4500]],
  [commas, 'cost;grade\n4.500 €;5.5\n', /with a decimal comma/],
  [commas, 'cost,grade\n4.500,5\n', [4.5]],
  [points, '\ufeff"cost","grade"\n1,2\n'.repeat(2), [1, 1]],
  [points, 'cost,grade\n$,m\n1,2\n3,4\n'.repeat(2), [1, 3, 1, 3]],
  [points, 'cost,grade\n1,2\ngrade,cost\n2,1\n', /second header/],
  [monthFirst, 'day,other\n01.02.2020,1\n', featuresAt('2020-01-02T00:00')],
  [times('ms'), times('ns'), featuresAt('2024-03-10T01:00', '2024-03-10T03:00')],
  [times('ns'), times('ms'), featuresAt('2024-03-10T01:00')],
];

describe('other tables than that of training', { skip: noRuntime }, () => {
  test('predict and read_table.py read or refuse the same cells', async (t) => {
    const folder = await temporaryDirectory(t);
    const pathOf = async (content: string, name: string): Promise<string> => {
      if (!content.includes('\n')) return content;
      await writeFile(join(folder, name), content);
      return join(folder, name);
    };
    const calls: unknown[][] = [];
    const checks: ((found: unknown) => void)[] = [];
    for (const [index, [trained, asked, wanted]] of cases.entries()) {
      const table = {
        hasTarget: true,
        ...(trained.endsWith('.parquet') && { columns: 'code=category,amount=category' }),
      };
      const dataset = await loadAsRun({
        path: await pathOf(trained, `${index}.csv`),
        split: 'train',
        table,
      });
      const known = knownTableOf(dataset.stored);
      const fields = dataset.fields.filter(({ isTarget }) => !isTarget);
      const inputs = fields.map(
        ({ name, shape, dtype, names }) =>
          ({ name, spec: { shape, dtype, names, missing } }) as DataInput,
      );
      const path = await pathOf(asked, `${index}-new.csv`);
      const read = async (file: string): Promise<number[][]> => {
        const { samples } = await sampleSourceFor(inputs, { known }).open(file, {}, 99);
        for await (const { sample } of samples)
          if ('values' in sample) return sample.values.map((each) => Array.from(each));
        return [];
      };
      const columns = inputs.map((input) => [
        input.name,
        (originOfInput(input, { known }) as { column: unknown }).column,
      ]);
      const schema = {
        ...exportedSchemaOf(known, {}),
        inputs: Object.fromEntries(columns) as unknown,
      };
      calls.push([
        path,
        schema,
        Object.fromEntries(fields.map(({ name, names }) => [name, names])),
      ]);
      if (wanted instanceof RegExp) {
        await assert.rejects(read(path), wanted);
        checks.push((found) => assert.match(found as string, wanted));
        continue;
      }
      const values = await read(path);
      assert.deepEqual(values[0]!.slice(0, wanted.length), wanted, asked);
      if (trained.endsWith('.parquet')) assert.deepEqual(values, await read(trained));
      checks.push((found) => {
        const exported = fields.map(({ name, names, isDate }) =>
          (found as Record<string, (number | string | null)[]>)[name]!.flatMap((value) =>
            typeof value === 'string'
              ? names!.indexOf(value)
              : (isDate ? featuresOfDate((value ?? NaN) * 1000) : [value ?? NaN]).map((number) =>
                  Number.isNaN(number) ? missing : Math.fround(number),
                ),
          ),
        );
        assert.deepEqual(exported, values, asked);
      });
    }
    for (const [index, found] of (await inPython(t, 'read_inputs', calls)).entries())
      checks[index]!(found);
  });

  test('read_table.py decodes each encoding as Lockstep does', async (t) => {
    const folder = await temporaryDirectory(t);
    const samples = [
      ['euc-jp', 'a1c1a1dd8fb0a18eb1ada1'],
      ['iso-2022-jp', '1b244221411b284a5c7e1b2849311b284241'],
      ['Big5', 'a145a3e1f9d68862'],
      ['gbk', '80a6d9813081308135f43790308130'],
      ['windows-31j', '8160815c5cb1fa40'],
      ['windows-949', '8141b0a1'],
      ['cp65001', 'c3a9'],
      ['utf-8-sig', 'c3a9'],
      ['utf-16', '61006200e400'],
      ['utf-32', '0000006100000062'],
      ['ucs-2', '61006200e400'],
    ];
    // Of the other encodings, every byte that is a character by itself.
    for (const [name] of listEncodings().filter((names) => !/utf|cesu|2022/.test(names.join()))) {
      const all = Array.from({ length: 224 }, (_, at) => 32 + at);
      const bytes = all.filter((byte) => decodeText(Uint8Array.of(byte), name) !== '\ufffd');
      if (bytes.some((byte) => byte > 127))
        samples.push([name!, Buffer.from(bytes).toString('hex')]);
    }
    const calls = samples.map(([name], index) => [join(folder, String(index)), name]);
    await writeFiles(
      folder,
      Object.fromEntries(samples.map(([, hex], index) => [index, Buffer.from(hex!, 'hex')])),
    );
    const texts = await inPython(t, 'text_of', calls);
    for (const [index, [name, hex]] of samples.entries())
      assert.equal(texts[index], `${decodeText(Buffer.from(hex!, 'hex'), name)}\n`, name);
  });
});
