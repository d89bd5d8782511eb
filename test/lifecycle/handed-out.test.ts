/**
 * Rounds of a star that are handed out ahead, with real processes, mailboxes and shared samples.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { endless, type Run, startRun } from '../support/harness.ts';
import { needsProc } from '../support/processes.ts';
import { stepsDone, topologyReasons } from '../support/scenarios.ts';

/** Nothing makes training pause, so all rounds are handed out. */
const args = '--shards 4 --batch-size 16 --grid-every 0 --checkpoint-every 0 --topology star'.split(
  ' ',
);
const spawn = ['--workers', '1', '--spawn', '--backend', 'jit'];

async function sentOverZeroMq(run: Run): Promise<number> {
  const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
  const line = /^lockstep_transferred_bytes_total\{(?=.*"inline")(?=.*"sent").*\} (\S+)$/m;
  return Number(line.exec(text)![1]);
}

describe('rounds scheduled ahead', { skip: needsProc }, () => {
  test('send almost no bytes over ZeroMQ', async (t) => {
    const run = await startRun(t, { args: [...args, ...spawn, ...endless] });
    await stepsDone(run, 3);
    assert.match(await topologyReasons(run), /Rounds are handed out ahead/);
    const before = await sentOverZeroMq(run);
    const from = (await run.losses()).length;
    await stepsDone(run, from + 40);
    const bytes = (await sentOverZeroMq(run)) - before;
    // A WORK alone has 300 bytes, and a step takes two rounds.
    assert.ok(bytes / ((await run.losses()).length - from) < 150, `${bytes} bytes`);
  });
});
