/**
 * All files below a folder, from which the data is chosen, and the patterns with which options name
 * some of them.
 */
import { realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { stampOf } from '@lockstep/shared';
import { type Folder, type ReadFolder, readFolder } from './folder.ts';
import { refuseData } from './refuse-data.ts';

export interface ListedFile {
  /**
   * The path below `--data`, with '/'. An archive that was opened is a folder in it:
   * `train.zip/cats/1.jpg`.
   */
  readonly name: string;
  /** Where the file is on the disk. */
  readonly path: string;
  readonly size: number;
  /** See `stampOf`. */
  readonly stamp: string;
  /**
   * For a sample of several files, such as the frames of a folder. Then name and path may be the
   * folder's, and `size` is their sum.
   */
  readonly parts?: readonly ListedFile[];
}

export interface FileList {
  readonly path: string;
  /** The files of each folder by code unit, and then those of its folders. */
  readonly files: readonly ListedFile[];
  /** Names of the folders that hold nothing. */
  readonly empty: readonly string[];
  /**
   * The errors of folders that cannot be listed, by their names. They matter only if the data may
   * be in them.
   */
  readonly unreadable: ReadonlyMap<string, unknown>;
}

const maximumFolders = 200_000;

/**
 * Lists a folder and all below it. Links are followed, but not to a folder above. Throws
 * `data-invalid`.
 */
export async function listFiles(path: string, read: ReadFolder = readFolder): Promise<FileList> {
  const list = {
    path,
    files: [] as ListedFile[],
    empty: [] as string[],
    unreadable: new Map<string, unknown>(),
  };
  let count = 0;
  const add = async (folder: Folder, prefix: string, above: readonly string[]): Promise<void> => {
    const real = realpathSync.native(folder.path);
    if (above.includes(real) || (prefix !== '' && isRun(folder))) return;
    if ((count += 1) > maximumFolders)
      refuseData(
        `${path} has more than ${maximumFolders} folders. Give --data a folder that holds only the data.`,
      );
    if (folder.files.length + folder.folders.length === 0) list.empty.push(prefix.slice(0, -1));
    for (const name of folder.files)
      list.files.push(listedFile(prefix + name, join(folder.path, name)));
    for (const name of folder.folders.filter((each) => each !== 'node_modules')) {
      const inside = await read(join(folder.path, name)).catch(
        (error: unknown) => void list.unreadable.set(prefix + name, error),
      );
      if (inside !== undefined) await add(inside, `${prefix}${name}/`, [...above, real]);
    }
  };
  await add(await read(path), '', []);
  return list;
}

/** Throws the error of a folder that cannot be listed, since samples may be in it. */
export function checkReadable({ unreadable }: FileList): void {
  for (const error of unreadable.values()) throw error;
}

/** A run directory may lie in the folder of its data. The images that it generates are not data. */
const isRun = ({ files, folders }: Folder): boolean =>
  files.includes('config.json') && folders.includes('checkpoints');

export function listedFile(name: string, path: string): ListedFile {
  try {
    const stats = statSync(path);
    return { name, path, size: stats.size, stamp: stampOf(stats) };
  } catch {
    // Opening the file tells the reason.
    return { name, path, size: 0, stamp: '' };
  }
}

/**
 * Whether a name matches one of some patterns, separated by commas. A pattern names a file or a
 * folder at any depth; `*` is any text.
 */
export function matching(patterns: string): (name: string) => boolean {
  const sources = patterns.split(',').map((pattern) => {
    const plain = pattern
      .trim()
      .replaceAll('\\', '/')
      .replaceAll(/^\.\/|\/$/g, '');
    return plain.replaceAll(/[.+?^${}()|[\]]/g, '\\$&').replaceAll(/\*+/g, '.*');
  });
  const expression = new RegExp(`(?:^|/)(?:${sources.join('|')})(?:/|$)`, 'i');
  return (name) => expression.test(name);
}

/** The files of samples, some of which may have several. */
export const filesOf = (samples: readonly ListedFile[]): ListedFile[] =>
  samples.flatMap((sample) => sample.parts ?? sample);
export const bytesOf = (files: readonly ListedFile[]): number =>
  files.reduce((sum, { size }) => sum + size, 0);
export const folderOf = (name: string): string => name.slice(0, name.lastIndexOf('/') + 1);
export const baseOf = (name: string): string => name.slice(name.lastIndexOf('/') + 1);
export const withoutEnding = (name: string): string => name.replace(/(?<=[^/])\.[^./]*$/, '');

/** Groups items by a key, in the order of their first items. */
export function grouped<Item, Key>(
  items: Iterable<Item>,
  keyOf: (item: Item) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}

/** The deepest folder that holds all of these files, with a '/' at the end, or ''. */
export function commonFolder(names: readonly string[]): string {
  const folders = names[0]!.split('/').slice(0, -1);
  const paths = folders.map((_, index) => `${folders.slice(0, index + 1).join('/')}/`);
  return paths.findLast((folder) => names.every((name) => name.startsWith(folder))) ?? '';
}
