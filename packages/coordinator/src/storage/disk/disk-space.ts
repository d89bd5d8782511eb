/** How much room files take, and how much a disk has left. */
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring, onDisk, portablePath } from '@lockstep/shared';

export { freeBytesAt } from '@lockstep/shared';

/**
 * Paths of the plain files below a directory that may change meanwhile, relative to it and sorted.
 * `isSkipped` is asked for the name and the path of each file and folder.
 */
export async function filesBelow(
  directory: string,
  isSkipped: (name: string, path: string) => boolean = () => false,
  folder = '',
): Promise<string[]> {
  const listing = () =>
    ignoring(readdir(join(directory, folder), { withFileTypes: true }), 'ENOENT', 'ENOTDIR');
  const found: string[][] = [];
  for (const entry of (await onDisk(directory, listing)) ?? []) {
    const path = portablePath(join(folder, entry.name));
    if (isSkipped(entry.name, path)) continue;
    if (entry.isDirectory()) found.push(await filesBelow(directory, isSkipped, path));
    else if (entry.isFile()) found.push([path]);
  }
  return found.flat().toSorted();
}

/** The size of all files below a directory together. */
export async function bytesBelow(directory: string): Promise<number> {
  const sizes = (await filesBelow(directory)).map(
    async (name) => (await lstat(join(directory, name)).catch(() => undefined))?.size ?? 0,
  );
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}
