/**
 * Do the other recipes for MNIST learn? test/jit/main-job.test.ts shows it for the default one.
 *
 * In the short form the hashes of the reference runs and of the built-in recipes stand for it: who
 * changes what is learnt changes them.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { type DigitScores, scoreDigits } from '../support/digits.ts';
import { startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

describe('GANs on MNIST', () => {
  test('aae generates at least 9 of the 10 digits', { skip: longOnly }, async (t) => {
    await assertDraws(t, { recipe: 'aae', network: 'decoder', args: [], atLeast: 9 });
  });

  test(
    'gan generates at least 8 of the 10 digits, with measurable speckle',
    { skip: longOnly },
    async (t) => {
      const { speckles } = await assertDraws(t, {
        recipe: 'gan',
        network: 'generator',
        args: [],
        atLeast: 8,
      });
      assert.ok(speckles > 1, `${speckles} speckles in an image`);
    },
  );

  test('dense-gan generates all digits', { skip: longOnly }, async (t) => {
    await assertDraws(t, {
      recipe: 'dense-gan',
      network: 'generator-average',
      args: [],
      atLeast: 10,
    });
  });

  test(
    'gan-seed ends with a fid below 15, and without a warning',
    { skip: longOnly },
    async (t) => {
      const run = await startRun(t, {
        args: ['--recipe', 'gan-seed', '--workers', '2', '--spawn'],
        timeoutMs: 60 * 60_000,
      });
      await run.completed();
      const { fid } = (await run.evaluations()).at(-1)!['metrics'] as { fid: number };
      assert.ok(fid < 15, `fid ${fid}`);
      assert.doesNotMatch(run.output(), /WARN/);
    },
  );

  test(
    'dcgan generates at least 6 of the 10 digits after one epoch',
    { skip: longOnly },
    async (t) => {
      await assertDraws(t, {
        recipe: 'dcgan',
        network: 'generator',
        args: ['--epochs', '1'],
        atLeast: 6,
      });
    },
  );
});

interface Trained {
  readonly recipe: string;
  /** Name of the recipe's network that makes images of noise `z`. */
  readonly network: string;
  readonly args: readonly string[];
  /** The number of digits that must each make up a hundredth of the images. */
  readonly atLeast: number;
}

/** Trains, checks every loss and score on the way, and counts the images of each digit. */
async function assertDraws(
  t: TestContext,
  { recipe, network, args, atLeast }: Trained,
): Promise<DigitScores> {
  const run = await startRun(t, {
    args: ['--recipe', recipe, ...args, '--workers', '2', '--spawn'],
    timeoutMs: 60 * 60_000,
  });
  await run.completed();
  for (const line of await run.losses()) {
    const { loss, metrics } = line as unknown as {
      loss: Record<string, number>;
      metrics: Record<string, number>;
    };
    for (const [network, value] of Object.entries(loss))
      assert.ok(Number.isFinite(value), `loss of ${network} at step ${String(line['step'])}`);
    for (const score of [metrics['realScore']!, metrics['fakeScore']!])
      assert.ok(score > 0 && score < 1, `score ${score} at step ${String(line['step'])}`);
  }
  const scores = await scoreDigits(join(run.directory, 'model', network), builtInRecipe(recipe));
  assert.ok(
    scores.sureShares.filter((share) => share >= 0.01).length >= atLeast,
    JSON.stringify(scores),
  );
  return scores;
}
