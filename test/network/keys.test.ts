/**
 * Runs that are closed to strangers, with real processes. What a socket refuses is tested beside
 * its source (`shared/src/protocol/transport/curve.test.ts`).
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFile, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { makeKeys as keysCommand } from '../../packages/coordinator/src/machine/keys/make-keys.ts';
import {
  endless,
  eventually,
  refusal,
  type Run,
  start,
  startRun,
  startWorker,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { needsProc, processesNaming, workerPid } from '../support/processes.ts';
import {
  eventsNamed,
  makeKeys,
  quick,
  spawnOne,
  spawnTwo,
  steps,
  stepsDone,
  undisturbed,
  assertUndisturbedSteps,
} from '../support/scenarios.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { longOnly } from '../support/form.ts';

const secretIn = async (path: string): Promise<string> =>
  /^secret-key (\S+)$/m.exec(await readFile(path, 'utf8'))![1]!;

/**
 * Starts a worker that must not be let in, and returns its exit code and output. It waits long
 * enough for an answer on a busy machine.
 */
async function turnedAway(
  t: TestContext,
  run: Run,
  args: readonly string[],
  waits = 60,
): Promise<{ code: number | null; output: string }> {
  const worker = await startWorker(t, run, [
    '--name',
    'stranger',
    '--reconnect-timeout',
    String(waits),
    ...args,
  ]);
  const { code } = await within(worker, 'its end', worker.exited);
  return { code, output: worker.output() };
}

const refusedHandshakes = async (run: Run): Promise<number> => {
  const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
  return [...text.matchAll(/^lockstep_handshake_refusals_total\{.*\} (\d+)$/gm)].reduce(
    (sum, match) => sum + Number(match[1]),
    0,
  );
};

describe('authentication keys', { concurrency: false }, () => {
  test('are created owner-only, added one by one, and never overwritten', async (t) => {
    const directory = await makeKeys(t, 'first');
    for (const name of ['coordinator.key', 'first.key', 'authorized-workers'])
      assert.equal((await stat(join(directory, name))).mode & 0o777, 0o600, name);
    const before = await readFile(join(directory, 'coordinator.key'), 'utf8');
    const more = await refusal(t, 'coordinator', [
      'keys',
      '--keys',
      directory,
      '--worker',
      'second',
    ]);
    assert.equal(more.code, 0, more.output);
    assert.ok(!more.output.includes(await secretIn(join(directory, 'second.key'))));
    assert.equal(await readFile(join(directory, 'coordinator.key'), 'utf8'), before);
    assert.match(
      await readFile(join(directory, 'authorized-workers'), 'utf8'),
      /^first \S{40}\nsecond \S{40}\n$/m,
    );
    const again = ['--keys', directory, '--worker', 'first'];
    await assert.rejects(keysCommand(again), {
      code: 'usage',
      message: /has a worker 'first' already/,
    });
    await writeFile(join(directory, 'authorized-workers'), '');
    await assert.rejects(
      keysCommand(again),
      /first\.key is there already, with a key that is not on the list: remove that file first\./,
    );
  });

  test('are not staged by git, in a new folder or in one of the user', async (t) => {
    const project = await temporaryDirectory(t);
    const git = (...args: string[]): string =>
      execFileSync('git', ['-c', 'core.excludesFile=', ...args], {
        cwd: project,
        encoding: 'utf8',
      });
    git('init', '--quiet');
    await writeFile(join(project, 'notes.txt'), 'mine');
    for (const folder of ['keys', '.']) await keysCommand(['--keys', join(project, folder)]);
    git('add', '--all');
    assert.equal(git('ls-files'), '.gitignore\nauthorized-workers\nnotes.txt\n');
    await assert.rejects(keysCommand(['--keys', join(project, 'keys', 'coordinator.key')]), {
      message: /is a file, but --keys takes the folder of the keys, as in --keys \S*keys\W/,
    });
  });

  test('leave no empty file on a full disk, and are completed on a retry', async (t) => {
    const disk = await mountSmallDisk(t, 1);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const filler = join(disk, 'filler');
    const directory = join(disk, 'keys');
    const args = ['--keys', directory];
    const sizes = async () =>
      Promise.all(
        (await readdir(directory)).map(async (name) => (await stat(join(directory, name))).size),
      );
    const { blksize } = await stat(disk);
    // Each attempt has room for one file more than the last.
    for (const files of [0, 1, 2, 3, 4]) {
      await writeFile(filler, Buffer.alloc(2 ** 20 - files * blksize));
      await assert.rejects(keysCommand(args), /the disk is full/);
      assert.deepEqual((await sizes()).map(Boolean), Array(files).fill(true));
    }
    await rm(filler);
    assert.equal((await refusal(t, 'coordinator', ['keys', ...args])).code, 0);
    assert.deepEqual((await sizes()).map(Boolean), Array(5).fill(true));
  });

  test('a run with keys rejects unknown workers and trains to the same weights', async (t) => {
    const keys = await makeKeys(t, 'friend', 'former');
    const strange = await makeKeys(t, 'stranger');
    const list = join(keys, 'authorized-workers');
    await writeFile(list, (await readFile(list, 'utf8')).replace(/^former .*\n/m, ''));
    const run = await startRun(t, {
      args: [...quick, '--keys', keys, '--workers', '2', '--steps', String(steps)],
    });
    const noKey = await turnedAway(t, run, []);
    assert.equal(noKey.code, 15, noKey.output);
    assert.match(
      noKey.output,
      /^worker: The coordinator refused this worker: it accepts only workers that have a key\. Give --key FILE/m,
    );
    const removed = await turnedAway(t, run, ['--key', join(keys, 'former.key')]);
    assert.equal(removed.code, 15, removed.output);
    assert.match(removed.output, /its key is not on the list of authorized workers/);
    // A stranger who knows the coordinator's public key, with a key of its own making.
    const own = join(await temporaryDirectory(t), 'own.key');
    const publicKey = /^coordinator-key .*$/m.exec(
      await readFile(join(keys, 'friend.key'), 'utf8'),
    )![0];
    await copyFile(join(strange, 'stranger.key'), own);
    await writeFile(
      own,
      (await readFile(own, 'utf8')).replace(/^coordinator-key .*$/m, () => publicKey),
    );
    assert.equal((await turnedAway(t, run, ['--key', own])).code, 15);
    // Another coordinator's key: it cannot know whether this is the one it was told of, and goes on
    // looking for that one.
    assert.equal((await turnedAway(t, run, ['--key', join(strange, 'stranger.key')], 2)).code, 14);
    assert.ok((await refusedHandshakes(run)) >= 4);
    assert.deepEqual(await eventsNamed(run, 'worker-joined'), []);
    const key = ['--key', join(keys, 'friend.key')];
    const friends = [await startWorker(t, run, key), await startWorker(t, run, key)];
    assert.deepEqual((await run.completed()).weightsSha256, (await undisturbed(t)).weightsSha256);
    for (const friend of friends)
      assert.equal((await within(friend, 'its end', friend.exited)).code, 0);
  });

  for (const topology of ['star', 'mesh']) {
    test(
      `--encrypt control gives the same bits in a ${topology}`,
      { skip: topology === 'star' && longOnly },
      async (t) => {
        const keys = await makeKeys(t, 'friend');
        const shape = [
          ...quick,
          '--carrier',
          'inline',
          '--topology',
          topology,
          '--keys',
          keys,
          '--encrypt',
          'control',
        ];
        const run = await startRun(t, {
          args: [...shape, '--workers', '2', '--steps', String(steps)],
        });
        const key = ['--key', join(keys, 'friend.key')];
        await Promise.all([startWorker(t, run, key), startWorker(t, run, key)]);
        assert.deepEqual(
          (await run.completed()).weightsSha256,
          (await undisturbed(t)).weightsSha256,
        );
        assert.equal((await eventsNamed(run, 'worker-joined')).length, 2);
      },
    );
  }

  test(
    'the key of spawned workers appears in no argument, environment or file',
    { skip: needsProc },
    async (t) => {
      const keys = await makeKeys(t, 'unused');
      const run = await startRun(t, { args: [...quick, ...spawnOne, '--keys', keys, ...endless] });
      await stepsDone(run, 2);
      const secret = await secretIn(join(keys, 'coordinator.key'));
      const [command = ''] = await processesNaming([`--connect ${await run.endpoint()}`]);
      assert.match(command, /--key - /);
      assert.ok(!command.includes(secret));
      const environment = await readFile(
        `/proc/${await workerPid(run, 'local-0')}/environ`,
        'latin1',
      );
      assert.ok(!/secret-key|[^\s=]{40}\n/.test(environment) && !environment.includes(secret));
      assert.ok(!run.output().includes(secret));
    },
  );

  test("revoking a key drops its worker without changing the run's result", async (t) => {
    const keys = await makeKeys(t, 'kept', 'revoked');
    const run = await startRun(t, {
      args: [...quick, '--workers', '2', '--keys', keys, ...endless],
    });
    const kept = await startWorker(t, run, ['--name', 'kept', '--key', join(keys, 'kept.key')]);
    const revoked = await startWorker(t, run, [
      '--name',
      'revoked',
      '--key',
      join(keys, 'revoked.key'),
    ]);
    await stepsDone(run, 2);
    const list = join(keys, 'authorized-workers');
    await writeFile(list, (await readFile(list, 'utf8')).replace(/^revoked .*\n/m, ''));
    assert.equal((await within(revoked, 'its end', revoked.exited)).code, 15, revoked.output());
    assert.match(run.output(), /Revoked: the key of revoked\./);
    await stepsDone(run, steps);
    run.child.kill('SIGINT');
    assert.equal((await within(kept, 'its end', kept.exited)).code, 0);
    const left = (await eventsNamed(run, 'worker-left')).map(({ worker }) => worker);
    assert.ok(left.includes('revoked'));
    const [, ...after] = (await eventsNamed(run, 'worker-joined')).filter(
      ({ worker }) => worker === 'revoked',
    );
    assert.deepEqual(after, []);
    await assertUndisturbedSteps(t, run);
  });

  test("an unreadable allowlist is reported and changes nobody's access", async (t) => {
    const keys = await makeKeys(t, 'friend');
    const run = await startRun(t, {
      args: [...quick, '--workers', '1', '--keys', keys, ...endless],
    });
    await startWorker(t, run, ['--key', join(keys, 'friend.key')]);
    await stepsDone(run, 1);
    await writeFile(join(keys, 'authorized-workers'), 'nonsense\n');
    await eventually(run, 'the complaint', () =>
      /authorized-workers has a line that is not 'NAME KEY'/.test(run.output()),
    );
    const done = (await run.losses()).length;
    await stepsDone(run, done + 5);
  });

  test('metrics, worker list and live page require the token if one is set', async (t) => {
    const keys = await makeKeys(t, 'unused');
    const file = join(keys, 'metrics.token');
    assert.equal((await stat(file)).mode & 0o777, 0o600);
    const token = (await readFile(file, 'utf8')).trim();
    const run = await startRun(t, {
      args: [...quick, ...spawnTwo, '--metrics-token', file, ...endless],
    });
    const url = await run.metricsUrl();
    await stepsDone(run, 2);
    const bearer = { headers: { authorization: `Bearer ${token}` } };
    const codes = async (address: string): Promise<number[]> => [
      (await fetch(address)).status,
      (await fetch(address, bearer)).status,
    ];
    for (const path of ['/metrics', '/sd', '/status', '/'])
      assert.deepEqual(await codes(`${url}${path}`), [401, 200], path);
    assert.deepEqual(await codes(`${url}/healthz`), [200, 200]);
    const groups = (await (await fetch(`${url}/sd`, bearer)).json()) as {
      targets: string[];
      labels: { role: string };
    }[];
    const workers = groups
      .filter(({ labels }) => labels.role === 'worker')
      .map(({ targets }) => targets[0]!);
    assert.equal(workers.length, 2);
    for (const worker of workers)
      assert.deepEqual(await codes(`http://${worker}/metrics`), [401, 200], worker);
    assert.ok(!run.output().includes(token));
    const link = await eventually(
      run,
      'its link',
      () => /Live page at (\S+)/.exec(run.output())?.[1],
    );
    assert.deepEqual(
      [(await fetch(link, { redirect: 'manual' })).status, (await fetch(link)).status],
      [303, 401],
    );
    await eventually(run, 'the next link', () =>
      /Live page for another browser at http:\S+\?link=/.test(run.output()),
    );
    const watch = start(t, 'coordinator', [
      'watch',
      '--run-dir',
      run.directory,
      '--metrics-token',
      file,
    ]);
    const watched = await eventually(
      watch,
      'its link',
      () => /Live page at (\S+)/.exec(watch.output())?.[1],
    );
    assert.deepEqual(await codes(new URL('/', watched).href), [401, 200]);
  });

  test('a public address requires keys or --insecure, which warns', async (t) => {
    const bind = [
      '--bind',
      'tcp://0.0.0.0:0',
      '--metrics-port',
      '0',
      '--run-dir',
      join(await temporaryDirectory(t), 'run'),
    ];
    const refused = await refusal(t, 'coordinator', bind);
    assert.equal(refused.code, 2);
    assert.match(
      refused.output,
      /can be reached from other hosts.*coordinator keys.*--keys.*--insecure/,
    );
    const both = await refusal(t, 'coordinator', [...bind, '--keys', 'keys', '--insecure']);
    assert.equal(both.code, 2);
    assert.match(both.output, /--insecure contradicts --keys/);
    const open = start(t, 'coordinator', [...bind, '--insecure']);
    await eventually(open, 'a warning', () =>
      /any of them can join the run \(--insecure\)/.test(open.output()),
    );
  });
});
