/** Lists a folder without hidden files and those that operating systems create. Follows links. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unreadable } from './refuse-data.ts';

export interface Folder {
  readonly path: string;
  /** Names of the subfolders, sorted by code unit. */
  readonly folders: readonly string[];
  readonly files: readonly string[];
}

/** Matches the names of folders that macOS, Windows and network disks create. */
const ofSystems = /^(__MACOSX|\$RECYCLE\.BIN|System Volume Information|@eaDir|lost\+found)$/i;

export type ReadFolder = (path: string) => Promise<Folder>;

export async function readFolder(path: string): Promise<Folder> {
  const entries = await readdir(path, { withFileTypes: true }).catch((cause: unknown) =>
    unreadable(path, cause),
  );
  const folders: string[] = [];
  const files: string[] = [];
  for (const entry of entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const { name } = entry;
    if (name.startsWith('.') || ofSystems.test(name)) continue;
    // A broken link counts as a file: opening it tells the reason.
    const facts = entry.isSymbolicLink() ? await stat(join(path, name)).catch(() => entry) : entry;
    if (facts.isDirectory()) folders.push(name);
    else files.push(name);
  }
  return { path, folders, files };
}

/**
 * Yields a folder and all below it, each with its path below the first: '' or 'summer/beach/'. A
 * link to a folder above is not followed.
 */
export async function* foldersBelow(
  path: string,
  read: ReadFolder,
): AsyncGenerator<Folder & { readonly prefix: string }> {
  const waiting = [{ prefix: '', above: [] as readonly string[] }];
  while (waiting.length > 0) {
    const { prefix, above } = waiting.pop()!;
    const folder = await read(join(path, prefix));
    const real = await realpath(folder.path);
    if (above.includes(real)) continue;
    yield { ...folder, prefix };
    for (const name of folder.folders)
      waiting.push({ prefix: `${prefix}${name}/`, above: [...above, real] });
  }
}
