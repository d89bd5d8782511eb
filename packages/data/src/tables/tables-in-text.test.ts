/**
 * Tables as UCI's repository has them: under any ending, without names, and with a test split
 * beside them.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { type DataInput, LockstepError } from '@lockstep/shared';
import { sampleSourceFor } from '../inputs/sample-source.ts';
import { knownTableOf } from '../loading/stored-data.ts';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset } from '../plan-data.ts';
import { loadAsRun, refused, valuesOf, writeFiles } from '../testing.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-tables-in-text-'));
after(() => rm(directory, { recursive: true }));

async function folderWith(files: Parameters<typeof writeFiles>[1]): Promise<string> {
  const folder = await mkdtemp(join(directory, 'files-'));
  await writeFiles(folder, files);
  return folder;
}

const lines = (lineOf: (row: number) => string, count = 12): string =>
  Array.from({ length: count }, (_, row) => `${lineOf(row)}\n`).join('');
const numbers = (separator: string, count?: number): string =>
  lines((row) => [row / 4, 9.5 - row, row % 2].join(separator), count);
const table = { hasTarget: true };

describe('tables in text files', () => {
  for (const [name, content, testName] of [
    ['banknotes.txt', numbers(',')],
    ['airfoil.dat', numbers(' ')],
    ['seeds.txt', numbers('\t').replace('0.5\t', '0.5\t\t')],
    ['pendigits.tra', numbers(', '), 'pendigits.tes'],
    ['sat.trn', numbers(' '), 'sat.tst'],
    ['SPECT.train', numbers(','), 'SPECT.test'],
    ['adult.data', numbers(','), 'adult.test'],
  ] as const)
    test(`detects ${name} as a table, alone and in its folder`, async () => {
      const folder = await folderWith({
        [name]: content,
        'about.names': 'Some words.',
        ...(testName && { [testName]: numbers(',', 5) }),
      });
      for (const path of [folder, join(folder, name)]) {
        assert.equal((await describeData(path)).kind, 'numbers');
        const dataset = await loadDataset({ path, split: 'train', table });
        assert.deepEqual([dataset.count, dataset.fields.length], [12, 3]);
        const { stored } = await loadAsRun({ path, split: 'train', table });
        assert.equal(
          (await loadDataset({ path, split: 'train', table, stored })).computeSha256(),
          dataset.computeSha256(),
        );
        if (testName)
          assert.equal((await loadDataset({ path, split: 'test', table, stored })).count, 5);
      }
    });

  test('treats arithmetic lines and number lists as text, and rejects ARFF', async () => {
    for (const text of [lines((row) => `${row} + 1 = ${row + 1}`, 50), lines(String, 50)])
      assert.equal((await describeData(await folderWith({ 'a.txt': text }))).kind, 'text');
    const folder = await folderWith({ 'rice.arff': `@relation rice\n@data\n${numbers(',')}` });
    for (const path of [folder, join(folder, 'rice.arff')])
      await assert.rejects(describeData(path), refused(/Save the table as CSV/));
  });

  test('does not mistake a data module with numeric rows for a table', async () => {
    const split = '{ length: 1, read: () => ({ x: Float32Array.of(rows[0][1]) }) }';
    const code = `const rows = [\n${lines(() => '[1, 2, 3, 4, 5, 6, 7, 8],')}];\nexport default { fields: { x: { shape: [], dtype: 'float32' } }, splits: { train: ${split} } };`;
    const path = join(await folderWith({ 'a.mjs': code }), 'a.mjs');
    assert.deepEqual(valuesOf(await loadDataset({ path, split: 'train' })), [2]);
  });

  test("ignores a trailing period in the test split's class names", async () => {
    const people = (end: string): string =>
      lines((row) => `${row * 3}, ${row / 2}, ${row % 3 === 0 ? '>50K' : '<=50K'}${end}`);
    const path = await folderWith({
      'adult.data': people(''),
      'adult.test': `|1x3 Cross validator\n${people('.')}`,
    });
    const labelsOf = async (split: 'train' | 'test') =>
      valuesOf(await loadDataset({ path, split, table }), 'column3');
    assert.deepEqual(await labelsOf('test'), await labelsOf('train'));
  });

  test('headerless new rows take the training columns, with or without the target', async () => {
    const training = lines(
      (row) => ['p,flat,red', 'e,bell,brown', 'p,bell,red', 'e,flat,red'][row % 4]!,
    );
    const folder = await folderWith({
      'a.data': training,
      'one.test': 'bell,red\n',
      'all.txt': training,
    });
    const { fields, stored } = await loadAsRun({
      path: join(folder, 'a.data'),
      split: 'train',
      table: { ...table, target: 'column1' },
    });
    const inputs = fields
      .slice(1)
      .map(
        ({ name, names }) =>
          ({ name, spec: { shape: [], dtype: 'int32', names } }) as unknown as DataInput,
      );
    const source = sampleSourceFor(inputs, {
      known: knownTableOf(stored),
    });
    const read = async (name: string): Promise<string[]> => {
      const rows: string[] = [];
      for await (const { sample } of (await source.open(join(folder, name))).samples)
        rows.push(
          sample instanceof LockstepError
            ? sample.message
            : sample.values.map((values) => values[0]).join(),
        );
      return rows;
    };
    assert.deepEqual(await read('one.test'), ['0,1']);
    assert.deepEqual((await read('all.txt')).slice(0, 2), ['1,1', '0,0']);
  });
});
