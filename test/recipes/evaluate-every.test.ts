/**
 * `--evaluate-every`: the same lines for any number of workers and through deaths, and nothing else
 * changes.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { allDigits, fewDigitsCount } from '../support/few-digits.ts';
import {
  eventually,
  type Finished,
  refusal,
  root,
  type Run,
  startRun,
  startWorker,
  type Summary,
  temporaryDirectory,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { recipeFile } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';

const recipe = join(root, 'test/fixtures/evaluated.mjs');
const common = ['--recipe', recipe, '--steps', '6', '--shards', '3', '--grid-every', '0'];
/**
 * Flags that evaluate every fourth step, on 10,000 images in batches of 384: the last batch has 16.
 * With fewer images, a test could not catch a worker while it evaluates.
 */
const evaluating = [...allDigits, '--evaluate-every', '4'];

interface Made {
  readonly weights: object;
  readonly losses: string;
  readonly evaluations: string;
}

const textOf = (run: Finished, name: string): Promise<string> =>
  readFile(join(run.directory, name), 'utf8');

async function madeBy(run: Finished): Promise<Made> {
  const { weightsSha256: weights } = await run.completed();
  return {
    weights,
    losses: await textOf(run, 'losses.jsonl'),
    evaluations: await textOf(run, 'evaluations.jsonl'),
  };
}

describe('--evaluate-every', { concurrency: false }, () => {
  let reference: Promise<{ made: Made; run: Finished }> | undefined;
  const undisturbed = (t: TestContext): Promise<{ made: Made; run: Finished }> =>
    (reference ??= (async () => {
      const run = await trainHere(t, { args: [...common, ...evaluating, '--workers', '1'] });
      return { made: await madeBy(run), run };
    })());

  test('logs every evaluation, writing non-finite values as null with a warning', async (t) => {
    const { made, run } = await undisturbed(t);
    const lines = made.evaluations
      .trim()
      .split('\n')
      .map(
        (line) =>
          JSON.parse(line) as {
            step: number;
            evaluation: string;
            samples: number;
            metrics: Record<string, number | null>;
          },
      );
    assert.deepEqual(
      lines.map(({ step, evaluation }) => [step, evaluation]),
      [
        [4, 'test'],
        [4, 'broken'],
        [6, 'test'],
        [6, 'broken'],
      ],
    );
    const { accuracy, loss, chance } = lines[2]!.metrics;
    assert.equal(lines[2]!.samples, 10_000);
    assert.ok(
      Math.abs(accuracy! * 10_000 - Math.round(accuracy! * 10_000)) < 1e-3,
      'every image counts once',
    );
    assert.ok(
      accuracy! > 0.3 && loss! < 2.3 && Math.abs(chance! - accuracy! / 2) < 0.01,
      JSON.stringify(lines[2]),
    );
    // The mean of the labels of all 60,000 digits.
    assert.ok(Math.abs(lines[3]!.metrics['label']! - 4.4539) < 1e-4);
    assert.equal(lines[3]!.metrics['ratio'], null);
    assert.match(
      run.output(),
      /Evaluation broken after step 4: ratio is NaN, and null in evaluations\.jsonl/,
    );
    assert.match(run.output(), /Evaluation test after step 6: accuracy 0\./);
  });

  // The next test has two workers, and resumes with three.
  for (const workers of [2, 3]) {
    test(
      `evaluations are bit-identical with ${workers} workers and with 1`,
      { skip: longOnly },
      async (t) => {
        const run = await trainHere(t, {
          args: [...common, ...evaluating, '--workers', String(workers)],
        });
        assert.deepEqual(await madeBy(run), (await undisturbed(t)).made);
      },
    );
  }

  test('logs the same evaluations after kills during evaluation and a resume', async (t) => {
    const directory = join(await temporaryDirectory(t), 'run');
    const first = await startRun(t, {
      directory,
      args: [...common, ...evaluating, '--workers', '2', '--checkpoint-every', '1'],
    });
    await startWorker(t, first, ['--recipe', recipe, '--name', 'survivor']);
    const victim = await startWorker(t, first, ['--recipe', recipe, '--name', 'victim']);
    await eventually(first, 'an evaluation', async () =>
      (await status(first)).reason.includes('evaluation test after step 4'),
    );
    victim.child.kill('SIGKILL');
    await eventually(first, 'the loss of a worker', () =>
      first.output().includes('Worker victim is gone'),
    );
    await eventually(first, 'a line', async () => (await first.evaluations()).length > 0);
    first.child.kill('SIGKILL');
    await first.exited;
    const second = await trainHere(t, { directory, args: ['--resume', '--workers', '3'] });
    assert.deepEqual(await madeBy(second), (await undisturbed(t)).made);
  });

  test('does not change the weights or losses of a run', async (t) => {
    const run = await trainHere(t, { args: [...common, ...allDigits, '--workers', '1'] });
    const { weightsSha256: weights } = await run.completed();
    const { made } = await undisturbed(t);
    assert.deepEqual(
      { weights, losses: await textOf(run, 'losses.jsonl') },
      { weights: made.weights, losses: made.losses },
    );
    assert.ok(!existsSync(join(run.directory, 'evaluations.jsonl')));
    assert.doesNotMatch(await textOf(run, 'config.json'), /^ {2}"evaluateEvery"/m);
  });

  test('--keep-best fails recoverably on an unknown evaluation or metric', async (t) => {
    const directory = join(await temporaryDirectory(t), 'run');
    const args = [...common, '--steps', '3', '--evaluate-every', '1'];
    await assert.rejects(
      trainHere(t, { directory, args: [...args, '--keep-best', 'tset/accuracy'] }),
      {
        code: 'usage',
        message:
          /^--keep-best tset\/accuracy:max: the recipe '\S+' has no such evaluation\. It has test, /,
      },
    );
    assert.ok(!existsSync(directory));
    await assert.rejects(trainHere(t, { directory, args: [...args, '--keep-best', 'acc'] }), {
      code: 'usage',
      message:
        /no evaluation reports this metric\. The metrics are test\/accuracy, .*broken\/ratio\. Name one of these when you resume it/,
    });
    const run = await trainHere(t, { directory, args: ['--resume', '--keep-best', 'accuracy'] });
    await run.completed();
    assert.match(
      run.output(),
      /Resuming after step 1\.[^]*The highest accuracy so far: the checkpoint of step 2 is kept/,
    );
  });

  test('exports the best model in place of the last one, and restores it on resume', async (t) => {
    // The loss falls, so with :max the first evaluation is the best.
    const args = [
      ...common,
      '--steps',
      '3',
      '--evaluate-every',
      '1',
      '--keep-best',
      'test/loss:max',
      '--keep',
      '1',
    ];
    const run = await trainHere(t, { args });
    const { best, weightsSha256 } = (await run.completed()) as Summary & {
      best: Record<string, unknown>;
    };
    const { weightsSha256: first } = await (
      await trainHere(t, { args: [...common, '--steps', '1'] })
    ).completed();
    assert.deepEqual(
      [best['step'], best['evaluation'], best['metric'], best['weightsSha256'], best['value']],
      [
        1,
        'test',
        'loss',
        first,
        ((await run.evaluations())[0]!['metrics'] as { loss: number }).loss,
      ],
    );
    const weights = join(run.directory, 'best-model/classifier/weights.bin');
    const hash = createHash('sha256')
      .update(await readFile(weights))
      .digest('hex');
    assert.deepEqual([hash, weightsSha256 === first], [first['classifier'], false]);
    const exported = await readFile(join(run.directory, 'model/classifier/weights.bin'));
    assert.deepEqual(exported, await readFile(weights));
    assert.match(run.output(), /The best model, with loss \S+ after step 1: \S+\/model\n/);
    await rm(weights);
    await trainHere(t, { directory: run.directory, args: ['--resume'] });
    assert.ok(existsSync(weights));
  });

  test('can evaluate once per epoch for any batch size', async (t) => {
    const large = [
      '--recipe',
      recipe,
      '--steps',
      '4',
      '--batch-size',
      String(fewDigitsCount / 2),
      '--grid-every',
      '0',
    ];
    const run = await trainHere(t, { args: [...large, '--evaluate-every', 'epoch'] });
    assert.deepEqual(
      (await run.evaluations()).map(({ step }) => step),
      [2, 2, 4, 4],
    );
  });

  test('a recipe without evaluations is refused', async (t) => {
    const { code, output } = await refusal(t, 'coordinator', [
      '--recipe',
      await recipeFile(t, (tiny) => tiny.replace(/^ *generate:.*$/m, '')),
      '--evaluate-every',
      '5',
    ]);
    assert.equal(code, 2);
    assert.match(output, /declares no evaluations\. Leave out --evaluate-every/);
  });
});

async function status(run: Run): Promise<{ reason: string }> {
  const response = await fetch(`${await run.metricsUrl()}/status`);
  return (await response.json()) as { reason: string };
}
