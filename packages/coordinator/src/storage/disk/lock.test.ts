import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs, { mkdirSync, readdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { connect, createServer } from 'node:net';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { describe, test } from 'node:test';
import type { TestContext } from 'node:test';
import { LockstepError, system } from '@lockstep/shared';
import { bundledProgram } from '../../../../../test/support/bundled-program.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { acquireLock } from './lock.ts';

const inUseBy =
  (owner: string, what = '') =>
  (error: unknown) =>
    error instanceof LockstepError &&
    error.code === 'address-in-use' &&
    error.message.includes(`${what} is in use by ${owner}: stop it`);
const lockModule = JSON.stringify(new URL('./lock.ts', import.meta.url).href);

/** Takes the lock that its first two arguments name, and then runs the code in the third. */
const program = `import { acquireLock } from ${lockModule};
  const [kind, name, code = ''] = process.argv.slice(1);
  await acquireLock(kind, name);
  await (0, eval)('(async () => {' + code + '})()');`;

async function startLocker(t: TestContext, ...args: string[]) {
  const child = spawn(process.execPath, [...(await bundledProgram(program)), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.after(() => child.kill('SIGKILL'));
  return child as typeof child & { readonly pid: number };
}

/** A process that locks a directory, runs `code`, says so, and stays until it is killed. */
async function holder(t: TestContext, directory: string, code = '') {
  const stay = `${code}; console.log('held'); setInterval(() => {}, 1e6);`;
  const child = await startLocker(t, 'run-directory', directory, stay);
  await once(child.stdout, 'data');
  return child;
}

async function kill(child: ChildProcess): Promise<void> {
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

describe('lock', () => {
  test('has one holder, and is free after it is released', async (t) => {
    const directory = scratchDirectory(t);
    const lock = await acquireLock('run-directory', directory);
    await assert.rejects(
      acquireLock('run-directory', directory),
      inUseBy(`process ${process.pid}`, `run directory ${directory}`),
    );
    await lock.release();
    await (await acquireLock('run-directory', directory)).release();
  });

  test('names its holder, survives SIGSTOP and is freed by SIGKILL', async (t) => {
    const directory = scratchDirectory(t);
    const child = await holder(t, directory);
    await assert.rejects(acquireLock('run-directory', directory), inUseBy(`process ${child.pid}`));
    if (system.hasSignals) {
      // It cannot answer now, but still holds the lock.
      child.kill('SIGSTOP');
      const holder = system.lock === 'flock' ? `process ${child.pid}` : 'another process';
      await assert.rejects(acquireLock('run-directory', directory), inUseBy(holder));
    }
    await kill(child);
    await (await acquireLock('run-directory', directory)).release();
    assert.deepEqual(readdirSync(directory), []);
  });

  test('is not kept by children of a killed holder', async (t) => {
    const directory = scratchDirectory(t);
    const pidFile = join(scratchDirectory(t), 'pid');
    const child = await holder(
      t,
      directory,
      `const { spawn } = await import('node:child_process');
       const { writeFileSync } = await import('node:fs');
       const grandchild = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1e6)'], { detached: true, stdio: 'ignore' });
       writeFileSync(${JSON.stringify(pidFile)}, String(grandchild.pid))`,
    );
    const grandchild = Number(readFileSync(pidFile, 'utf8'));
    t.after(() => process.kill(grandchild, 'SIGKILL'));
    await kill(child);
    await (await acquireLock('run-directory', directory)).release();
    assert.ok(process.kill(grandchild, 0));
  });

  test('does not keep its process alive', async (t) => {
    const child = await startLocker(t, 'endpoint', `tcp://127.0.0.1:${process.pid}`);
    assert.deepEqual(await once(child, 'exit'), [0, null]);
  });
});

describe('lock identity', () => {
  test('a directory has one lock for any spelling of its path, even before it exists', async (t) => {
    const parent = scratchDirectory(t);
    // On Windows, where a link needs a privilege, another spelling stands for it.
    const alias = system.name === 'Windows' ? parent.toUpperCase() : join(parent, 'link');
    if (system.name !== 'Windows') symlinkSync(parent, alias);
    const lock = await acquireLock('run-directory', join(parent, 'runs', 'one'));
    const refused = inUseBy(`process ${process.pid}`);
    await assert.rejects(
      acquireLock('run-directory', join(alias, 'runs', 'two', '..', 'one')),
      refused,
    );
    mkdirSync(join(parent, 'runs', 'one'), { recursive: true });
    await assert.rejects(acquireLock('run-directory', join(alias, 'runs', 'one')), refused);
    await (await acquireLock('run-directory', join(parent, 'runs', 'two'))).release();
    await lock.release();
  });

  test('an ipc endpoint is locked by its resolved path, a tcp one as written', async (t) => {
    const directory = scratchDirectory(t);
    const locks = [
      await acquireLock('endpoint', `ipc://${directory}/x.sock`),
      await acquireLock('endpoint', `ipc://@${directory}`),
      await acquireLock('endpoint', `tcp://127.0.0.1:${process.pid}`),
      await acquireLock('run-directory', `${directory}/x.sock`),
    ];
    await assert.rejects(
      acquireLock('endpoint', `ipc://${directory}/../${basename(directory)}/x.sock`),
      inUseBy(`process ${process.pid}`),
    );
    await assert.rejects(acquireLock('endpoint', `ipc://@${directory}`), /choose another --bind/);
    await assert.rejects(
      acquireLock('endpoint', `tcp://127.0.0.1:${process.pid}`),
      /choose another --bind/,
    );
    for (const lock of locks) await lock.release();
  });

  test('an endpoint with a system-chosen address is not locked', async () => {
    for (const endpoint of ['tcp://127.0.0.1:0', 'tcp://*:*', 'ipc://*']) {
      const locks = [
        await acquireLock('endpoint', endpoint),
        await acquireLock('endpoint', endpoint),
      ];
      for (const lock of locks) await lock.release();
    }
  });
});

describe("other processes on a lock's socket", { skip: !system.isLinux && 'needs Linux' }, () => {
  /** Finds the abstract address of the one lock that a process holds, among its sockets. */
  function addressOfLock(pid: number): string {
    const descriptors = `/proc/${pid}/fd`;
    const open = readdirSync(descriptors).flatMap((name) => {
      try {
        return [readlinkSync(join(descriptors, name))];
      } catch {
        // It was closed after the listing.
        return [];
      }
    });
    const names = [
      ...readFileSync('/proc/net/unix', 'utf8').matchAll(/ (\d+) @(lockstep-[0-9a-f]{64}-+)$/gm),
    ].flatMap(([, inode, name]) => (open.includes(`socket:[${inode}]`) ? [`\0${name}`] : []));
    assert.deepEqual(
      [...new Set(names)].map((name) => name.length),
      [108],
      'all of an address: shorter ones differ between versions of Node',
    );
    return names[0]!;
  }

  async function textFrom(address: string): Promise<string> {
    let text = '';
    const connection = connect(address);
    connection.on('error', () => {});
    connection.on('data', (data: Buffer) => (text += data.toString()));
    await once(connection, 'close');
    return text;
  }

  test('a client is answered and disconnected without affecting the holder', async (t) => {
    const directory = scratchDirectory(t);
    const child = await holder(t, directory);
    const address = addressOfLock(child.pid);
    const strangers = Array.from({ length: 49 }, () => connect(address));
    for (const [index, stranger] of strangers.entries()) {
      stranger.on('error', () => {});
      if (index % 3 === 0) stranger.write(Buffer.alloc(1_000_000));
      if (index % 3 === 1) stranger.destroy();
    }
    assert.deepEqual(JSON.parse(await textFrom(address)), {
      pid: child.pid,
      host: hostname(),
      what: `run directory ${directory}`,
    });
    assert.equal(child.exitCode, null);
    await assert.rejects(acquireLock('run-directory', directory), inUseBy(`process ${child.pid}`));
    await kill(child);
    for (const stranger of strangers) stranger.destroy();
    await (await acquireLock('run-directory', directory)).release();
  });

  test('a process that occupies the socket and answers garbage counts as the holder', async (t) => {
    const directory = scratchDirectory(t);
    const lock = await acquireLock('run-directory', directory);
    const address = addressOfLock(process.pid);
    await lock.release();
    for (const nonsense of ['', '\n', '{"pid":"1"}\n', 'x'.repeat(100_000)]) {
      const squatter = createServer((connection) => connection.on('error', () => {}).end(nonsense));
      squatter.listen(address);
      await once(squatter, 'listening');
      await assert.rejects(acquireLock('run-directory', directory), inUseBy('another process'));
      squatter.close();
      await once(squatter, 'close');
    }
  });
});

test('acquireLock takes two spellings for one directory on a disk that ignores case', async (t) => {
  const disk = scratchDirectory(t);
  mkdirSync(join(disk, 'Run'));
  // Such a disk finds every spelling, and lists one.
  const { existsSync } = fs;
  const mocks = [
    t.mock.method(fs.promises, 'realpath', async (path: string) => path),
    t.mock.method(fs, 'existsSync', (path: string) => existsSync(path.replace(/run$/i, 'Run'))),
  ];
  syncBuiltinESMExports();
  t.after(() => {
    for (const { mock } of mocks) mock.restore();
    syncBuiltinESMExports();
  });
  t.after((await acquireLock('run-directory', join(disk, 'Run'))).release);
  await assert.rejects(acquireLock('run-directory', join(disk, 'run')), { code: 'address-in-use' });
});
