import { chmodSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { cacheFolderOfUser } from '../program/user-folders.ts';

const stickyBit = 0o1000;

/**
 * Leaves a folder to its owner alone. Returns false if it stays open to other users: on a disk
 * without modes, or since it is not this user's to close. Never throws.
 *
 * `opening`: the bits of the mode by which the folder counts as open.
 */
export function closeToOthers(folder: string, opening = 0o077): boolean {
  // Windows has no modes. A folder has the rights of its parent, and a home folder is closed.
  if (process.getuid === undefined) return true;
  try {
    const { mode, uid } = statSync(folder);
    if ((mode & opening) === 0) return true;
    // A sticky folder, such as /tmp, is everybody's even if this user owns it.
    if (uid !== process.getuid() || (mode & stickyBit) !== 0) return false;
    chmodSync(folder, mode & 0o7700);
    return (statSync(folder).mode & 0o077) === 0;
  } catch {
    return false;
  }
}

/**
 * Closes Lockstep's folder in the user's cache, if it exists. It holds copies of data and models
 * whose originals may be secret.
 */
export function closeCache(): void {
  closeToOthers(join(cacheFolderOfUser(), 'lockstep'));
}
