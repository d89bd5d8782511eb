/**
 * Named locks that the kernel frees with their process, kill -9 included. On Linux a lock is a
 * listening socket with an abstract name, on Windows a named pipe, and on macOS, which has neither,
 * flock(2) on a file in the user's cache folder.
 */
import { once } from 'node:events';
import {
  closeSync,
  fstatSync,
  ftruncateSync,
  constants,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { constants as osConstants, hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { sha256 } from '../numbers/sha256.ts';
import { loadKoffi } from '../program/koffi.ts';
import { system } from '../program/system.ts';
import { cacheFolderOfUser } from '../program/user-folders.ts';
import { makeDirectory, systemErrorCode } from './files.ts';

export interface KernelLock {
  readonly release: () => Promise<void>;
}
type Attempt = KernelLock | { readonly noteOfHolder: string };

/**
 * How long the holder of a lock may take to say who it is. One that is stopped or busy holds its
 * lock, but does not answer.
 */
const answerTimeoutMs = 1000;
const maximumAnswerLength = 8192;
/**
 * Length to which a lock's socket address is filled up. Node 20 does that itself, Node 22 does not,
 * and they would have two locks.
 */
const addressBytes = 108;
/** Constants of <sys/file.h>, the same on every Unix. */
const LOCK_EX = 2;
const LOCK_NB = 4;

const lockFolder = (): string => join(cacheFolderOfUser(), 'lockstep', 'locks');

/**
 * Takes a lock without waiting. Whoever tries while it is held gets the holder's `note`, or '' if
 * that cannot be read.
 */
export async function tryKernelLock(name: string, note: string): Promise<Attempt> {
  if (system.lock === 'flock') return lockFile(join(lockFolder(), name), note);
  if (system.lock === 'abstract-socket')
    return listenAt(`\0${name}`.padEnd(addressBytes, '-'), note);
  // Windows refuses a second listener on a pipe, but Wine does not: so a holder is looked for
  // first.
  const pipe = `\\\\.\\pipe\\${name}`;
  const noteOfHolder = await answerAt(pipe);
  return noteOfHolder === undefined ? listenAt(pipe, note) : { noteOfHolder };
}

/**
 * A text that is equal for processes that see one another's locks; undefined if this one can take
 * none.
 */
export async function scopeOfLocks(): Promise<string | undefined> {
  if (system.lock === 'abstract-socket') {
    const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8');
    return `${boot.trim()} ${await readlink('/proc/self/ns/net')}`;
  }
  if (system.lock === 'flock' && loadKoffi() === undefined) return undefined;
  // Clones of a virtual machine may have one host name, but differ in their network cards.
  const cards = Object.values(networkInterfaces()).flatMap((addresses = []) =>
    addresses.map(({ mac }) => mac),
  );
  return sha256([system.name, hostname(), lockFolder(), ...new Set(cards.toSorted())].join('\n'));
}

async function listenAt(address: string, note: string): Promise<Attempt> {
  const server = createServer((connection) => {
    // The holder must not be affected by a client that hangs up, sends data or stays connected.
    connection.on('error', () => {});
    connection.unref();
    connection.end(note, () => connection.destroy());
  }).unref();
  try {
    await once(server.listen(address), 'listening');
  } catch (error) {
    if (systemErrorCode(error) === 'EADDRINUSE')
      return { noteOfHolder: (await answerAt(address)) ?? '' };
    throw error;
  }
  // Later errors concern single connections (too many open files), and must not end this process.
  server.on('error', () => {});
  return { release: () => new Promise((done) => void server.close(() => done())) };
}

/** Returns the answer of a lock's holder; undefined if there is no such pipe. */
async function answerAt(address: string): Promise<string | undefined> {
  const connection = connect(address).setEncoding('utf8');
  const timer = setTimeout(() => connection.destroy(), answerTimeoutMs);
  let answer = '';
  try {
    for await (const piece of connection) if ((answer += piece).length > maximumAnswerLength) break;
  } catch (error) {
    // Otherwise it did not answer in time.
    if (systemErrorCode(error) === 'ENOENT') return undefined;
  } finally {
    clearTimeout(timer);
    connection.destroy();
  }
  return answer;
}

async function lockFile(path: string, note: string): Promise<Attempt> {
  const koffi = loadKoffi();
  // Node has no flock of its own. Without koffi (npm's --omit=optional), the lease alone protects a
  // run.
  if (koffi === undefined) return { release: async () => {} };
  const flock = koffi.load(null).func('int flock(int, int)') as (
    descriptor: number,
    operation: number,
  ) => number;
  await makeDirectory(lockFolder());
  const descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
  if (flock(descriptor, LOCK_EX | LOCK_NB) !== 0) {
    const errno = koffi.errno();
    const noteOfHolder = readFileSync(descriptor, 'utf8');
    closeSync(descriptor);
    if (errno === osConstants.errno.EWOULDBLOCK) return { noteOfHolder };
    throw new Error(`Cannot lock ${path}: flock failed with errno ${errno}`);
  }
  // The last holder has removed the file since it was opened here: others would lock a new one.
  if (fstatSync(descriptor).ino !== statSync(path, { throwIfNoEntry: false })?.ino) {
    closeSync(descriptor);
    return lockFile(path, note);
  }
  ftruncateSync(descriptor);
  writeSync(descriptor, note);
  let isHeld = true;
  return {
    async release() {
      if (!isHeld) return;
      isHeld = false;
      rmSync(path, { force: true });
      closeSync(descriptor);
    },
  };
}
