/** A run on a table chooses its own length and model, by rows that it sets aside. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { type NumberSpec, sequence, uniform } from '@lockstep/shared';
import type { Summary } from '../../packages/coordinator/src/storage/run/summary.ts';
import type { EvaluationLine } from '../../packages/coordinator/src/training/arithmetic/evaluation.ts';
import { visitsOf } from '../fixtures/grouped-data.ts';
import { type Finished, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

/** Rows whose class follows from `x` but for much noise, so that a model soon overfits. */
function noisyRows(count: number, seed: number): string {
  const bits = sequence(seed, 0, 0, 0);
  const rows = Array.from({ length: count }, () => {
    const [x, other, noise] = [uniform(bits), uniform(bits), uniform(bits)];
    return `${x.toFixed(3)},${other.toFixed(3)},${x + noise > 1.2 ? 'yes' : 'no'}`;
  });
  return ['x,other,label', ...rows].join('\n');
}

/** A row for each of 100 days, of which a validation split takes the last 20. */
const dailyRows = (names: string, cellsOf: (day: number) => string): string =>
  [
    `date,${names}`,
    ...Array.from(
      { length: 100 },
      (_, day) => `${new Date(Date.UTC(2020, 0, 1 + day)).toJSON().slice(0, 10)},${cellsOf(day)}`,
    ),
  ].join('\n');

async function flagsFor(t: TestContext, files: Record<string, string>): Promise<string[]> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, await temporaryDirectory(t));
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  return ['--recipe', 'numbers', '--data', folder, '--shards', '2'];
}

const train = (t: TestContext, args: string[], more = {}): Promise<Finished> =>
  trainHere(t, { args, inherits: true, skipsFingerprint: true, ...more });
const linesOf = async (run: Finished): Promise<EvaluationLine[]> =>
  (await run.evaluations()) as unknown as EvaluationLine[];
const summaryOf = async (run: Finished): Promise<Summary> =>
  (await run.completed()) as unknown as Summary;

async function fieldsOf(directory: string): Promise<Record<string, NumberSpec>> {
  const config = JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as {
    about: { given: { data: Record<string, NumberSpec> } };
  };
  return config.about.given.data;
}

describe('early stopping of a table', () => {
  test('keeps the best model, whatever the test split, the workers and a resume', async (t) => {
    const rows = noisyRows(100, 1);
    const args = await flagsFor(t, { 'train.csv': rows, 'test.csv': noisyRows(40, 2) });
    const run = await train(t, args);
    const { steps, best, model, weightsSha256 } = await summaryOf(run);
    assert.match(run.output(), /the run ends here/);
    assert.deepEqual([best!.evaluation, model!.step], ['validation', best!.step]);
    const tests = (await linesOf(run)).filter(({ split }) => split === 'test');
    const kept = tests.find(({ step }) => step === best!.step)!;
    assert.deepEqual((await linesOf(run)).at(-1), { ...kept, step: steps, modelStep: best!.step });
    assert.ok(kept.metrics['auc']! > 0.6, JSON.stringify(kept));

    const alone = await flagsFor(t, { 'train.csv': rows });
    const directory = join(await temporaryDirectory(t), 'run');
    const stopsAfter = (done: number): boolean => done >= steps - 30;
    await train(t, [...alone, '--workers', '2'], { directory, stopsAfter });
    const other = await summaryOf(await train(t, ['--resume'], { directory }));
    assert.deepEqual([other.steps, other.best, other.weightsSha256], [steps, best, weightsSha256]);

    const longer = await train(t, ['--resume', '--steps', `${steps + 30}`], { directory });
    assert.equal((await longer.completed()).steps, steps + 30);
  });

  test('sets nothing aside in a run that is given its length', async (t) => {
    const args = await flagsFor(t, { 'train.csv': noisyRows(100, 1) });
    const run = await train(t, [...args, '--steps', '2']);
    assert.match(run.output(), /epochs of 100 samples/);
    assert.equal((await summaryOf(run)).best, undefined);
  });

  test('sets whole groups aside, and chooses by AUC if asked', async (t) => {
    const args = await flagsFor(t, { 'train.csv': visitsOf(40) });
    const flags = '--validation 0.4 --steps 2 --keep-best auc';
    const run = await train(t, [...args, ...flags.split(' ')]);
    assert.match(run.output(), /same 'patient_id' are a group[^]*in whole groups, are set aside/);
    const { evaluation, metric } = (await summaryOf(run)).best!;
    assert.deepEqual([evaluation, metric], ['validation', 'auc']);
  });

  test('gives no influence to what only the validation split has', async (t) => {
    const rows = dailyRows(
      'shop,discount,visits,label',
      (day) => `${day < 90 ? 'ab'[day % 2] : 'new'},${day < 90 ? 0 : 5},${day / 2},${day % 7}.5`,
    );
    const args = await flagsFor(t, { 'train.csv': rows });
    const directory = join(await temporaryDirectory(t), 'run');
    const run = await train(t, [...args, '--validation', '0.2', '--steps', '1'], { directory });
    assert.match(run.output(), /ignores what varies only in the validation split: discount\./);
    assert.doesNotMatch(run.output(), /learns nothing/);
    const { shop, discount, visits } = await fieldsOf(directory);
    assert.deepEqual(shop!.unvaried, { absentClasses: [2] });
    assert.deepEqual(discount!.unvaried, { elements: [0] });
    assert.equal(visits!.quantiles![0]!.at(-1), 39.5);
  });

  test('begins from a run with bins and inputs that never varied', async (t) => {
    const rowsWith = (latest: string): string =>
      dailyRows('shop,label', (day) => `${day < 90 ? 'ab'[day % 2] : latest},${day % 7}.5`);
    const flags = ['--validation', '0.2', '--steps', '1'];
    const folder = await temporaryDirectory(t);
    const [first, directory] = [join(folder, 'first'), join(folder, 'second')];
    const args = await flagsFor(t, { 'train.csv': rowsWith('c') });
    await train(t, [...args, ...flags], { directory: first });
    const other = await flagsFor(t, { 'train.csv': rowsWith('d') });
    const run = await train(t, [...other, ...flags, '--init-from', first], { directory });
    assert.equal((await run.completed()).steps, 1);
    assert.deepEqual((await fieldsOf(directory))['shop']!.unvaried, { absentClasses: [2, 3] });
  });

  test('trains on a class that only the latest rows have', async (t) => {
    const rows = dailyRows('x,label', (day) => `${day % 7},${day < 90 ? 'ab'[day % 2] : 'c'}`);
    const args = await flagsFor(t, { 'train.csv': rows });
    const run = await train(t, [...args, '--validation', '0.2', '--steps', '1']);
    assert.match(run.output(), /10 of the 100 training samples, the latest/);
  });

  test('trains on all rows if their groups allow no validation split', async (t) => {
    const rows = dailyRows('site,label', (day) => `${'ab'[day % 2]},${day % 7}.5`);
    const args = await flagsFor(t, { 'train.csv': rows });
    const directory = join(await temporaryDirectory(t), 'run');
    const flags = [...args, '--group-by', 'site', '--hold-out', '0.5'];
    const run = await train(t, flags, { directory, stopsAfter: (done: number) => done >= 2 });
    assert.match(run.output(), /No validation split is set aside[^]*epochs of 50 samples/);
    const resumed = await train(t, ['--resume', '--steps', '40'], { directory });
    assert.equal((await resumed.completed()).steps, 40);
  });

  test('scores a test split without the date that the model does not read', async (t) => {
    const rows = dailyRows('x,label', (day) => `${day % 7},${day % 5}.5`);
    const args = await flagsFor(t, { 'train.csv': rows, 'test.csv': 'x,label\n1,2.5\n3,0.5' });
    const flags = '--columns date=ignore --steps 1 --evaluate-every 0';
    const run = await train(t, [...args, ...flags.split(' ')]);
    assert.match(run.output(), /no row has a last value[^]*Evaluation test after step 1/);
  });

  test('is refused for a private run', async (t) => {
    const args = await flagsFor(t, { 'train.csv': noisyRows(100, 1) });
    await assert.rejects(train(t, [...args, '--validation', '0.1', '--epsilon', '8']), {
      code: 'usage',
      message: /contradicts --validation/,
    });
  });
});
