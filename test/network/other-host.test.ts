/**
 * A run directory on a disk that two hosts share, with a network namespace for the second host: the
 * lock of the first is not seen from there, so that only the lease in the run directory is left to
 * keep its coordinator out.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import {
  bins,
  eventually,
  launch,
  type Program,
  startRun,
  startWorker,
  within,
} from '../support/harness.ts';
import { freeze } from '../support/processes.ts';
import { hold, quick, spawnOne, steps, undisturbed } from '../support/scenarios.ts';

const inNamespace = [
  'unshare',
  '--net',
  'sh',
  '-c',
  'ip link set lo up && exec "$@"',
  'sh',
] as const;
const canUnshare = spawnSync(inNamespace[0], [...inNamespace.slice(1), 'true']).status === 0;
const skip = canUnshare ? false : 'this user may not make a network namespace';

function resumeOnOtherHost(t: TestContext, directory: string): Program {
  const where = ['--run-dir', directory, '--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];
  return launch(t, [
    ...inNamespace,
    process.execPath,
    bins.coordinator,
    '--resume',
    ...spawnOne,
    '--steps',
    String(steps),
    ...where,
  ]);
}

test(
  'a coordinator on another host takes over only once the first stops responding',
  { skip },
  async (t) => {
    const first = await startRun(t, {
      args: [...quick, '--steps', String(steps), '--checkpoint-every', '5'],
    });
    const worker = await startWorker(t, first, ['--name', 'a']);
    await eventually(first, 'a checkpoint', async () =>
      (await first.events()).some((line) => line['event'] === 'checkpoint'),
    );
    await hold(first, { pid: worker.child.pid!, name: 'a' });
    const refused = resumeOnOtherHost(t, first.directory);
    assert.equal((await within(refused, 'its end', refused.exited)).code, 6, refused.output());
    assert.match(
      refused.output(),
      new RegExp(
        `coordinator: The run directory \\S+ is in use by process ${first.child.pid} on \\S+: stop it`,
      ),
    );

    await freeze(first.child.pid!);
    const second = resumeOnOtherHost(t, first.directory);
    await eventually(second, 'the run under the second', () =>
      second.output().includes('Listening at'),
    );
    process.kill(first.child.pid!, 'SIGCONT');
    assert.equal((await within(first, 'its end', first.exited)).code, 6, first.output());
    assert.match(first.output(), /this coordinator ends, and the run goes on there\.\n$/);
    assert.deepEqual(
      await within(second, 'the end of the run', second.exited),
      { code: 0, signal: null },
      second.output(),
    );
    const { weightsSha256, losses } = await undisturbed(t);
    assert.deepEqual((await first.summary()).weightsSha256, weightsSha256);
    assert.deepEqual(await first.losses(), losses);
    assert.equal(existsSync(join(first.directory, 'lease.json')), false);
  },
);
