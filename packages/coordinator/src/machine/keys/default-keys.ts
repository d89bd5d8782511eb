/** The keys of a private run without `--keys`, which the workers of its user find by themselves. */
import { mkdtemp } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  defaultKeyFolder,
  exists,
  ignoreInGit,
  LockstepError,
  type Logger,
  makeDirectory,
  msg,
  onDisk,
  option,
  removeDirectory,
  renamePatiently,
} from '@lockstep/shared';
import { addKeys } from './make-keys.ts';
import { createTemporaryKeys, openRunKeys, type RunKeys } from './run-keys.ts';

/**
 * Opens the user's default keys, and makes them if there are none. If the home folder cannot hold
 * them, a run that `spawns` its workers has keys for those alone. Another throws `config-invalid`.
 */
export async function openDefaultKeys(spawns: boolean, log: Logger): Promise<RunKeys> {
  const folder = defaultKeyFolder();
  try {
    if (!(await exists(folder))) await makeAtomically(folder);
    return { ...(await openRunKeys(folder, log)), isDefault: true };
  } catch (cause) {
    if (!(cause instanceof LockstepError)) throw cause;
    if (!spawns)
      throw new LockstepError(
        'config-invalid',
        msg`A private run needs keys, and those in ${folder} cannot be used. Name another folder for them with XDG_CONFIG_HOME, for the workers too, or add ${option('spawn')}. ${cause.message}`,
        { cause },
      );
    log.info(`Only this run's own workers can join, since ${folder} cannot hold keys.`);
    log.debug(cause.message);
    return createTemporaryKeys();
  }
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
