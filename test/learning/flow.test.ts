/**
 * Does `flow` learn? Its loss is a likelihood: the bits for each pixel. Noise of 256 equally likely
 * bytes would take 8.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const steps = 350;
const most = 2.5;

interface Figures {
  readonly loss: { readonly likelihood: number };
}

test(
  `the flow reaches ${most} bits per pixel after ${steps} steps, on both splits`,
  { skip: longOnly },
  async (t) => {
    const args = [
      '--recipe',
      'flow',
      '--workers',
      '2',
      '--spawn',
      '--grid-every',
      '0',
      '--evaluate-every',
      '0',
      '--steps',
      String(steps),
    ];
    const run = await startRun(t, { args, timeoutMs: 60 * 60_000 });
    await run.completed();
    const last = ((await run.losses()) as unknown as Figures[])
      .slice(-50)
      .map(({ loss }) => loss.likelihood);
    const trained = last.reduce((sum, value) => sum + value, 0) / last.length;
    const { metrics } = (await run.evaluations()).at(-1) as unknown as {
      readonly metrics: { readonly bitsPerDimension: number };
    };
    t.diagnostic(
      `${trained.toFixed(2)} bits in training, ${metrics.bitsPerDimension.toFixed(2)} on the test split`,
    );
    assert.ok(trained < most, `${trained} bits in training`);
    assert.ok(
      metrics.bitsPerDimension < most,
      `${metrics.bitsPerDimension} bits on the test split`,
    );
  },
);
