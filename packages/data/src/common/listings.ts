/** Lists the folders of the data. Each is read once, however many guesses look at it. */
import { resolve } from 'node:path';
import { type FileList, listFiles } from './file-list.ts';
import { type ReadFolder, readFolder } from './folder.ts';

export interface Listings {
  readonly folder: ReadFolder;
  /** All files below a folder. */
  readonly files: (path: string) => Promise<FileList>;
}

export function createListings(): Listings {
  const read = once(readFolder);
  // A folder keeps the spelling of its path, which messages and stamps have.
  const folder: ReadFolder = async (path) => ({ ...(await read(path)), path });
  return { folder, files: once((path) => listFiles(path, folder)) };
}

function once<T>(read: (path: string) => Promise<T>): (path: string) => Promise<T> {
  const known = new Map<string, Promise<T>>();
  return (path) =>
    known.get(resolve(path)) ?? known.set(resolve(path), read(path)).get(resolve(path))!;
}
