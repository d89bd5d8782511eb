/**
 * Do the examples learn from the data that they make? In full with their own settings;
 * `npm run test:all` trains them for a part of that.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { root, startRun } from '../support/harness.ts';
import { isLong, longOnly } from '../support/form.ts';

type Figures = Readonly<Record<string, number>>;

/** Trains an example, and returns the means of its losses and metrics over the last 20 steps. */
async function trained(
  t: TestContext,
  recipe: string,
  data: string,
  steps: number,
): Promise<Figures> {
  const args = [
    '--recipe',
    join(root, 'examples', recipe),
    '--data',
    join(root, 'examples', data),
    ...(isLong ? [] : ['--steps', `${steps}`]),
  ];
  const run = await startRun(t, {
    args: ['--workers', '2', '--spawn', ...args],
    timeoutMs: 60 * 60_000,
  });
  await run.completed();
  const last = ((await run.losses()) as unknown as { loss: Figures; metrics: Figures }[]).slice(
    -20,
  );
  const names = Object.keys({ ...last[0]!.loss, ...last[0]!.metrics });
  const meanOf = (name: string): number =>
    last.reduce((sum, { loss, metrics }) => sum + (loss[name] ?? metrics[name]!), 0) / last.length;
  const figures = Object.fromEntries(names.map((name) => [name, meanOf(name)]));
  t.diagnostic(names.map((name) => `${name} ${figures[name]!.toFixed(4)}`).join(', '));
  return figures;
}

describe('example recipes learn', () => {
  test('waves.mjs forecasts far better than repeating the last value', async (t) => {
    const { forecast, naive } = await trained(t, 'waves.mjs', 'waves-data.mjs', 120);
    assert.ok(
      forecast! < naive! / (isLong ? 50 : 8),
      `${forecast}, and ${naive} for the last value`,
    );
  });

  test('colour-vae.mjs reconstructs colour images', { skip: longOnly }, async (t) => {
    const { error } = await trained(t, 'colour-vae.mjs', 'shapes-data.mjs', 300);
    // Grey images would be 1/12 off, the variance of a colour.
    assert.ok(error! < 0.02, `${error}`);
  });
});
