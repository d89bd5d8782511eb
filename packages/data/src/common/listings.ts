/**
 * Keeps what has been read of the data's folders while a run is planned, so that each is read once,
 * however many guesses and readers look at it.
 */
import { resolve } from 'node:path';
import { type FileList, listFiles } from './file-list.ts';
import { readFolder, type ReadFolder } from './folder.ts';

export interface Listings {
  readonly folder: ReadFolder;
  /** All files below a folder. */
  readonly files: (path: string) => Promise<FileList>;
  /** Returns what `make` returned when it was first called with this key, which is JSON. */
  readonly once: <T>(key: readonly unknown[], make: () => T) => T;
  /** Gets a sentence before work that takes long, such as unpacking. */
  readonly logLine: ((sentence: string) => void) | undefined;
}

export function createListings(logLine?: (sentence: string) => void): Listings {
  const known = new Map<string, unknown>();
  const once = <T>(key: readonly unknown[], make: () => T): T => {
    const text = JSON.stringify(key);
    if (!known.has(text)) known.set(text, make());
    return known.get(text) as T;
  };
  // A folder keeps the spelling of its path, which messages and stamps have.
  const folder: ReadFolder = async (path) => ({
    ...(await once(['folder', resolve(path)], () => readFolder(path))),
    path,
  });
  const files = (path: string): Promise<FileList> =>
    once(['files', resolve(path)], () => listFiles(path, folder));
  return { folder, files, once, logLine };
}
