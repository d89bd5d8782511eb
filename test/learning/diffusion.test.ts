/**
 * Does `diffusion` learn? Velocities have a mean square of 1, which is the loss of a network that
 * answers 0. What no network can know of them, since many arcs pass near a point, is more than a
 * fifth of that.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const steps = 350;
const most = 0.32;

interface Figures {
  readonly loss: { readonly matching: number };
}

test(
  `the diffusion model's velocity error is at most ${most} after ${steps} steps`,
  { skip: longOnly },
  async (t) => {
    const args = [
      '--recipe',
      'diffusion',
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
    const losses = ((await run.losses()) as unknown as Figures[]).map(({ loss }) => loss.matching);
    assert.ok(losses[0]! > 0.9, `a loss of ${losses[0]!} before it has learned`);
    const last = losses.slice(-50);
    const loss = last.reduce((sum, value) => sum + value, 0) / last.length;
    t.diagnostic(`${loss.toFixed(3)} at the end`);
    assert.ok(loss < most, `a loss of ${loss}`);
  },
);
