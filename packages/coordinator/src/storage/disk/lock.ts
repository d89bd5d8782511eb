/**
 * Lets only one coordinator on this host use a run directory or an endpoint: a second bind on one ipc path *succeeds* and leaves the first
 * one deaf.
 *
 * A lock is a listening socket with an abstract name, which the kernel frees with the process, kill -9 included. Whoever connects is told
 * who holds it. Other hosts and network namespaces (containers) do not see it: see `lease.ts`. Only Linux has abstract names; elsewhere
 * nothing is locked here.
 */
import { once } from 'node:events';
import { realpath } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { LockstepError, objectIn, sha256, systemErrorCode } from '@lockstep/shared';

const kinds = {
  'run-directory': { name: 'run directory', other: 'another --run-dir' },
  endpoint: { name: 'endpoint', other: 'free ports with --bind tcp://127.0.0.1:0 --metrics-port 0' },
} as const;

/** How long the holder of a lock may take to say who it is. One that is stopped or busy holds its lock, but does not answer. */
const answerTimeoutMs = 1000;
const maximumAnswerLength = 8192;

/** Length to which a lock's socket address is filled up. Node 20 does that itself, Node 22 does not, and they would have two locks. */
const addressBytes = 108;

/** Locks a directory or an endpoint (`tcp://...`), which need not exist yet. Throws `address-in-use`, naming the process that holds it. */
export async function acquireLock(kind: keyof typeof kinds, key: string): Promise<{ readonly release: () => Promise<void> }> {
  const identity = kind === 'endpoint' ? await canonicalEndpoint(key) : await canonicalPath(key);
  if (identity === undefined || process.platform !== 'linux') return { release: async () => {} };
  const { name, other } = kinds[kind];
  const what = `${name} ${key}`;
  const address = `\0lockstep-${sha256(`${kind}\0${identity}`)}`.padEnd(addressBytes, '-');
  const answer = `${JSON.stringify({ pid: process.pid, host: hostname(), what: what.slice(0, 1000) })}\n`;
  const server = createServer((connection) => {
    // The holder must not be affected by a client that hangs up, sends data or stays connected.
    connection.on('error', () => {});
    connection.unref();
    connection.end(answer, () => connection.destroy());
  }).unref();
  try {
    await once(server.listen(address), 'listening');
  } catch (error) {
    if (systemErrorCode(error) !== 'EADDRINUSE')
      throw new LockstepError('disk', `Cannot lock ${what}: ${(error as Error).message}.`, { cause: error });
    throw new LockstepError('address-in-use', `The ${what} is in use by ${await holderOf(address)}: stop it, or choose ${other}.`);
  }
  // Later errors concern single connections (too many open files), and must not end this process.
  server.on('error', () => {});
  return { release: () => new Promise((done) => void server.close(() => done())) };
}

async function holderOf(address: string): Promise<string> {
  const connection = connect(address).setEncoding('utf8');
  const timer = setTimeout(() => connection.destroy(), answerTimeoutMs);
  let answer = '';
  try {
    for await (const piece of connection) if ((answer += piece).length > maximumAnswerLength) break;
  } catch {
    // It did not answer in time.
  }
  clearTimeout(timer);
  connection.destroy();
  const pid = objectIn(answer)?.['pid'];
  return typeof pid === 'number' ? `process ${pid}` : 'another process';
}

/** One name for one directory or file, however its path is written. Links are resolved as far as the path exists. */
async function canonicalPath(path: string): Promise<string> {
  const absolute = resolve(path);
  try {
    return await realpath(absolute);
  } catch (error) {
    if (systemErrorCode(error) !== 'ENOENT' || dirname(absolute) === absolute) return absolute;
    return join(await canonicalPath(dirname(absolute)), basename(absolute));
  }
}

/** One name for one endpoint, however it is written; undefined for one that the system chooses (`tcp://*:0`), which is always free. */
async function canonicalEndpoint(endpoint: string): Promise<string | undefined> {
  if (/^ipc:\/\/\*$|^tcp:.*:(0|\*)$/.test(endpoint)) return undefined;
  const path = /^ipc:\/\/([^@].*)$/.exec(endpoint)?.[1];
  return path === undefined ? endpoint : `ipc://${await canonicalPath(path)}`;
}
