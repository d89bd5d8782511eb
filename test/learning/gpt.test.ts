/**
 * Does `gpt` learn? On this project's manual it has to foretell bytes better than by how often each
 * of them, or each after the one before it, comes: that takes 3.4 and 2.6 nats.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { root, startRun, temporaryDirectory } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const most = 2.2;

test(`gpt reaches at most ${most} nats per byte on unseen text`, { skip: longOnly }, async (t) => {
  const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.md'),
  );
  const manual = join(await temporaryDirectory(t), 'manual.txt');
  writeFileSync(
    manual,
    pages.map((name) => readFileSync(join(root, 'docs', name), 'utf8')).join('\n'),
  );
  const args = [
    '--recipe',
    'gpt',
    '--data',
    manual,
    '--steps',
    '1000',
    '--workers',
    '2',
    '--spawn',
    '--evaluate-every',
    '0',
  ];
  const run = await startRun(t, { args, timeoutMs: 60 * 60_000 });
  await run.completed();
  const [{ metrics }] = (await run.evaluations()) as unknown as [
    { readonly metrics: { readonly loss: number; readonly accuracy: number } },
  ];
  t.diagnostic(
    `${metrics.loss.toFixed(2)} nats, ${(100 * metrics.accuracy).toFixed(0)} % of bytes right`,
  );
  assert.ok(metrics.loss <= most, `${metrics.loss} nats`);
});
