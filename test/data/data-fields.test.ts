/**
 * Fields of the data beside images: labels reach a loss, and give equal bits for any number of
 * workers and through a kill and a resume.
 */
import assert from 'node:assert/strict';
import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  eventually,
  type Finished,
  root,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { longOnly } from '../support/form.ts';

const classifier = join(root, 'test/fixtures/tiny-classifier.mjs');
const conditionalGan = join(root, 'test/fixtures/tiny-conditional-gan.mjs');
const spawn = (workers: number, ...args: string[]): string[] => [
  '--workers',
  String(workers),
  '--spawn',
  '--backend',
  'jit',
  ...args,
];

async function train(
  t: TestContext,
  recipe: string,
  workers: number,
  ...args: string[]
): Promise<Finished> {
  return trainHere(t, {
    args: [
      '--recipe',
      recipe,
      '--workers',
      String(workers),
      '--checkpoint-every',
      '0',
      '--grid-every',
      '0',
      ...args,
    ],
  });
}
const bits = async (run: Finished): Promise<object> => (await run.summary()).weightsSha256;

describe('data fields', { concurrency: false }, () => {
  for (const recipe of [classifier, conditionalGan]) {
    test(
      `${recipe.slice(root.length)} is bit-identical with one, two and three workers`,
      { skip: longOnly },
      async (t) => {
        const one = await train(t, recipe, 1, '--steps', '12', '--shards', '3');
        for (const workers of [2, 3]) {
          const run = await train(t, recipe, workers, '--steps', '12', '--shards', '3');
          assert.deepEqual(await bits(run), await bits(one));
          assert.deepEqual(await run.losses(), await one.losses());
        }
      },
    );
  }

  test(
    'a classifier learns from labels and is unchanged by kill -9 and a resume',
    { skip: longOnly },
    async (t) => {
      const whole = await train(t, classifier, 1, '--steps', '150');
      const losses = (await whole.losses()) as {
        loss: { classifier: number };
        metrics: { accuracy: number };
      }[];
      const last = losses.slice(-10);
      const accuracy = last.reduce((sum, line) => sum + line.metrics.accuracy, 0) / last.length;
      assert.ok(accuracy > 0.75, `accuracy ${accuracy} after 150 steps`);
      await assert.rejects(access(join(whole.directory, 'grids', 'step-000150.png')));

      const directory = join(await temporaryDirectory(t), 'run');
      const length = ['--checkpoint-every', '10', '--steps', '150'];
      const first = await startRun(t, {
        directory,
        args: ['--recipe', classifier, ...spawn(1, ...length)],
      });
      await eventually(first, 'thirty steps', async () => (await first.losses()).length >= 30);
      first.child.kill('SIGKILL');
      await within(first, 'its death', first.exited);
      const second = await trainHere(t, { directory, args: ['--resume', '--workers', '3'] });
      assert.deepEqual(await bits(second), await bits(whole));
      assert.deepEqual(await second.losses(), losses);
    },
  );
});
