/** Where the keys are with which a user's runs and workers know each other by default. */
import { createHash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { settingsFolderOfUser } from '../../program/user-folders.ts';
import type { ClientKeys } from '../transport/curve.ts';
import { readWorkerKey } from './key-file.ts';

/**
 * The folders of the default keys. The first with a valid `worker.key` counts. The second is for a
 * home folder that is read-only or ignores modes. Another user who takes its name gains nothing,
 * since keys that belong to others are refused.
 */
export function defaultKeyFolders(): readonly [usual: string, temporary: string] {
  const usual = join(settingsFolderOfUser(), 'lockstep', 'keys');
  const account = createHash('sha256').update(`${process.getuid?.()} ${usual}`).digest('hex');
  return [usual, join(tmpdir(), `lockstep-keys-${account.slice(0, 12)}`)];
}

/** Undefined if no run of this user has made one. */
export async function readDefaultKey(): Promise<ClientKeys | undefined> {
  for (const folder of defaultKeyFolders()) {
    const key = await readWorkerKey(join(folder, 'worker.key')).catch(() => undefined);
    if (key !== undefined) return key;
  }
  return undefined;
}
