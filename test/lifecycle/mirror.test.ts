/** Runs that are kept in an S3 store: a real one, moto from PyPI. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  endless,
  eventually,
  launch,
  refusal,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { startObjectStore } from '../support/object-store.ts';
import { freePort } from '../support/processes.ts';
import { pythonPrograms } from '../support/python.ts';
import { eventsNamed, quick, spawnOne } from '../support/scenarios.ts';

/**
 * Starts an S3 store with one bucket, `runs`, and returns the environment variables that lead to
 * it; undefined where there is no moto.
 */
async function startStore(t: TestContext): Promise<NodeJS.ProcessEnv | undefined> {
  const programs = await pythonPrograms(t, 'moto');
  if (programs === undefined) return undefined;
  const port = await freePort();
  const store = launch(t, [
    join(programs, 'python'),
    join(programs, 'moto_server'),
    '-H',
    '127.0.0.1',
    '-p',
    String(port),
  ]);
  const url = `http://127.0.0.1:${port}`;
  await eventually(store, 'a bucket', () =>
    fetch(`${url}/runs`, { method: 'PUT' }).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return {
    AWS_ENDPOINT_URL: url,
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

describe('--mirror-to', { concurrency: false }, () => {
  test('a run resumes bit-identically from the mirror after losing its disk', async (t) => {
    const environment = await startStore(t);
    if (environment === undefined) return;
    const mirror = ['--mirror-to', 's3://runs/some/where'];
    // An empty object, as S3 consoles make it for a folder.
    assert.ok(
      (await fetch(`${environment['AWS_ENDPOINT_URL']}/runs/some/where/`, { method: 'PUT' })).ok,
    );
    const first = await startRun(t, {
      args: [...quick, ...spawnOne, ...mirror, '--checkpoint-every', '10', ...endless],
      environment,
    });
    const names = async (): Promise<string> =>
      (await fetch(`${environment['AWS_ENDPOINT_URL']}/runs`)).text();
    // A store that is slower than the training gets only some of the checkpoints.
    await eventually(first, 'checkpoint and events in the store', async () => {
      const stored = await names();
      return stored.includes('/checkpoint.json') && stored.includes('/events.jsonl');
    });
    first.child.kill('SIGKILL');
    await first.exited;
    const length = ['--steps', String((await first.losses()).length + 10)];
    await rm(first.directory, { recursive: true, maxRetries: 10 });

    const args = ['--resume', ...mirror, '--workers', '1', '--spawn', ...length];
    const second = await startRun(t, { args, environment });
    const whole = await startRun(t, { args: [...quick, ...spawnOne, ...length] });
    const [resumed, expected] = await Promise.all([second.completed(), whole.completed()]);
    assert.deepEqual(resumed.weightsSha256, expected.weightsSha256);
    assert.equal((await eventsNamed(second, 'coordinator-started')).length, 2);
    assert.match(await names(), /<Key>some\/where\/summary\.json</);

    const other = join(await temporaryDirectory(t), 'run');
    const refused = await refusal(
      t,
      'coordinator',
      [...mirror, '--metrics-port', '0', '--run-dir', other],
      environment,
    );
    assert.equal(refused.code, 8, refused.output);
    assert.match(refused.output, /s3:\/\/runs\/some\/where holds another run, tiny-gan-/);

    // A bucket that is not there is refused before anything starts.
    const run = join(await temporaryDirectory(t), 'run');
    const nowhere = ['--mirror-to', 's3://nowhere', '--metrics-port', '0', '--run-dir', run];
    const { code, output } = await refusal(t, 'coordinator', nowhere, environment);
    assert.equal(code, 10, output);
    assert.match(
      output,
      /Cannot list s3:\/\/nowhere\/: .*bucket does not exist.* Check the bucket/,
    );
  });
});

test('--mirror-to needs the right to write but not to delete, and status shows what arrived', async (t) => {
  let denied = /^PUT/;
  const { environment, objects, close } = await startObjectStore((request) => denied.test(request));
  t.after(close);
  const directory = join(await temporaryDirectory(t), 'run');
  const args = [...quick, ...spawnOne, '--steps', '4', '--mirror-to', 's3://runs/mine'];
  async function run(exitCode: number, ...flags: string[]): Promise<string> {
    const started = await startRun(t, { args: [...args, ...flags], directory, environment });
    assert.equal((await within(started, 'its end', started.exited, 240_000)).code, exitCode);
    return started.output();
  }
  const status = async (): Promise<string> =>
    (await refusal(t, 'coordinator', ['status', directory])).output;
  assert.match(await run(10), /Cannot upload \S+write-test: .*s3:PutObject/);

  denied = /^DELETE|^PUT .*checkpoints/;
  assert.match(await run(10), /WARN Cannot delete .*s3:DeleteObject/);
  assert.match(await status(), /has no checkpoint\n +Failed .*Cannot upload .*\n.* incomplete/);

  denied = /^DELETE/;
  await run(0, '--resume');
  assert.ok(objects.has('mine/summary.json'));
  assert.match(await status(), /mine has step 4 \(.* ago\), and all other files\nDisk/);
});
