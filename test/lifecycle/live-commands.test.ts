/** The commands that talk to the coordinator of a run. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { RunStatus } from '../../packages/coordinator/src/commands/status/read-status.ts';
import { endless, needsSignals, refusal, startRun, stopWith } from '../support/harness.ts';
import { quick, spawnOne, stepsDone } from '../support/scenarios.ts';

test(
  'the status and checkpoint commands reach a live run and recognize a stopped one',
  { skip: needsSignals },
  async (t) => {
    const run = await startRun(t, {
      args: [...quick, ...spawnOne, ...endless, '--checkpoint-every', '0'],
    });
    const command = (...args: string[]) => refusal(t, 'coordinator', args);
    await stepsDone(run, 3);
    const written = await command('checkpoint', run.directory);
    const [name] = await readdir(join(run.directory, 'checkpoints'));
    assert.deepEqual(
      [written.code, written.output.trim()],
      [0, join(run.directory, 'checkpoints', name!)],
    );
    const live = JSON.parse(
      (await command('status', dirname(run.directory), '--json')).output,
    ) as RunStatus;
    assert.deepEqual(
      [live.state, live.coordinator?.pid, live.workers.length, live.checkpoints[0]?.name],
      ['training', run.child.pid, 1, name],
    );
    assert.equal(live.checkpoints[0]!.keptAs, 'requested');
    assert.ok(live.step >= live.checkpoints[0]!.step && live.disk.neededBytes > 1e7);

    await stopWith(run, 'SIGINT', 0);
    const { output } = await command('status', run.directory);
    assert.match(output, /^State +stopped: .*SIGINT\n(.*\n)*Resume .* --resume /m);
    const late = await command('checkpoint', run.directory);
    assert.deepEqual([late.code, /No coordinator trains the run/.test(late.output)], [14, true]);
  },
);
