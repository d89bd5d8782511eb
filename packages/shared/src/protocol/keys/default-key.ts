/** Where the keys are with which a user's runs and workers know each other by default. */
import { createHash } from 'node:crypto';
import { lstat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LockstepError } from '../../program/errors.ts';
import { settingsFolderOfUser } from '../../program/user-folders.ts';
import type { ClientKeys } from '../transport/curve.ts';
import { readWorkerKey } from './key-file.ts';

/**
 * The folders of the default keys. The first with a valid `worker.key` counts. The second is for a
 * home folder that is read-only or ignores modes.
 */
export function defaultKeyFolders(): readonly [usual: string, temporary: string] {
  const usual = join(settingsFolderOfUser(), 'lockstep', 'keys');
  const account = createHash('sha256').update(`${process.getuid?.()} ${usual}`).digest('hex');
  return [usual, join(tmpdir(), `lockstep-keys-${account.slice(0, 12)}`)];
}

/** Reads the worker's key in one of `defaultKeyFolders`. Throws `config-invalid`. */
export async function readDefaultKeyIn(folder: string): Promise<ClientKeys> {
  // Anybody can take the temporary folder's name, and put links to other keys there.
  if (folder === defaultKeyFolders()[1] && !(await isOwnFolder(folder)))
    throw new LockstepError('config-invalid', `${folder} is not a folder of yours alone.`);
  return readWorkerKey(join(folder, 'worker.key'));
}

async function isOwnFolder(path: string): Promise<boolean> {
  // Windows has no modes, and a temporary folder for each user.
  if (process.getuid === undefined) return true;
  const stats = await lstat(path).catch(() => undefined);
  return stats?.isDirectory() === true && stats.uid === process.getuid() && !(stats.mode & 0o022);
}

/** Undefined if no run of this user has made one, apart from those with the public keys in `except`. */
export async function readDefaultKey(
  except: ReadonlySet<string> = new Set(),
): Promise<ClientKeys | undefined> {
  for (const folder of defaultKeyFolders()) {
    const key = await readDefaultKeyIn(folder).catch(() => undefined);
    if (key !== undefined && !except.has(key.publicKey)) return key;
  }
  return undefined;
}
