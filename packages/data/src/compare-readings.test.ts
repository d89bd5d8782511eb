import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { dataInputs, type DataSpecs, sha256 } from '@lockstep/shared';
import { withVariant } from './common/dataset.ts';
import { createListings } from './common/listings.ts';
import { compareReadings } from './compare-readings.ts';
import { hasTestSplit, openDataset } from './loading/open-dataset.ts';
import type { EarlierReading } from './loading/stored-data.ts';
import { createFolders, type Files, filesFor, numbered, testedKinds } from './loading/testing.ts';
import { loadDataset, planData, type PlanRequest } from './plan-data.ts';
import { refused, textRecipe, valuesOf } from './testing.ts';

const folderOf = await createFolders();

interface EarlierRun extends Partial<PlanRequest> {
  readonly sha256: string;
  readonly samples?: number;
  readonly earlier?: Partial<EarlierReading>;
  readonly data?: DataSpecs['data'];
  readonly areOtherFiles?: boolean;
}

/** Resumes a run without a spec. Data of one file is named by that file. */
async function resume(files: Files, run: EarlierRun) {
  const [name, other] = Object.keys(files);
  const path = join(await folderOf(files), other === undefined ? name! : '');
  const earlier = {
    classes: {},
    lacksLabels: false,
    wasSplitByPosition: true,
    unverifiable: [],
    ...run.earlier,
  };
  const stored = { reading: 4, earlier, decisions: [] };
  const { recipe = run.data && { name: 'r', data: run.data } } = run;
  const plan = await planData({ ...run, path, split: 'train', recipe, stored });
  const trained = {
    stored,
    sha256: run.sha256,
    samples: run.samples,
    inputs: dataInputs(recipe ?? {}),
    areOtherFiles: async () => run.areOtherFiles === true,
  };
  const { change, spec = plan.spec } =
    (await compareReadings(plan, trained, createListings())) ?? {};
  return { change, spec, plan: { ...plan, spec }, dataset: await openDataset({ ...plan, spec }) };
}

const rows = (count: number, cellsOf: (row: number) => unknown[]): string =>
  numbered(count, (row) => `${cellsOf(row).join()}\n`).join('');
const sales = `item,amount\n${rows(8, (row) => [row % 2 ? 'tea' : 'milk', 3])}`;
const withTotals = `${sales}Total,24\n`;
const heldOutSingly = (table: string, share: number): string =>
  withVariant(sha256(table), `without ${share}`);

describe('a run that infers its spec again', () => {
  test('has no change if it gets the same samples', async () => {
    const { change, spec } = await resume(
      { 'a.csv': sales },
      { sha256: sha256(sales), samples: 8 },
    );
    assert.deepEqual([change, spec.hasLearnedTest], [undefined, undefined]);
  });

  test('leaves out a row of totals, and keeps the numbers of its categories', async () => {
    const names = ['Total', 'milk', 'tea'];
    const { change, dataset } = await resume(
      { 'a.csv': withTotals },
      {
        sha256: sha256(withTotals),
        samples: 9,
        data: { item: { shape: [], dtype: 'int32', classes: 3, names } },
        earlier: { classes: { item: names } },
      },
    );
    assert.deepEqual([change?.before.samples, change?.after.samples], [9, 8]);
    assert.deepEqual(valuesOf(dataset, 'item'), [1, 2, 1, 2, 1, 2, 1, 2]);
  });

  for (const [what, table, count] of [
    ['units below the names', `age,size\n,cm\n${rows(30, (row) => [row, row / 2])}`, 30],
    ['units with a dash', `age,size\n-,cm\n${rows(30, (row) => [row, row / 2])}`, 30],
    ['years as names', `2019,2020,2021\n${rows(30, (row) => [row, row / 2, row / 4])}`, 30],
    [
      'a first row of words',
      rows(30, (row) => [row, row % 2 ? 'l' : 'r', row % 3 ? 'n' : 'y']),
      30,
    ],
  ] as const)
    test(`tells the reading of ${what} from a changed file`, async () => {
      const run = { sha256: sha256(table) };
      assert.equal((await resume({ 'a.csv': table }, run)).change?.after.samples, count);
      const edited = table.replace('\n17,', '\n71,');
      assert.equal((await resume({ 'a.csv': edited }, run)).change, undefined);
    });

  test('keeps numbers with a unit as the categories that its model takes', async () => {
    const table = `weight\n${rows(6, (row) => [row % 2 ? '5 kg' : '7 kg'])}`;
    const data = { weight: { shape: [], dtype: 'int32', classes: 2 } } as const;
    const { change, dataset } = await resume({ 'a.csv': table }, { sha256: sha256(table), data });
    assert.deepEqual([change, dataset.fields[0]!.names], [undefined, ['5 kg', '7 kg']]);
  });

  for (const [what, table] of [
    ['patients', `patient_id,x\n${rows(60, (row) => [row % 20, row / 7])}`],
    [
      'the latest days',
      `date,x\n${rows(28, (row) => [`2024-02-${`${row + 1}`.padStart(2, '0')}`, row / 7])}`,
    ],
    ['the rows without their totals', withTotals],
  ] as const)
    test(`has no test split once it holds out ${what}`, async () => {
      const run = { sha256: heldOutSingly(table, 0.25), holdOut: 0.25 };
      const { plan, change } = await resume({ 'a.csv': table }, run);
      assert.notEqual(change, undefined);
      assert.equal(await hasTestSplit(plan), false);
      await assert.rejects(openDataset({ ...plan, split: 'test' }), refused(/start a new run/));
    });

  test('keeps a test table of its own', async () => {
    const files = { 'train.csv': withTotals, 'test.csv': sales };
    const { plan, change } = await resume(files, { sha256: sha256(withTotals) });
    assert.notEqual(change, undefined);
    assert.equal((await openDataset({ ...plan, split: 'test' })).count, 8);
  });

  test('keeps a held-out share that is provably the same', async () => {
    const images = (count: number) =>
      filesFor(
        testedKinds[0]!,
        numbered(count, (at) => 'x'.repeat(at + 1)),
      );
    const run = { sha256: 'of other pixels', holdOut: 0.25, earlier: { unverifiable: ['images'] } };
    const hasLearned = async (count: number, samples: number) =>
      (await resume(images(count), { ...run, samples })).spec.hasLearnedTest;
    assert.equal(await hasLearned(8, 6), undefined);
    assert.equal(await hasLearned(8, 7), true);
    // 9 and 10 images both leave 7 for training.
    assert.equal(await hasLearned(9, 7), true);
  });

  test('leaves out the masks that it trained on, and tells them from other images', async () => {
    const files = filesFor(testedKinds[0]!, ['1.rf.a', '1.rf.a_mask', '2.rf.b']);
    const all = await loadDataset({ path: await folderOf(files), split: 'train', include: '*' });
    const run = { sha256: all.computeSha256() };
    assert.equal((await resume(files, run)).change?.after.samples, 2);
    const more = { ...files, '3.png': testedKinds[0]!.file(9) };
    assert.equal((await resume(more, run)).change, undefined);
  });

  test('gets no labels if its model was made without', async () => {
    const files = {
      ...filesFor(testedKinds[0]!, ['a', 'b']),
      'labels.csv': 'file,label\na.png,x\nb.png,y\n',
    };
    const { dataset } = await resume(files, { sha256: '', earlier: { lacksLabels: true } });
    assert.deepEqual(
      dataset.fields.map(({ name }) => name),
      ['image'],
    );
  });

  test('has no test split of texts that it may have read as one', async () => {
    const text = 'some words '.repeat(20);
    const run = { sha256: '', recipe: textRecipe(8), earlier: { unverifiable: ['text'] } };
    const spread = await resume({ 'a/train.txt': text, 'b/test.txt': text }, run);
    const apart = await resume({ 'train.txt': text, 'test.txt': text }, run);
    assert.deepEqual([spread.spec.hasLearnedTest, apart.spec.hasLearnedTest], [true, undefined]);
    assert.notEqual(apart.change, undefined);
    const other = await resume({ 'a.txt': text }, { ...run, areOtherFiles: true });
    assert.equal(other.change, undefined);
  });
});
