/**
 * Does `wgan-gp` learn? Its critic first finds a large distance between real and generated
 * images, which the generator must then close, with the slope of the critic near 1.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const steps = 400;

interface Figures {
  readonly metrics: { readonly distance: number; readonly penalty: number };
}

test(
  `wgan-gp cuts the Wasserstein distance to a third in ${steps} steps`,
  { skip: longOnly },
  async (t) => {
    const args = [
      '--recipe',
      'wgan-gp',
      '--workers',
      '2',
      '--spawn',
      '--grid-every',
      '0',
      '--steps',
      String(steps),
    ];
    const run = await startRun(t, { args, timeoutMs: 60 * 60_000 });
    await run.completed();
    const lines = (await run.losses()) as unknown as Figures[];
    const largest = Math.max(...lines.map(({ metrics }) => metrics.distance));
    const last = lines.slice(-10);
    const mean = (value: (line: Figures) => number): number =>
      last.reduce((sum, line) => sum + value(line), 0) / last.length;
    const distance = mean(({ metrics }) => metrics.distance);
    const penalty = mean(({ metrics }) => metrics.penalty);
    t.diagnostic(
      `distance ${distance.toFixed(2)}, at most ${largest.toFixed(2)}; penalty ${penalty.toFixed(3)}`,
    );
    assert.ok(distance < largest / 3, `${distance} of ${largest}`);
    assert.ok(penalty < 0.2, `the mean square of how far slopes are from 1 is ${penalty}`);
  },
);
