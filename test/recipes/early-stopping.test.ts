/** A run on a table chooses its own length and model, by rows that it sets aside. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { sequence, uniform } from '@lockstep/shared';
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

  test('is refused for a private run', async (t) => {
    const args = await flagsFor(t, { 'train.csv': noisyRows(100, 1) });
    await assert.rejects(train(t, [...args, '--validation', '0.1', '--epsilon', '8']), {
      code: 'usage',
      message: /contradicts --validation/,
    });
  });
});
