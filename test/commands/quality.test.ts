/** The evaluation `quality`, and what a run does when it collapses. */
import assert from 'node:assert/strict';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { plainLogger, silentLogger } from '@lockstep/shared';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import type { Summary } from '../../packages/coordinator/src/storage/run/summary.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, refusal, root, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const recipe = ['--recipe', join(root, 'test/fixtures/collapsing.mjs'), '--grid-every', '0'];
/** The last batch is smaller than the others. */
const scored = ['--evaluate-every', '10', '--quality-images', '70'];

const train = (t: TestContext, ...args: string[]): Promise<Finished> =>
  trainHere(t, { args: [...recipe, ...args] });
const summaryOf = async (run: Finished): Promise<Summary> => (await run.summary()) as Summary;
const warningsOf = (run: Finished): string[] => run.output().match(/WARN.*/g) ?? [];

describe('image quality scores in a run', () => {
  test('do not depend on workers or resumes, and change no weights', async (t) => {
    const one = await train(t, ...scored, '--steps', '20');
    const lines = await one.evaluations();
    assert.deepEqual(
      lines.map(({ step, evaluation, samples }) => [step, evaluation, samples]),
      [10, 20].map((step) => [step, 'quality', 70]),
    );
    assert.deepEqual(warningsOf(one), []);
    const { directory } = await train(t, ...scored, '--steps', '10', '--workers', '4');
    const resumed = await trainHere(t, {
      directory,
      args: ['--resume', '--steps', '20', '--carrier', 'inline'],
    });
    assert.deepEqual(await resumed.evaluations(), lines);
    const without = await train(t, '--steps', '20');
    assert.deepEqual((await without.summary()).weightsSha256, (await one.summary()).weightsSha256);
  });

  test('a collapsing run warns once and keeps the checkpoint from before the collapse', async (t) => {
    const first = await train(
      t,
      ...scored,
      '--steps',
      '50',
      '--checkpoint-every',
      '5',
      '--keep',
      '1',
    );
    const { quality, collapsedAtStep } = await summaryOf(first);
    const sound = quality!.best!.step;
    assert.ok(sound <= 20 && collapsedAtStep! > 20, `${sound} ${collapsedAtStep}`);
    const [warning, advice, ...others] = warningsOf(first);
    assert.match(warning!, /has collapsed by step 3\d/);
    assert.match(
      warning!,
      new RegExp(`--resume --run-dir \\S+ --step ${sound} --learning-rate-factor 0\\.5$`),
    );
    assert.match(advice!, /the fid of its images has risen/);
    assert.match(advice!, new RegExp(`Commands take the checkpoint of step ${sound} `));
    assert.equal((await summaryOf(first)).model!.step, sound);
    assert.deepEqual(others, []);

    const { directory } = first;
    const resumed = await trainHere(t, { directory, args: ['--resume', '--steps', '55'] });
    assert.equal(warningsOf(resumed).length, 1);
    assert.match(warningsOf(resumed)[0]!, new RegExp(`checkpoint of step ${sound} `));
    assert.deepEqual(await readdir(join(directory, 'checkpoints')), [
      `step-0000${sound}`,
      'step-000055',
    ]);

    const said: string[] = [];
    await readTrainedRun(
      { runDir: directory, step: undefined, recipe: undefined, ignoresData: true },
      plainLogger((line) => said.push(line)),
    );
    assert.match(
      said.join(),
      new RegExp(`Taking step ${sound}, .* --step 55 takes the newest.*has collapsed`),
    );

    const advised = /--config .* --learning-rate-factor 0\.5$/.exec(advice!)![0].split(' ');
    const next = await trainHere(t, { args: [...advised, '--steps', '1'], inherits: true });
    const { fid, coverage } = quality!.best!;
    const [start] = await next.evaluations();
    assert.deepEqual(
      [start!['step'], start!['metrics'], warningsOf(next)],
      [0, { fid, coverage }, []],
    );
    const message = new RegExp(`--init-from \\S+step-0000${sound}`);
    for (const args of [
      ['--resume', '--seed', '5'],
      ['--init-from', directory],
    ])
      await assert.rejects(trainHere(t, { directory, args: [...args, '--step', String(sound)] }), {
        message,
      });

    await trainHere(t, { directory, args: ['--resume', '--steps', '56', '--quality-images', '0'] });
    assert.deepEqual(await readdir(join(directory, 'checkpoints')), [
      `step-0000${sound}`,
      'step-000056',
    ]);
  });

  test('fine-tuning that gets worse warns, and keeps the best available model', async (t) => {
    const few = ['--quality-images', '16', '--keep-best', 'fid'];
    const first = await train(t, ...few, '--steps', '5');
    const ruinous = [
      '--init-from',
      join(first.directory, 'best-model'),
      '--learning-rate',
      '50',
      '--steps',
      '1',
    ];
    const run = await train(t, ...few, ...ruinous, '--workers', '2', '--topology', 'mesh');
    const { best, weightsSha256 } = await summaryOf(run);
    assert.deepEqual([best!.step, best!.weightsSha256], [0, (await first.summary()).weightsSha256]);
    assert.equal((await summaryOf(run)).model, undefined, 'model/ never has step 0');
    assert.match(warningsOf(run).at(-1)!, /has collapsed.*step-000000 .* --learning-rate 0\.\d+$/);
    assert.deepEqual((await (await train(t, ...ruinous)).summary()).weightsSha256, weightsSha256);

    const { directory } = run;
    const lines = await run.evaluations();
    await trainHere(t, { directory, args: ['--resume', '--step', '0'] });
    assert.deepEqual(
      [await run.evaluations(), (await run.summary()).weightsSha256],
      [lines, weightsSha256],
    );
    await rm(join(directory, 'checkpoints/step-000000'), { recursive: true });
    await trainHere(t, { directory, args: ['--resume', '--steps', '2', '--quality-images', '0'] });
    assert.equal((await summaryOf(run)).best!.step, 1);
  });

  test('a collapse is detected from the loss if scores are off', async (t) => {
    const run = await train(t, '--steps', '60', '--checkpoint-every', '4', '--keep', '8');
    const [warning, advice] = warningsOf(run);
    assert.match(warning!, /has collapsed by step 33: its loss has risen/);
    assert.match(advice!, /checkpoint of step 4 .*step-000004 /);
  });

  test('--keep-best fid needs no other flag', async (t) => {
    const run = await train(t, '--keep-best', 'fid', '--batch-size', '128', '--steps', '2');
    const { best, quality } = await summaryOf(run);
    assert.deepEqual([best!.step, best!.metric, best!.value], [2, 'fid', quality!.fid]);
  });

  test("evaluate reports the run's scores for colour image files, also by class", async (t) => {
    const scratch = await temporaryDirectory(t);
    cacheIn(t, scratch);
    const image = (seed: number): Buffer => {
      const png = new PNG({ width: 8, height: 8 });
      png.data.forEach((_, at) => (png.data[at] = at % 4 === 3 ? 255 : (at * (seed + 3)) % 256));
      return PNG.sync.write(png);
    };
    const files = Array.from({ length: 20 }, (_, index) => [
      `${index % 2}/${index}.png`,
      image(index),
    ]);
    await writeFiles(join(scratch, 'images'), Object.fromEntries(files) as Record<string, Buffer>);
    const flags = '--recipe conditional-gan --steps 1 --batch-size 8 --shards 2 --evaluate-every 0';
    const run = await trainHere(t, {
      args: [...flags.split(' '), '--data', join(scratch, 'images')],
    });
    const { fid, coverage } = (await summaryOf(run)).quality!;
    assert.ok(fid > 0);

    const to = join(scratch, 'report');
    const evaluating = ['--features', 'none', '--count', '64', '--backend', 'jit', '--to', to];
    const { code, output } = await refusal(t, 'coordinator', [
      'evaluate',
      '--run-dir',
      run.directory,
      ...evaluating,
    ]);
    assert.equal(code, 0, output);
    const { scores } = JSON.parse(await readFile(join(to, 'evaluation.json'), 'utf8')) as {
      scores: { name: string; value: number }[];
    };
    assert.deepEqual(
      scores.filter(({ name }) => name.startsWith('Quality')).map(({ value }) => value),
      [fid, coverage],
    );
  });

  test('are enabled or refused depending on recipe, data and flags', async (t) => {
    const data = await temporaryDirectory(t);
    const pixels = Uint8Array.from({ length: 40 * 784 }, (_, index) => index % 251);
    await writeFiles(data, { 'image.npy': npy('|u1', [40, 28, 28], pixels) });
    const plan = async (flags: string): Promise<number[]> => {
      const typed = await parseCommandLine([...flags.split(' '), '--data', data]);
      const prepared = await planRun(resolveOptions(typed, undefined), {
        devices: 'cpu',
        log: silentLogger,
      });
      await prepared.close();
      const { qualityImages, evaluates, evaluateEvery } = prepared.plan;
      return evaluates ? [qualityImages, evaluateEvery] : [];
    };
    const gan = '--recipe conv-gan';
    assert.deepEqual(await plan(gan), [40, 235]);
    assert.deepEqual(await plan(`${gan} --steps 50000`), [40, 1000]);
    for (const flags of [`${gan} --steps 500`, `${gan} --quality-images 0`, '--recipe vae'])
      assert.deepEqual(await plan(flags), [], flags);
    const refused = {
      [`${gan} --keep-best loss --evaluate-every 9`]: /has no such metric\. It has fid, coverage/,
      [`${gan} --keep-best fid --quality-images 0`]: /--quality-images 0 turns off/,
      [`${gan} --quality-images 3`]: /need 16 images/,
      '--recipe gan --epsilon 3 --quality-images 32': /contradicts --quality-images/,
      '--recipe gan --epsilon 3 --evaluate-every 9': /without noise/,
    };
    for (const [flags, message] of Object.entries(refused))
      await assert.rejects(plan(flags), { code: 'usage', message }, flags);
  });
});
