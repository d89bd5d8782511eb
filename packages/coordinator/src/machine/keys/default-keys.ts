/** The keys of a run without `--keys`, which the workers of its user find by themselves. */
import { mkdtemp } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  defaultKeyFolders,
  exists,
  ignoreInGit,
  LockstepError,
  type Logger,
  makeDirectory,
  msg,
  onDisk,
  option,
  readDefaultKeyIn,
  removeDirectory,
  renamePatiently,
} from '@lockstep/shared';
import { addKeys } from './make-keys.ts';
import { createTemporaryKeys, openRunKeys, type RunKeys } from './run-keys.ts';

/**
 * Opens the user's default keys, and makes them if there are none. If they cannot be used, a run that
 * `spawns` its workers has keys for those alone. Another throws `config-invalid`.
 */
export async function openDefaultKeys(spawns: boolean, log: Logger): Promise<RunKeys> {
  const [usual, temporary] = defaultKeyFolders();
  try {
    const folder = await prepareFolder(usual).catch((error: Error) => {
      log.debug(`Keys are kept in ${temporary}. ${error.message}`);
      return prepareFolder(temporary).catch(() => Promise.reject(error));
    });
    return await openRunKeys(folder, log, true);
  } catch (cause) {
    if (!(cause instanceof LockstepError)) throw cause;
    if (!spawns)
      throw new LockstepError(
        'config-invalid',
        msg`The keys that keep other users out of this run cannot be used. Name another folder for them with XDG_CONFIG_HOME, for the workers too, or add ${option('spawn')}. ${cause.message}`,
        { cause },
      );
    log.info(`Only this run's own workers can join, since the keys in ${usual} cannot be used.`);
    log.debug(cause.message);
    return createTemporaryKeys();
  }
}

/** Makes the keys of a folder if there are none. Rejects if workers would not take their key from it. */
async function prepareFolder(folder: string): Promise<string> {
  if (!(await exists(folder))) await makeAtomically(folder);
  await readDefaultKeyIn(folder);
  return folder;
}

/** Of coordinators that start at the same moment, one makes the keys, and all use them. */
async function makeAtomically(folder: string): Promise<void> {
  await makeDirectory(dirname(folder));
  const unfinished = await onDisk(folder, () => mkdtemp(`${folder}-`));
  try {
    await ignoreInGit(unfinished, ['*']);
    await addKeys(unfinished, undefined);
    await onDisk(folder, () => renamePatiently(unfinished, folder));
  } catch (error) {
    await removeDirectory(unfinished);
    if (!(await exists(folder))) throw error;
  }
}
