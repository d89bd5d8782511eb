/**
 * Does fine-tuning help? The same frozen network, with a base that knows digits 0 to 4 and with one
 * that was drawn, learns digits 5 to 9 for a few steps.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { root, type Run, startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const tuningSteps = 200;
const least = 0.9;
const example = (name: string): string => join(root, 'examples', name);

/** Mean accuracy over the last 20 steps of a run. */
async function accuracyOf(run: Run): Promise<number> {
  await run.completed();
  const lines = (await run.losses()) as unknown as {
    readonly metrics: { readonly accuracy: number };
  }[];
  return lines.slice(-20).reduce((sum, { metrics }) => sum + metrics.accuracy, 0) / 20;
}

test(
  `fine-tuning for ${tuningSteps} steps reaches ${least * 100} % on unseen digits, beating training from scratch`,
  { skip: longOnly },
  async (t) => {
    const common = ['--workers', '2', '--spawn'];
    const train = (args: readonly string[]): Promise<Run> =>
      startRun(t, { args: [...common, ...args], timeoutMs: 30 * 60_000 });
    const pretrained = await train([
      '--recipe',
      'classifier',
      '--data',
      example('digits-0-4.mjs'),
      '--epochs',
      '1',
    ]);
    await pretrained.completed();
    const tuning = [
      '--recipe',
      example('fine-tune.mjs'),
      '--data',
      example('digits-5-9.mjs'),
      '--steps',
      String(tuningSteps),
    ];
    const tuned = await accuracyOf(await train([...tuning, '--init-from', pretrained.directory]));
    const drawn = await accuracyOf(await train(tuning));
    t.diagnostic(`${tuned.toFixed(3)} from the earlier run, ${drawn.toFixed(3)} from a drawn base`);
    assert.ok(tuned >= least, `${tuned}`);
    assert.ok(tuned > drawn, `${tuned}, and ${drawn} without`);
  },
);
