/** Lists the images of a folder by class and name. Subfolders with images are classes, numbered by name. Names are sorted by code unit. */
import { realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Folder, readFolder } from '../common/folder.ts';
import { refuseData, shortList, unreadable } from '../common/refuse-data.ts';
import { UnusablePicture, type UnusablePictures } from './unusable-pictures.ts';

export interface PictureFile {
  /** Path of the image below the folder. */
  readonly name: string;
  readonly label: number;
  readonly stamp: string;
}

export interface PictureFolder {
  /** Names of the classes, which are those of subfolders with images. Undefined without such folders. */
  readonly classes: readonly string[] | undefined;
  readonly files: readonly PictureFile[];
  /** Files that are not images, and folders without images. */
  readonly others: readonly string[];
  readonly notes: readonly string[];
}

/** Whether a file is an image, by the ending of its name. Formats that are not read are refused later, by their content. */
const isPicture = (name: string): boolean => /\.(png|jpe?g|jpe|jfif|webp|gif|bmp|tiff?|heic|heif|avif)$/i.test(name);

export const picturesIn = ({ files }: Folder): string[] => files.filter(isPicture);
export const holdsPictures = ({ files }: Folder): boolean => files.some(isPicture);

export function foldersIn({ path, folders }: Pick<Folder, 'path' | 'folders'>): Promise<Folder[]> {
  return Promise.all(folders.map((name) => readFolder(join(path, name))));
}

/** The folder and all below it, each with its path below the folder: '' or 'summer/beach/'. A link to a folder above is not followed. */
export async function foldersBelow(folder: Folder, prefix = '', above: readonly string[] = []): Promise<(Folder & { prefix: string })[]> {
  const real = await realpath(folder.path);
  if (above.includes(real)) return [];
  const found = [{ ...folder, prefix }];
  for (const [index, inside] of (await foldersIn(folder)).entries())
    for (const each of await foldersBelow(inside, `${prefix}${folder.folders[index]}/`, [...above, real])) found.push(each);
  return found;
}

export interface Listing {
  /** Classes of the training split, which keep their numbers in the test split. */
  readonly classes?: readonly string[] | undefined;
  /** Whether folders are no classes, and the images of all are read, however deep (`--folders none`). */
  readonly isFlat?: boolean;
}

/** Lists the images of a folder. */
export async function listPictures(directory: string, unusable: UnusablePictures, { classes, isFlat }: Listing): Promise<PictureFolder> {
  const folder = await readFolder(directory);
  const subfolders = await foldersIn(folder);
  if (isFlat === true || !subfolders.some(holdsPictures)) {
    const read = isFlat === true ? await foldersBelow(folder) : [{ ...folder, prefix: '' }];
    const files = await Promise.all(read.map((each) => filesIn(each, each.prefix, 0)));
    const unread = isFlat === true ? [] : folder.folders.map((name) => `${name}/`);
    return { classes: undefined, files: files.flat(), others: [...read.flatMap(othersIn), ...unread], notes: [] };
  }
  const others = othersIn({ ...folder, prefix: '' });
  const held: (Folder & { readonly name: string })[] = [];
  for (const [index, inside] of subfolders.entries()) {
    const name = folder.folders[index]!;
    const deeper = (await foldersIn(inside)).filter(holdsPictures);
    for (const { path } of deeper) unusable.add(new UnusablePicture(path, `it is a folder of pictures inside a class; ${flatAdvice}`));
    const isEmpty = inside.files.length + inside.folders.length === 0;
    if (isEmpty && classes === undefined) refuseData(`${inside.path} is empty: a class without pictures. Remove the folder.`);
    if (holdsPictures(inside) || deeper.length > 0) held.push({ ...inside, name });
    else others.push(`${name}/`);
  }
  const folders = held.map(({ name }) => name);
  for (const name of picturesIn(folder))
    unusable.add(
      new UnusablePicture(
        join(directory, name),
        `it lies beside folders of pictures, which are classes (${shortList(folders)}); ${flatAdvice}`,
      ),
    );
  const trained = classes ?? folders;
  const added = folders.filter((name) => indexOf(name, trained) < 0);
  const numbered = [...trained, ...added];
  const files: PictureFile[] = [];
  for (const inside of held) {
    const prefix = `${inside.name}/`;
    others.push(...othersIn({ ...inside, prefix }));
    for (const file of await filesIn(inside, prefix, indexOf(inside.name, numbered))) files.push(file);
  }
  const missing = (classes ?? []).filter((name) => indexOf(name, folders) < 0);
  const notes: string[] = [];
  if (missing.length > 0) notes.push(`${directory} has no pictures of these classes: ${shortList(missing)}.`);
  if (added.length > 0) notes.push(`${directory} has classes that the training split lacks, numbered after its own: ${shortList(added)}.`);
  if (folders.length === 1 && classes === undefined) notes.push(`All pictures are of one class, that of their folder: ${folders[0]}.`);
  return { classes: trained, files, others, notes };
}

export const flatAdvice = '--folders none reads all pictures together, without classes';

const othersIn = ({ files, prefix }: Pick<Folder, 'files'> & { readonly prefix: string }): string[] =>
  files.filter((name) => !isPicture(name)).map((name) => prefix + name);

/** Finds a class by its name, ignoring the case of letters unless there is an exact name. */
function indexOf(name: string, names: readonly string[]): number {
  // macOS stores accents as separate characters.
  const plain = (each: string): string => each.normalize('NFC').toLowerCase();
  const exact = names.indexOf(name);
  return exact < 0 ? names.findIndex((each) => plain(each) === plain(name)) : exact;
}

/** Lists the images of a folder, without those of its subfolders. `prefix`: the folder's path below that of the data set. */
async function filesIn(folder: Folder, prefix: string, label: number): Promise<PictureFile[]> {
  const files: PictureFile[] = [];
  for (const file of picturesIn(folder)) {
    const path = join(folder.path, file);
    const { size, mtimeMs } = await stat(path).catch((cause: unknown) => unreadable(path, cause));
    const name = prefix + file;
    files.push({ name, label, stamp: `${name} ${size} ${mtimeMs}` });
  }
  return files;
}
