/** In another runtime or under a limit, Lockstep trains, or ends with one sentence that has the remedy. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { smallDisk } from '../../packages/shared/src/disk/testing.ts';
import { bins, launch, root, startRun, temporaryDirectory, within } from '../support/harness.ts';

const programs = [...Object.values(bins), join(root, 'packages/tensorflow/bin/lockstep-native.js')];
const refusalCode = errorTable['backend-unavailable'].exitCode;
const notLinux = process.platform !== 'linux' && 'needs Linux';
const under = (limit: string) => ['sh', '-c', `ulimit ${limit} && exec "$@"`, 'sh'] as const;
const script = (text: string) => ['--input-type=module', '--eval', text];

async function run(t: TestContext, command: readonly [string, ...string[]], environment = {}) {
  const program = launch(t, command, environment);
  const { code } = await within(program, 'its end', program.exited);
  return { code, output: program.output() };
}

async function assertRefused(t: TestContext, command: [string, ...string[]], sentence: RegExp) {
  const { code, output } = await run(t, command);
  assert.match(output, sentence);
  assert.deepEqual([code, output.trim().split('\n').length], [refusalCode, 1]);
}

describe('the check of the runtime', () => {
  const node = join(root, 'test/nodes/node_modules/node-18/bin/node');
  const isSkipped = !existsSync(node) && process.env['LOCKSTEP_REQUIRE_NODES'] !== '1';
  test(
    'speaks first on Node 18, in the programs and in the library',
    { skip: isSkipped && 'no Node 18: run npm run setup:nodes (Linux on x64)' },
    async (t) => {
      for (const program of programs)
        await assertRefused(t, [node, program, '--help'], /^Lockstep needs Node 20\.19/);
      for (const line of ["import { fit } from 'lockstep'", "import { node } from 'lockstep/node'"])
        assert.match(
          (await run(t, [node, ...script(line)])).output,
          /^Error: Lockstep needs Node/m,
        );
    },
  );

  test('leaves the library its exports where the import is deferred', async (t) => {
    const names = script("console.log(Object.keys(await import('lockstep')).join())");
    const { output } = await run(t, [process.execPath, ...names]);
    assert.match(output, /\bfit,/);
    const deferring = [process.execPath, '--no-experimental-require-module', ...names] as const;
    assert.equal((await run(t, deferring)).output, output);
  });
});

describe('limits of the system', { skip: notLinux }, () => {
  const addresses = under(`-v ${8 * 2 ** 20}`);
  // Tests inherit the flag of a runner that is under such a limit itself.
  const environment = { NODE_OPTIONS: '' };

  test('a run trains within 8 GiB of addresses, to the same weights', async (t) => {
    const args = ['--spawn', '--workers', '1', '--steps', '2', '--grid-every', '0'];
    const limited = await startRun(t, { args, enter: addresses, environment });
    const { weightsSha256 } = await limited.completed();
    assert.deepEqual(
      weightsSha256,
      (await (await startRun(t, { args })).completed()).weightsSha256,
    );
  });

  test('a script, which cannot be started again, is told a flag that works', async (t) => {
    const text = "await (await import('lockstep')).loadTensorFlow({ backend: 'wasm' })";
    const command = [...addresses, process.execPath, ...script(text)] as const;
    const { code, output } = await run(t, command, environment);
    if (code === 0)
      return t.skip('this Node needs no flag: it does without the reservations by itself');
    const [, NODE_OPTIONS] = /^LockstepError: .* set NODE_OPTIONS=(\S+)\.$/m.exec(output) ?? [];
    assert.ok(NODE_OPTIONS, output);
    assert.equal((await run(t, command, { NODE_OPTIONS })).code, 0);
  });

  test('too few open files are named', (t) =>
    assertRefused(t, [...under('-n 64'), process.execPath, bins.worker], /is 64: .*ulimit -n/));

  test('too few processes for the workers are named', async (t) => {
    // The limit does not hold for root.
    const user = ['--reuid=54321', '--regid=54321', '--clear-groups'];
    const coordinator = [process.execPath, bins.coordinator];
    if (spawnSync('setpriv', [...user, ...coordinator, '--version']).status !== 0)
      return t.skip('needs root, and a Node and a clone that other users can read');
    const HOME = await temporaryDirectory(t);
    chmodSync(HOME, 0o777);
    const flags = '--spawn --workers 2 --bind tcp://127.0.0.1:0 --metrics-port 0'.split(' ');
    const command = ['prlimit', '--nproc=30', ...coordinator, ...flags, '--run-dir', `${HOME}/run`];
    const { code, output } = await run(t, ['setpriv', ...user, ...command], { HOME });
    assert.match(output, /raise this user's limit of 30 .*ulimit -u.* lower --workers/);
    assert.equal(code, errorTable['workers-missing'].exitCode);
  });

  test('a file system with noexec is named', async (t) => {
    const disk = smallDisk(t, 1024);
    if (disk === undefined) return;
    execFileSync('mount', ['-o', 'remount,noexec', disk]);
    for (const path of ['packages/worker/bin', 'packages/shared/start', 'package.json'])
      cpSync(join(root, path), join(disk, path), { recursive: true });
    mkdirSync(join(disk, 'node_modules/zeromq'), { recursive: true });
    writeFileSync(join(disk, 'node_modules/zeromq/index.js'), '');
    const worker = join(disk, 'packages/worker/bin/worker.js');
    await assertRefused(t, [process.execPath, worker], /mounted with noexec/);
  });

  test('fit makes the temporary folder if it is missing', async (t) => {
    const TMPDIR = join(await temporaryDirectory(t), 'missing');
    const program = join(root, 'test/fixtures/fit-script.cjs');
    const { output } = await run(t, [process.execPath, program, '{ "workers": 1 }'], { TMPDIR });
    assert.match(output, /^hash \w{64}$/m);
  });
});
