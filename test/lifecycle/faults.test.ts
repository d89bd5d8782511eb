/**
 * Faults, with real processes: workers that hang, leave or cheat, strangers, numbers that diverge,
 * full disks. The run goes on, or says why not.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { access, readdir, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  decode,
  encode,
  errorTable,
  listen,
  protocolVersion,
  toCoordinator,
  version,
} from '@lockstep/shared';
import { Packr } from 'msgpackr';
import { Dealer } from 'zeromq';
import { runaway } from '../support/exit-codes.ts';
import {
  endless,
  eventually,
  pauseVariable,
  type Run,
  start,
  startRun,
  startWorker,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { freeze, needsProc, workerPid } from '../support/processes.ts';
import {
  eventsNamed,
  hold,
  lookingForCoordinator,
  quick,
  recipeFile,
  status,
  steps,
  stepsDone,
  undisturbed,
  waitForLate,
  assertUndisturbedSteps,
} from '../support/scenarios.ts';
import { fill, mountSmallDisk } from '../support/small-disk.ts';

const packr = new Packr({ useRecords: false });

describe('faults', { concurrency: 2, skip: needsProc }, () => {
  test('a suspended worker is dropped after --worker-timeout and rejoins when resumed', async (t) => {
    const run = await startRun(t, {
      args: [...quick, ...waitForLate, '--workers', '2', '--worker-timeout', '2', ...endless],
    });
    const [, b] = await Promise.all([
      startWorker(t, run, ['--name', 'a']),
      startWorker(t, run, ['--name', 'b']),
    ]);
    await stepsDone(run, 3);
    await freeze(b.child.pid!);
    // On a busy machine, either worker may also time out by itself, and join again.
    const eventsOfB = async (name: string) =>
      (await eventsNamed(run, name)).filter((line) => line['worker'] === 'b');
    const leaves = await eventually(run, 'letting go', async () => {
      const found = await eventsOfB('worker-left');
      return found.length === (await eventsOfB('worker-joined')).length && found;
    });
    const left = leaves.at(-1)!;
    assert.equal(left['cause'], 'timeout');
    assert.match(left['reason'] as string, /did not answer within 2 s \(--worker-timeout\)/);
    assert.notDeepEqual(await eventsOfB('shards-reassigned'), []);
    const then = (await run.losses()).length;
    await stepsDone(run, then + 3);
    b.child.kill('SIGCONT');
    await eventually(
      run,
      'its return',
      async () => (await eventsOfB('worker-joined')).length > leaves.length,
    );
    // The other worker may hold a replica, and first finishes the steps that it was given ahead.
    await eventually(run, 'shards of b', async () =>
      (await status(run)).workers.each.some(
        ({ name, shardsCommitted }) => name === 'b' && shardsCommitted > 0,
      ),
    );
    await stepsDone(run, steps);
    run.child.kill('SIGTERM');
    assert.equal((await within(run, 'its end', run.exited)).code, errorTable.stopped.exitCode);
    const committed = (await eventsNamed(run, 'coordinator-ended'))[0]![
      'shardsCommitted'
    ] as Record<string, number>;
    assert.ok(
      committed['b']! > leaves.reduce((sum, line) => sum + (line['shardsCommitted'] as number), 0),
      'it committed shards after its return',
    );
    assert.deepEqual((await run.losses()).slice(0, steps), (await undisturbed(t)).losses);
  });

  test('a spawned worker that freezes is killed and started again, with the same bits', async (t) => {
    const spawn = [
      '--workers',
      '1',
      '--spawn',
      '--backend',
      'jit',
      '--worker-timeout',
      '2',
      '--steps',
      String(steps),
    ];
    const run = await startRun(t, { args: [...quick, ...spawn] });
    await stepsDone(run, 3);
    await freeze((await workerPid(run, 'local-0'))!);
    const { weightsSha256 } = await run.completed();
    assert.match(run.output(), /Worker local-0 has not said anything for 5 s; killing it\./);
    assert.match(run.output(), /Worker local-0 ended \(SIGKILL\); starting it again in 0\.25 s\./);
    assert.deepEqual(weightsSha256, (await undisturbed(t)).weightsSha256);
  });

  test('a worker that stalls mid-round is not waited for, and rejoins later', async (t) => {
    const run = await startRun(t, { args: [...quick, '--workers', '2', ...endless] });
    const [, b] = await Promise.all([
      startWorker(t, run, ['--name', 'a']),
      startWorker(t, run, ['--name', 'b']),
    ]);
    await stepsDone(run, 5);
    await freeze(b.child.pid!);
    const before = await figure(run, 'lockstep_worker_compute_seconds_count{worker="b"}');
    const { step } = await status(run);
    await stepsDone(run, Math.max(step + 20, steps));
    assert.ok(
      (await figure(run, 'lockstep_shards_copied_total')) >= 1,
      'its shard was computed by a',
    );
    b.child.kill('SIGCONT');
    await eventually(
      run,
      'more answers of b',
      async () =>
        (await figure(run, 'lockstep_worker_compute_seconds_count{worker="b"}')) > before + 1,
    );
    run.child.kill('SIGTERM');
    await within(run, 'its end', run.exited);
    assert.deepEqual(
      (await eventsNamed(run, 'worker-left')).filter(
        ({ cause }) => cause === 'timeout' || cause === 'expelled',
      ),
      [],
    );
    await assertUndisturbedSteps(t, run);
  });

  test('a long-suspended coordinator reconnects its workers and gives the same weights', async (t) => {
    const run = await startRun(t, {
      args: [
        ...quick,
        ...waitForLate,
        '--workers',
        '2',
        '--min-workers',
        '2',
        '--steps',
        String(steps),
      ],
    });
    const workers = await Promise.all(
      ['a', 'b'].map((name) => startWorker(t, run, ['--name', name])),
    );
    await stepsDone(run, 5);
    // One of them has WORK to answer. It will answer a coordinator that cannot read it before the
    // connection is given up.
    await hold(run, { pid: workers[1]!.child.pid!, name: 'b' });
    await freeze(run.child.pid!);
    workers[1]!.child.kill('SIGCONT');
    for (const worker of workers)
      await eventually(worker, 'the loss', () => worker.output().includes('Lost the coordinator'));
    run.child.kill('SIGCONT');
    assert.deepEqual((await run.completed()).weightsSha256, (await undisturbed(t)).weightsSha256);
    // What they had sent before is late, which is not their fault.
    assert.deepEqual(await eventsNamed(run, 'worker-refused'), []);
    for (const worker of workers)
      assert.deepEqual(await within(worker, 'its end', worker.exited), { code: 0, signal: null });
  });

  test('a run pauses below --min-workers until one joins or --join-timeout expires', async (t) => {
    const bind = `ipc://${join(await temporaryDirectory(t), 'lockstep.sock')}`;
    const [a, b, c] = ['a', 'b', 'c'].map((name) =>
      start(t, 'worker', [
        '--name',
        name,
        '--connect',
        bind,
        '--backend',
        'jit',
        '--recipe',
        tinyRecipe,
      ]),
    ) as [ReturnType<typeof start>, ReturnType<typeof start>, ReturnType<typeof start>];
    for (const worker of [a, b, c]) await lookingForCoordinator(worker);
    await freeze(c.child.pid!); // kept back to join later
    // The time-out also bounds the waits that must succeed, and on a busy machine workers take many
    // seconds to prepare.
    const run = await startRun(t, {
      bind,
      args: [...quick, '--workers', '2', '--min-workers', '2', '--join-timeout', '30', ...endless],
    });
    await stepsDone(run, 3);
    b.child.kill('SIGTERM');
    assert.deepEqual(await within(b, 'its end', b.exited), {
      code: errorTable.stopped.exitCode,
      signal: null,
    });
    const { reason } = await eventually(run, 'a pause', async () => {
      const now = await status(run);
      return now.state === 'waiting' && !now.ready && now;
    });
    assert.match(
      reason,
      /^Waiting for 1 of 2 workers \(ready: a\)\. Start one with: npx .*worker .*--connect ipc:/,
    );
    const paused = (await status(run)).step;
    c.child.kill('SIGCONT');
    await stepsDone(run, paused + 3);
    c.child.kill('SIGTERM');
    assert.equal((await within(run, 'its end', run.exited)).code, 13);
    assert.match(
      run.output(),
      /^coordinator: Waited for 1 of 2 workers \(ready: a\) for 30 s \(--join-timeout\)\. .*--resume/m,
    );
    const { step } = (await eventsNamed(run, 'coordinator-ended'))[0]!;
    assert.ok(
      (await readdir(join(run.directory, 'checkpoints'))).some((name) =>
        name.startsWith(`step-${String(step).padStart(6, '0')}`),
      ),
    );
    // A later start may succeed, so workers wait for one.
    await eventually(a, 'a worker that waits', () =>
      /the run can be resumed: .* Looking for a coordinator at ipc:/.test(a.output()),
    );
  });

  test('refuses workers with a wrong recipe, protocol or duplicate name, and keeps training', async (t) => {
    const run = await startRun(t, {
      args: [...quick, '--workers', '2', '--insecure', '--steps', String(steps)],
    });
    const endpoint = await run.endpoint();
    const changed = await startWorker(t, run, [
      '--name',
      'changed',
      '--recipe',
      await recipeFile(t, (tiny) => `${tiny}// mine`),
    ]);
    assert.equal((await within(changed, 'its end', changed.exited)).code, 17);
    assert.match(
      changed.output(),
      /^worker: The recipe 'tiny-gan' on this machine \([0-9a-f]{12}\) differs from the run's 'tiny-gan' \([0-9a-f]{12}\): use the coordinator's copy of/m,
    );

    const old = await startWorker(t, run, ['--name', 'a']);
    await eventually(
      run,
      'the first a',
      async () => (await eventsNamed(run, 'worker-joined')).length === 1,
    );
    // It has the name of the worker that has joined, which must not be displaced.
    const other = { type: 'hello', name: 'a', host: 'far', version: '9.9.9' };
    for (const protocol of [protocolVersion, 99]) {
      const [refusal] = await asStranger(t, endpoint, [packr.pack([protocol, other])]);
      const sentence = `The worker has Lockstep 9.9.9, and the coordinator has Lockstep ${version}. Install Lockstep ${version} on far.`;
      assert.ok(refusal!.includes(sentence) && refusal!.includes('version-mismatch'), refusal);
      await eventually(run, 'the refusal', () => run.output().includes(sentence));
    }
    const liars = [
      [Buffer.alloc(0)],
      [randomBytes(100)],
      [Buffer.alloc(100_000)],
      [packr.pack([2, { type: 'hello' }])],
      [packr.pack([2, { type: 'result', runId: 'x', term: 1, peer: 'x', round: 0 }])],
      [
        packr.pack([
          2,
          {
            type: 'ready',
            runId: 'x',
            term: 1,
            peer: 'x',
            round: 0,
            manifests: {},
            fingerprint: 'x',
          },
        ]),
      ],
      [packr.pack({ __proto__: { polluted: true } })],
      [Buffer.from('down')],
    ];
    for (const frames of liars) await asStranger(t, endpoint, frames, false);
    await rawBytes(Number(new URL(endpoint).port), randomBytes(10_000));

    await startWorker(t, run, ['--name', 'a']);
    assert.equal((await within(old, 'its end', old.exited)).code, 15);
    assert.match(
      old.output(),
      /^worker: The coordinator refused this worker: A newer worker named 'a' has joined; names must be unique \(--name\)\.$/m,
    );
    await startWorker(t, run, ['--name', 'b']);
    assert.deepEqual((await run.completed()).weightsSha256, (await undisturbed(t)).weightsSha256);
    const codes = (await eventsNamed(run, 'worker-refused')).map((line) => line['code']);
    assert.ok(codes.includes('version-mismatch') && codes.includes('refused'), String(codes));
    assert.doesNotMatch(run.output(), /^ {4}at /m);
  });

  test('a worker never executes a local file named by the coordinator', async (t) => {
    const directory = await temporaryDirectory(t);
    const marker = join(directory, 'imported');
    const module = join(directory, 'module.mjs');
    await writeFile(
      module,
      `import { writeFileSync } from 'node:fs'; writeFileSync(${JSON.stringify(marker)}, '');`,
    );
    const endpoint = await rogueCoordinator(t, module);
    const worker = start(t, 'worker', ['--connect', endpoint, '--backend', 'jit']);
    assert.equal(
      (await within(worker, 'its end', worker.exited)).code,
      errorTable['recipe-mismatch'].exitCode,
      worker.output(),
    );
    assert.match(
      worker.output(),
      /^worker: The run uses the recipe '\S+module\.mjs', which is not built in: start the worker with --recipe/m,
    );
    await assert.rejects(access(marker), { code: 'ENOENT' });
  });

  test('a diverging run names the step, keeps the prior checkpoint and diverges again on resume', async (t) => {
    const recipe = await recipeFile(t, () => runaway);
    const args = [
      '--recipe',
      recipe,
      '--workers',
      '1',
      '--spawn',
      '--backend',
      'jit',
      '--checkpoint-every',
      '1',
      '--grid-every',
      '0',
      '--steps',
      '50',
    ];
    const run = await startRun(t, { args });
    assert.equal((await within(run, 'its end', run.exited)).code, 19);
    const steps = (await run.losses()).length;
    assert.ok(steps >= 2 && steps < 50, `${steps} good steps`);
    const sentence = new RegExp(
      `^coordinator: The (loss|gradient) of step ${steps + 1}, phase run is .*The weights .*lower --learning-rate\\. .* --on-nonfinite skip$`,
      'm',
    );
    assert.match(run.output(), sentence);
    const newest = (await readdir(join(run.directory, 'checkpoints'))).toSorted().at(-1);
    assert.equal(newest, `step-${String(steps).padStart(6, '0')}`);
    const resumed = await startRun(t, { directory: run.directory, args: ['--resume'] });
    assert.equal((await within(resumed, 'its end', resumed.exited)).code, 19);
    assert.match(resumed.output(), new RegExp(`Resuming after step ${steps}\\.`));
    assert.match(resumed.output(), sentence);
  });

  test('a full disk fails only the final checkpoint, and a resume gives the same weights', async (t) => {
    const disk = await mountSmallDisk(t, 4);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const directory = join(disk, 'run');
    const args = [
      '--workers',
      '1',
      '--spawn',
      '--backend',
      'jit',
      '--checkpoint-every',
      '5',
      '--keep',
      '1',
      '--steps',
      String(steps),
      ...quick,
    ];
    // Its steps take their time, so that checkpoints are still due when the disk is full.
    const run = await startRun(t, { directory, args, environment: { [pauseVariable]: '10' } });
    await eventually(
      run,
      'a checkpoint',
      async () => (await eventsNamed(run, 'checkpoint')).length > 0,
    );
    await fill(join(disk, 'filler'));
    assert.equal((await within(run, 'its end', run.exited)).code, 10);
    assert.match(
      run.output(),
      new RegExp(
        `A checkpoint could not be written; training continues: Cannot write ${directory}/\\S+: the disk is full \\(ENOSPC\\)`,
      ),
    );
    assert.match(
      run.output(),
      new RegExp(
        `^coordinator: Cannot write ${directory}/\\S+: the disk is full \\(ENOSPC\\)\\. Free space there\\. The last checkpoint is saved as \\S+ instead: .* Resume with: npx --yes=false coordinator --resume --run-dir ${directory}$`,
        'm',
      ),
    );
    assert.doesNotMatch(run.output(), /^ {4}at /m);
    await rm(join(disk, 'filler'));
    const resumed = await startRun(t, { directory, args: ['--resume'] });
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await undisturbed(t)).weightsSha256,
    );
  });

  test('a run completes if disk space frees up during the final checkpoint', async (t) => {
    const disk = await mountSmallDisk(t, 4);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const spawn = [
      '--workers',
      '1',
      '--spawn',
      '--backend',
      'jit',
      '--checkpoint-every',
      '0',
      '--steps',
      String(steps),
    ];
    const run = await startRun(t, { directory: join(disk, 'run'), args: [...quick, ...spawn] });
    await stepsDone(run, 3);
    await fill(join(disk, 'filler'));
    await eventually(run, 'a wait for room', () =>
      /the disk is full \(ENOSPC\)\..* Trying again in 1 s\./.test(run.output()),
    );
    await rm(join(disk, 'filler'));
    assert.deepEqual((await run.completed()).weightsSha256, (await undisturbed(t)).weightsSha256);
  });
});

/** The value of one series on the run's /metrics page; 0 while it is not there. */
async function figure(run: Run, series: string): Promise<number> {
  const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
  const line = text.split('\n').find((each) => each.startsWith(`${series} `));
  return line === undefined ? 0 : Number(line.slice(series.length));
}

/**
 * Sends frames that break the protocol to a coordinator, over ZeroMQ; with `answers`, waits for an
 * answer and resolves with its text.
 */
async function asStranger(
  t: TestContext,
  endpoint: string,
  frames: readonly Uint8Array[],
  answers = true,
): Promise<string[]> {
  const dealer = new Dealer({
    linger: 1000,
    routingId: `stranger-${randomBytes(4).toString('hex')}`,
  });
  t.after(() => dealer.close());
  dealer.connect(endpoint);
  await dealer.send(frames as Buffer[]);
  return answers ? (await dealer.receive()).map((frame) => frame.toString('latin1')) : [];
}

/** Starts a false coordinator that welcomes every worker to a run whose recipe has this name. */
async function rogueCoordinator(t: TestContext, name: string): Promise<string> {
  const run = {
    recipe: { name, hash: '0'.repeat(64) },
    seed: 1,
    batchSize: 4,
    shardCount: 1,
    execution: 'graph',
  } as const;
  const transport = await listen('tcp://127.0.0.1:0');
  transport.serve({
    message(peer, frames) {
      const decoded = decode(toCoordinator, frames);
      if (decoded.ok && decoded.message.type === 'hello')
        transport.send(
          peer,
          encode({ type: 'welcome', runId: 'rogue', term: 1, peer, round: 0, run }),
        );
    },
    down: () => {},
  });
  t.after(() => transport.close(0));
  return transport.endpoint;
}

/**
 * Sends bytes to a port that are not even ZeroMQ's. Resolves when the other side hung up or took
 * them all.
 */
async function rawBytes(port: number, bytes: Uint8Array): Promise<void> {
  await new Promise<void>((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.end(bytes));
    socket.on('close', () => resolve());
    socket.on('error', () => resolve());
    socket.resume();
  });
}
