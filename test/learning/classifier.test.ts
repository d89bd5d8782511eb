/**
 * Does `classifier` learn? By its own evaluation, on all 10,000 digits of the test split. In full
 * it is a run with the recipe's own settings; `npm run test:all` trains for a fifth of an epoch and
 * asks for less.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRun } from '../support/harness.ts';
import { isLong } from '../support/form.ts';

const epochs = isLong ? [] : ['--epochs', '0.2'];
const least = isLong ? 0.99 : 0.8;

test(`the classifier gets at least ${100 * least} % of the test digits right`, async (t) => {
  const args = [
    '--recipe',
    'classifier',
    '--workers',
    '2',
    '--spawn',
    '--evaluate-every',
    '0',
    ...epochs,
  ];
  const run = await startRun(t, { args, timeoutMs: 60 * 60_000 });
  await run.completed();
  const [line] = (await run.evaluations()) as unknown as [
    { samples: number; metrics: { accuracy: number; loss: number } },
  ];
  assert.equal(line.samples, 10_000);
  t.diagnostic(`accuracy ${line.metrics.accuracy}, loss ${line.metrics.loss}`);
  assert.ok(line.metrics.accuracy >= least, `accuracy ${line.metrics.accuracy}`);
});
