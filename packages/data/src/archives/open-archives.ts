/** Lists the files of archives as if the archives were folders. */
import type { FileList, ListedFile } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { createUnpack } from './unpack.ts';

/** Unpacks an archive into the cache, and lists its files. Throws `data-invalid` or `disk`. */
export async function listArchive(archive: ListedFile, listings: Listings): Promise<FileList> {
  const unpack = listings.once(['unpack'], () => createUnpack(listings.logLine));
  return listings.files(await listings.once(['unpacked', archive.path], () => unpack(archive)));
}

/** Returns `files` with the files of the named `archives` in their place, at any depth. */
export async function withArchives(
  files: readonly ListedFile[],
  archives: ReadonlySet<string>,
  listings: Listings,
): Promise<ListedFile[]> {
  const all: ListedFile[] = [];
  for (const file of files) {
    if (!archives.has(file.name)) {
      all.push(file);
      continue;
    }
    const inside = (await listArchive(file, listings)).files.map((each) => ({
      ...each,
      name: `${file.name}/${each.name}`,
    }));
    for (const each of await withArchives(inside, archives, listings)) all.push(each);
  }
  return all;
}
