import { access } from 'node:fs/promises';

/**
 * Whether there is a file or folder. Also true if that cannot be checked: opening it will then fail
 * with the reason.
 */
export async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code !== 'ENOENT' && error.code !== 'ENOTDIR',
  );
}
