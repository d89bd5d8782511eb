/** Who can join a run, and read the pages of a private one, if no flag says so. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmod, copyFile, mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { defaultKeyFolders, readToken, silentLogger } from '@lockstep/shared';
import { openDefaultKeys } from '../../packages/coordinator/src/machine/keys/default-keys.ts';
import {
  eventually,
  type Program,
  type Run,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { freePort } from '../support/processes.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { windowsDisk } from '../support/windows-disk.ts';

const ordinary = ['--steps', '2', '--grid-every', '0', '--workers', '1'];
const secretly = [...ordinary, '--epsilon', '3'];

/** Stands for an account, by its folder of settings. */
async function account(t: TestContext, onDisk: typeof windowsDisk = () => ({})) {
  const folder = await temporaryDirectory(t);
  const settings = join(folder, 'config');
  const environment = { ...onDisk(settings), XDG_CONFIG_HOME: settings };
  const work = (endpoint: string, ...args: string[]): Program =>
    start(
      t,
      'worker',
      ['--connect', endpoint, '--backend', 'wasm', '--recipe', tinyRecipe, ...args],
      environment,
    );
  return { environment, keys: join(environment.XDG_CONFIG_HOME, 'lockstep', 'keys'), work };
}

/** Makes this process use the default keys of an account. */
function become(t: TestContext, { environment }: Awaited<ReturnType<typeof account>>): void {
  Object.assign(process.env, environment);
  t.after(() => delete process.env['XDG_CONFIG_HOME']);
}

const statusOf = async (run: Run, headers = {}): Promise<number> =>
  (await fetch(`${await run.metricsUrl()}/status`, { headers })).status;

/** The greeting of a ZeroMQ socket without a key (RFC 23, "ZMTP"). */
const keylessGreeting = Buffer.concat(
  [Buffer.from([0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3, 0]), Buffer.from('NULL')],
  64,
);

/**
 * Makes the two handshakes that a coordinator may see of a worker without a key: one that ends
 * before the greeting, then one with it. With a real worker, which of them it sees is a race.
 */
async function greetWithoutKey(endpoint: string): Promise<void> {
  const { hostname, port } = new URL(endpoint);
  await once(connect(Number(port), hostname).end().resume(), 'close');
  const socket = connect(Number(port), hostname).resume();
  socket.write(keylessGreeting);
  await new Promise((closed) => socket.on('error', () => {}).on('close', closed));
}

describe('access to a run', { concurrency: false }, () => {
  test('is refused to other accounts, until they have the key that they are told of', async (t) => {
    const [owner, stranger, colleague] = [await account(t), await account(t), await account(t)];
    const run = await startRun(t, { args: ordinary, environment: owner.environment });
    const endpoint = await run.endpoint();
    await greetWithoutKey(endpoint);
    become(t, colleague);
    await openDefaultKeys(false, silentLogger);
    for (const worker of [stranger.work(endpoint), colleague.work(endpoint)]) {
      assert.equal((await within(worker, 'its end', worker.exited)).code, 15);
      assert.match(worker.output(), /Give --key FILE.*lockstep\/keys\/worker\.key/);
    }
    assert.deepEqual(await eventsNamed(run, 'worker-joined'), []);
    assert.equal(await statusOf(run), 200);
    await eventually(run, 'a warning', () => /it has no key.*older release/.test(run.output()));
    for (const [{ environment }, code] of [
      [owner, 0],
      [stranger, 15],
    ] as const) {
      const doctor = start(t, 'coordinator', ['doctor', '--connect', endpoint], environment);
      assert.equal((await within(doctor, 'its end', doctor.exited)).code, code);
    }

    const copy = join(await temporaryDirectory(t), 'worker.key');
    await copyFile(join(owner.keys, 'worker.key'), copy);
    stranger.work(endpoint, '--key', copy);
    await run.completed();
  });

  test('needs a token for the pages of a private one', async (t) => {
    const owner = await account(t);
    const run = await startRun(t, { args: secretly, environment: owner.environment });
    assert.equal(await statusOf(run), 401);
    const token = await readToken(join(owner.keys, 'metrics.token'));
    assert.equal(await statusOf(run, { authorization: `Bearer ${token}` }), 200);
    owner.work(await run.endpoint());
    await run.completed();
    const watching = start(t, 'coordinator', ['watch', run.directory, '--metrics-port', '0']);
    const [page] = await eventually(watching, 'a link', () =>
      /http:\/\/[\d.:]+\//.exec(watching.output()),
    );
    assert.equal((await fetch(page)).status, 401);
  });

  test("is given to its user's worker, which began before the keys and other runs", async (t) => {
    const { environment, work } = await account(t);
    const bind = `tcp://127.0.0.1:${await freePort()}`;
    const workers = [work(bind, '--persistent'), work(bind, '--persistent')];
    for (const worker of workers)
      await eventually(worker, 'its start', () => /Looking for/.test(worker.output()));
    const open = [...ordinary, '--insecure'];
    for (const flags of [open, ordinary, open]) {
      const args = [...flags, '--workers', '2', '--topology', 'mesh'];
      const run = await startRun(t, { args, bind, environment });
      await run.completed();
      if (flags === ordinary) assert.doesNotMatch(run.output(), /was refused/);
    }
  });

  test("stays with its user's worker when the keys are deleted and made anew", async (t) => {
    const { environment, keys, work } = await account(t);
    const bind = `tcp://127.0.0.1:${await freePort()}`;
    const args = [...ordinary, '--steps', '1000000'];
    const first = await startRun(t, { args, bind, environment });
    const worker = work(bind, '--persistent');
    await eventually(first, 'the worker', () => /joined/.test(first.output()));
    await rm(keys, { recursive: true });
    await (await startRun(t, { args: [...ordinary, '--spawn'], environment })).completed();
    await eventually(first, 'a note', () => /were deleted or made anew/.test(first.output()));
    assert.doesNotMatch(first.output(), /Revoked/);
    first.child.kill('SIGKILL');
    await first.exited;
    await (await startRun(t, { args: ordinary, bind, environment })).completed();
    assert.doesNotMatch(worker.output(), /refused/);
  });

  test("stays with its user's worker whose key has not fitted before it was made anew", async (t) => {
    const { environment, keys, work } = await account(t);
    const bind = `tcp://127.0.0.1:${await freePort()}`;
    const worker = work(bind, '--persistent');
    await (await startRun(t, { args: ordinary, bind, environment })).completed();

    let hangUps = 0;
    const stranger = createServer((socket) => {
      hangUps += 1;
      socket
        .on('error', () => {})
        .end()
        .resume();
    }).listen(Number(new URL(bind).port), '127.0.0.1');
    t.after(() => stranger.close());
    await eventually(worker, 'its attempts', () => hangUps > 6);
    await once(stranger.close(), 'close');
    await rm(keys, { recursive: true });
    await (await startRun(t, { args: ordinary, bind, environment })).completed();
  });

  test('is open with --insecure', async (t) => {
    const run = await startRun(t, { args: [...secretly, '--insecure'] });
    assert.equal(await statusOf(run), 200);
    (await account(t)).work(await run.endpoint());
    await run.completed();
  });

  test('needs neither a writable home nor one with modes', async (t) => {
    const [homeless, onWindowsDisk] = [await account(t), await account(t, windowsDisk)];
    await writeFile(homeless.environment.XDG_CONFIG_HOME, 'no folder');
    await mkdir(onWindowsDisk.environment.XDG_CONFIG_HOME);
    for (const { environment, work } of [homeless, onWindowsDisk]) {
      const run = await startRun(t, { args: ordinary, environment });
      const stranger = (await account(t)).work(await run.endpoint());
      assert.equal((await within(stranger, 'its end', stranger.exited)).code, 15);
      work(await run.endpoint());
      await run.completed();
    }
  });

  test('is left to spawned workers if no folder can hold keys', async (t) => {
    const user = await account(t);
    await writeFile(user.environment.XDG_CONFIG_HOME, 'no folder');
    become(t, user);
    await writeFile(defaultKeyFolders()[1], 'no folder');
    const run = await startRun(t, { args: [...ordinary, '--spawn', '--backend', 'wasm'] });
    await run.completed();
    assert.match(run.output(), /Only this run's own workers can join/);
    await assert.rejects(openDefaultKeys(false, silentLogger), /XDG_CONFIG_HOME/);
  });

  test(
    'takes no keys from a temporary folder that another user could have made',
    { skip: process.platform === 'win32' && 'needs modes' },
    async (t) => {
      const user = await account(t);
      await writeFile(user.environment.XDG_CONFIG_HOME, 'no folder');
      become(t, user);
      const folder = (await openDefaultKeys(false, silentLogger)).directory!;
      await chmod(folder, 0o777);
      await assert.rejects(openDefaultKeys(false, silentLogger), /XDG_CONFIG_HOME/);
      await chmod(folder, 0o700);
      await rename(folder, `${folder}-other`);
      await symlink(`${folder}-other`, folder);
      await assert.rejects(openDefaultKeys(false, silentLogger), /XDG_CONFIG_HOME/);
    },
  );

  test('has the same keys for coordinators that start at the same moment', async (t) => {
    const user = await account(t);
    become(t, user);
    const all = await Promise.all([1, 2, 3, 4].map(() => openDefaultKeys(false, silentLogger)));
    assert.equal(new Set(all.map(({ server }) => server.secretKey)).size, 1);
    assert.deepEqual(await readdir(join(user.keys, '..')), ['keys']);
  });
});
