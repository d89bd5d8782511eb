/**
 * `--on-nonfinite`, with a recipe whose loss is infinite for some noise: which rounds those are is
 * the seed's.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { type Finished, startRun, within } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { eventsNamed, quick, recipeFile, spawnTwo } from '../support/scenarios.ts';

const skip = ['--on-nonfinite', 'skip'];

const sometimesInfinite = (tiny: string): string =>
  tiny
    .replaceAll('isPerShard: isPaced', 'isPerShard: true')
    .replace(
      'loss: clip(tf, tf.neg(networks.discriminator(networks.generator(paced(tf, z)))))',
      "loss: tf.div(clip(tf, tf.neg(networks.discriminator(networks.generator(paced(tf, z))))), tf.cast(tf.less(tf.max(z), 3.3), 'float32'))",
    );

async function outcomeOf(run: Finished): Promise<object> {
  const { weightsSha256 } = await run.completed();
  const skipped = (await eventsNamed(run, 'round-skipped')).map(({ round, reason }) => [
    round,
    reason,
  ]);
  return { weightsSha256, losses: await run.losses(), skipped };
}

const trainWith = (t: TestContext, recipe: string, ...args: readonly string[]): Promise<Finished> =>
  trainHere(t, { args: [...quick, '--recipe', recipe, ...args] });

describe('a recipe whose loss is infinite in some rounds', { concurrency: 2 }, () => {
  test('ends the run as diverged after recomputing the round once', async (t) => {
    const run = await startRun(t, {
      args: [
        ...quick,
        '--recipe',
        await recipeFile(t, sometimesInfinite),
        ...spawnTwo,
        '--steps',
        '40',
      ],
    });
    const { code } = await within(run, 'its end', run.exited);
    assert.equal(code, errorTable.diverged.exitCode, run.output());
    assert.equal((await eventsNamed(run, 'round-repeated')).length, 1);
    assert.match(
      run.output(),
      /The loss of step \d+, phase generator is Infinity\. It begins with div in \S+:\d+, which makes Infinity from \S+ and 0\. Keep the divisor away from 0/,
    );
    assert.doesNotMatch(run.output(), /lower --learning-rate/);
  });

  test('skips the same rounds with `skip`, for any workers and across a resume', async (t) => {
    const recipe = await recipeFile(t, sometimesInfinite);
    const one = await outcomeOf(await trainWith(t, recipe, ...skip, '--steps', '40'));
    const { skipped, losses } = one as {
      skipped: readonly unknown[];
      losses: readonly { loss: Record<string, number | null> }[];
    };
    assert.ok(skipped.length > 1 && skipped.length < 20, `${skipped.length} rounds are left out`);
    assert.equal(losses.filter(({ loss }) => loss['generator'] === null).length, skipped.length);
    assert.deepEqual(
      await outcomeOf(await trainWith(t, recipe, ...skip, '--workers', '2', '--steps', '40')),
      one,
    );

    const first = await trainWith(t, recipe, ...skip, '--workers', '2', '--steps', '25');
    const args = ['--resume', '--steps', '40'];
    const resumed = await trainHere(t, { args, directory: first.directory });
    assert.deepEqual(await outcomeOf(resumed), one);
    const header = await readFile(
      join(first.directory, 'checkpoints', 'step-000040', 'checkpoint.json'),
      'utf8',
    );
    assert.equal((JSON.parse(header) as { skippedRounds: number }).skippedRounds, skipped.length);

    const stopping = ['--resume', '--steps', '200', '--on-nonfinite', 'stop'];
    await assert.rejects(trainHere(t, { args: stopping, directory: first.directory }), {
      code: 'diverged',
    });
  });
});
