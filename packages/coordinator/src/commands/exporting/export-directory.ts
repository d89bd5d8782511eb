/** The directory of an export. It gets its files only once all are written, so an export that fails or is interrupted can be repeated. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { exists, isTemporary, LockstepError, makeDirectory, onDisk, renamePatiently, temporaryPrefix } from '@lockstep/shared';

/** Throws `usage` unless the directory is new or empty. What an interrupted export has left does not count. */
export async function checkEmpty(directory: string): Promise<void> {
  const names = (await exists(directory)) ? await onDisk(directory, () => readdir(directory)) : [];
  const name = names.find((each) => !isTemporary(each));
  if (name !== undefined)
    throw new LockstepError('usage', `${directory} is not empty (${name}): give --to a directory that is new or empty.`);
}

/**
 * Has `write` fill a staging directory, and moves its files into `directory`. That is not replaced as a whole: it may be a mount point, or
 * the user's current directory. A page's `index.html` comes last: if it is there, all files are.
 */
export async function fillDirectory<T>(directory: string, write: (staging: string) => Promise<T>): Promise<T> {
  const staging = join(directory, `${temporaryPrefix}export`);
  const remove = (): Promise<void> => onDisk(staging, () => rm(staging, { recursive: true, force: true }));
  await remove();
  await makeDirectory(staging);
  try {
    const written = await write(staging);
    await onDisk(directory, async () => {
      const names = (await readdir(staging)).toSorted((one, other) => Number(one === 'index.html') - Number(other === 'index.html'));
      for (const name of names) await renamePatiently(join(staging, name), join(directory, name));
    });
    return written;
  } finally {
    // It would hide the first error, and the next export removes what is left.
    await remove().catch(() => {});
  }
}
