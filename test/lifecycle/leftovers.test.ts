/**
 * Invariant I8, with real processes: whatever ends a run, no process, port, socket or temporary
 * file of it is left.
 */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { Status } from '../../packages/coordinator/src/reporting/status.ts';
import { longOnly } from '../support/form.ts';
import {
  endless,
  eventually,
  type Run,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import {
  assertNothingLeft,
  exists,
  freeze,
  needsProc,
  privateTemporary,
  thaw,
  type Traces,
  tracesOf,
  unfinishedIn,
  workerPid,
} from '../support/processes.ts';
import { quick, spawnTwo, steps, stepsDone, undisturbed } from '../support/scenarios.ts';

const spawned = [...spawnTwo, ...quick];

/**
 * Starts a run with two spawned workers, whose processes have a temporary directory of their own.
 */
async function watchedRun(
  t: TestContext,
  args: readonly string[],
  bind?: string,
  directory?: string,
): Promise<{ run: Run; traces: () => Promise<Traces> }> {
  const scratch = directory ?? join(await temporaryDirectory(t), 'run');
  const temporary = join(scratch, '..', 'private-tmp');
  if (directory === undefined) await privateTemporary(scratch);
  const run = await startRun(t, {
    args,
    directory: scratch,
    environment: { TMPDIR: temporary },
    ...(bind === undefined ? {} : { bind }),
  });
  return { run, traces: () => tracesOf(run, temporary) };
}

describe('leftover processes and files', { concurrency: 2, skip: needsProc }, () => {
  test('none remain after a completed run over ipc', async (t) => {
    const socket = join(await temporaryDirectory(t), 'lockstep.sock');
    const { run, traces } = await watchedRun(t, [...spawned, '--steps', '3'], `ipc://${socket}`);
    const found = await traces();
    await run.completed();
    await assertNothingLeft(found);
    assert.deepEqual(await unfinishedIn(run.directory), []);
  });

  // The last test ends with Ctrl-C too.
  test('none remain after Ctrl-C', { skip: longOnly }, async (t) => {
    const { run, traces } = await watchedRun(t, [...spawned, ...endless]);
    const found = await traces();
    await stepsDone(run, 3);
    run.child.kill('SIGINT');
    assert.deepEqual(await within(run, 'its end', run.exited), { code: 0, signal: null });
    await assertNothingLeft(found);
    assert.deepEqual(await unfinishedIn(run.directory), []);
  });

  test('workers exit after kill -9 of the coordinator, and the next start cleans up', async (t) => {
    const { run, traces } = await watchedRun(t, [
      ...spawned,
      '--steps',
      String(steps),
      '--checkpoint-every',
      '5',
    ]);
    const found = await traces();
    await eventually(run, 'a checkpoint', async () =>
      (await run.events()).some((line) => line['event'] === 'checkpoint'),
    );
    run.child.kill('SIGKILL');
    await within(run, 'its end', run.exited);
    assert.ok((await run.losses()).length < steps, 'killed before the end');
    await assertNothingLeft(found);

    // What a kill in the middle of writing leaves, in every place where files are written.
    for (const scratch of ['.', 'checkpoints', 'grids', 'model']) {
      await mkdir(join(run.directory, scratch, '.tmp-unfinished'));
      await writeFile(join(run.directory, scratch, '.tmp-unfinished', 'weights.bin'), 'part');
      await writeFile(join(run.directory, scratch, '.tmp-file'), 'part');
    }
    const resumed = await watchedRun(t, ['--resume', '--workers', '1'], undefined, run.directory);
    const foundAgain = await resumed.traces();
    // The resumed run may be writing files of its own.
    const planted = (await unfinishedIn(run.directory)).filter((name) =>
      /\.tmp-(unfinished|file)/.test(name),
    );
    assert.deepEqual(planted, []);
    assert.deepEqual(
      (await resumed.run.completed()).weightsSha256,
      (await undisturbed(t)).weightsSha256,
    );
    await assertNothingLeft(foundAgain);
    assert.deepEqual(await unfinishedIn(run.directory), []);
  });

  test('none remain after kill -9 of the coordinator with a suspended worker', async (t) => {
    const { run, traces } = await watchedRun(t, [...spawned, ...endless]);
    const found = await traces();
    const pid = await eventually(run, 'a worker', () => workerPid(run, 'local-1'));
    t.after(() => thaw(pid));
    await freeze(pid);
    run.child.kill('SIGKILL');
    await within(run, 'its end', run.exited);
    await assertNothingLeft(found);
  });

  test('none remain after kill -9 of the coordinator while workers are starting', async (t) => {
    const { run, traces } = await watchedRun(t, [...spawned, ...endless]);
    await eventually(run, 'the start of a worker', () =>
      exists(join(run.directory, 'workers', 'local-1.log')),
    );
    run.child.kill('SIGKILL');
    const found = await traces();
    await within(run, 'its end', run.exited);
    await assertNothingLeft(found);
  });

  test('a spawned worker is restarted with backoff after kill -9', async (t) => {
    const { run, traces } = await watchedRun(t, [...spawned, ...endless]);
    const found = await traces();
    let pid = 0;
    for (const pause of ['0.25', '0.5']) {
      const before = pid;
      pid = await eventually(run, 'a new process of local-1', async () => {
        const current = await workerPid(run, 'local-1');
        return current !== before && current;
      });
      process.kill(pid, 'SIGKILL');
      await eventually(run, 'a restart', () =>
        run.output().includes(`Worker local-1 ended (SIGKILL); starting it again in ${pause} s.`),
      );
    }
    // Steps go on without it while it starts, so only its own shards show that it takes part.
    await eventually(run, 'a shard of its third process', async () => {
      const { workers } = (await (
        await fetch(`${await run.metricsUrl()}/status`)
      ).json()) as Status;
      return workers.each.some(
        (worker) => worker.name === 'local-1' && worker.pid !== pid && worker.shardsCommitted > 0,
      );
    });
    run.child.kill('SIGINT');
    assert.equal((await within(run, 'its end', run.exited)).code, 0);
    await assertNothingLeft(found);
  });
});
