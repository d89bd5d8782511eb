/** The file behind ipc://PATH. ZeroMQ deletes whatever is at that path before it binds. */
import { lstat, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { isDirectory } from '../../disk/files.ts';
import { LockstepError } from '../../program/errors.ts';
import { msg, option } from '../../program/user-message.ts';

/** Undefined for an endpoint without a file: tcp://, or an abstract address (ipc://@NAME). */
export function socketPathOf(endpoint: string): string | undefined {
  return /^ipc:\/\/([^@].*)$/.exec(endpoint)?.[1];
}

/**
 * Connects to a Unix socket, and returns the system's error code, or undefined if a program listens
 * there. The system answers at once, so this needs no deadline.
 */
export function trySocket(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    const end = (code?: string): void => {
      socket.destroy();
      resolve(code);
    };
    socket.on('connect', end).on('error', ({ code }: NodeJS.ErrnoException) => end(code));
  });
}

/**
 * Whether binding would take the socket of another program. Throws `address-invalid` if it would
 * delete a file, or if the socket's directory is missing. A socket that a killed program has left
 * may be replaced.
 */
export async function isSocketTaken(endpoint: string): Promise<boolean> {
  const path = socketPathOf(endpoint);
  if (path === undefined) return false;
  const invalid = (problem: string, advice: string): LockstepError =>
    new LockstepError(
      'address-invalid',
      msg`Cannot bind '${endpoint}': ${problem}. Give ${option('bind')} ${advice}.`,
    );
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined) {
    const directory = path.endsWith('/') ? path : dirname(path);
    if (await isDirectory(directory)) return false;
    throw invalid(`there is no directory ${directory}`, 'a path in a directory that exists');
  }
  if (stats.isSocket()) return (await trySocket(path)) !== 'ECONNREFUSED';
  if (stats.isDirectory())
    throw invalid(`${path} is a directory`, 'the path of a new file in it, for the socket');
  throw invalid(`the socket would replace the file ${path}`, 'a path that does not exist yet');
}

/** Removes the file of a closed socket, which ZeroMQ leaves behind. */
export async function removeSocketFile(endpoint: string): Promise<void> {
  const path = socketPathOf(endpoint);
  if (path !== undefined && (await lstat(path).catch(() => undefined))?.isSocket() === true)
    await rm(path, { force: true }).catch(() => {});
}
