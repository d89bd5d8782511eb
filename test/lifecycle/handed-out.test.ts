/**
 * Rounds of a star that are handed out ahead, with real processes, mailboxes and shared samples.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { isLong } from '../support/form.ts';
import {
  endless,
  eventually,
  type Run,
  startRun,
  startWorker,
  stopWith,
} from '../support/harness.ts';
import { freeze, needsProc } from '../support/processes.ts';
import { eventsNamed, stepsDone, waitForLate, topologyReasons } from '../support/scenarios.ts';

/** Nothing makes training pause, so every fault falls among rounds that were handed out. */
const args = [
  ...'--shards 4 --batch-size 16 --grid-every 0 --checkpoint-every 0 --topology star'.split(' '),
  ...waitForLate,
];
const spawn = (workers: number) => ['--workers', String(workers), '--spawn', '--backend', 'jit'];

async function sentOverZeroMq(run: Run): Promise<number> {
  const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
  const line = /^lockstep_transferred_bytes_total\{(?=.*"inline")(?=.*"sent").*\} (\S+)$/m;
  return Number(line.exec(text)![1]);
}

const trainsOn = async (run: Run, steps = 3) => stepsDone(run, (await run.losses()).length + steps);
const happened = (run: Run, event: string, worker: string) =>
  eventually(run, `${event} of ${worker}`, async () =>
    (await eventsNamed(run, event)).some((line) => line['worker'] === worker),
  );

describe('rounds scheduled ahead', { skip: needsProc }, () => {
  test('match per-round messages bit for bit through a kill, freeze, join and resume', async (t) => {
    const own = ['--workers', '3', '--worker-timeout', '3', '--log-level', 'debug', ...endless];
    const run = await startRun(t, { args: [...args, ...own] });
    const [, killed, frozen] = await Promise.all(
      ['stays', 'killed', 'frozen'].map((name) => startWorker(t, run, ['--name', name])),
    );
    await stepsDone(run, 3);
    assert.match(run.output(), /Rounds are handed out ahead/);
    killed!.child.kill('SIGKILL');
    await happened(run, 'worker-left', 'killed');
    await trainsOn(run);
    await freeze(frozen!.child.pid!);
    await happened(run, 'worker-left', 'frozen');
    await trainsOn(run);
    await startWorker(t, run, ['--name', 'joins']);
    await happened(run, 'worker-joined', 'joins');
    await trainsOn(run);
    await stopWith(run, 'SIGTERM', errorTable.stopped.exitCode);

    const steps = ['--steps', String((await run.losses()).length + 5)];
    const [resumed, inline] = await Promise.all([
      startRun(t, {
        args: [...args, ...spawn(isLong ? 4 : 2), ...steps, '--resume'],
        directory: run.directory,
      }),
      startRun(t, { args: [...args, ...spawn(1), ...steps, '--carrier', 'inline'] }),
    ]);
    const [ours, theirs] = await Promise.all([resumed.completed(), inline.completed()]);
    assert.match(await topologyReasons(resumed), /Rounds are handed out ahead[^\n]*$/);
    assert.match(
      await topologyReasons(inline),
      /Each round takes a message over ZeroMQ, since .*--carrier inline/,
    );
    assert.deepEqual(ours.weightsSha256, theirs.weightsSha256);
    assert.deepEqual(await resumed.losses(), await inline.losses());
  });

  test('send almost no bytes over ZeroMQ', async (t) => {
    const run = await startRun(t, { args: [...args, ...spawn(1), ...endless] });
    await stepsDone(run, 3);
    const before = await sentOverZeroMq(run);
    const from = (await run.losses()).length;
    await trainsOn(run, 40);
    const bytes = (await sentOverZeroMq(run)) - before;
    // A WORK alone has 300 bytes, and a step takes two rounds.
    assert.ok(bytes / ((await run.losses()).length - from) < 150, `${bytes} bytes`);
  });
});
