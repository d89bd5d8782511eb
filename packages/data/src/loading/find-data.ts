/** Finds the format of the data that `--data` names, before much of it is read. */
import { stat } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { shellWord } from '@lockstep/shared';
import { cifarAmong, cifarFiles, openCifar } from '../arrays/cifar-dataset.ts';
import { refuseData, unreadable } from '../common/refuse-data.ts';
import { openTable } from '../tables/table-dataset.ts';
import type { DataKind } from '../common/data-kind.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import { type Folder, readFolder } from '../common/folder.ts';
import { isIdx, openIdxDirectory, openIdxOf } from '../arrays/idx-dataset.ts';
import { openModule } from './module-dataset.ts';
import { openNpy, openNpyFolder, openNpz } from '../arrays/npy-dataset.ts';
import { flatAdvice, foldersBelow, foldersIn, holdsPictures, picturesIn } from '../images/picture-folder.ts';
import { splitFolders } from '../images/split-folders.ts';
import { isTable, isTableOfSplit, partOfFolder, tableFor, tablesOf, testFileBeside } from '../common/split-names.ts';
import { type Search, textFile, type TextFiles, textsInFolder } from '../text/text-files.ts';
import { isAbout, isParquet, isText, isTextual, startOfText } from '../common/text-reader.ts';
import { holdsTexts, isTableInText } from '../text/texts-of-files.ts';

/** Data that was found, but not opened. `notes` tell the user of decisions that could be wrong, such as which folders are splits. */
export type FoundSamples = { readonly notes: readonly string[] } & (
  | { readonly format: 'arrays'; open(): Promise<Dataset> }
  | { readonly format: 'pictures'; readonly folder: Folder; readonly trainingFolder: string | undefined }
);

const formats =
  'a directory of IDX files (train-images-idx3-ubyte), of .npy files, of CIFAR-10 or CIFAR-100 (binary version), or of PNG and JPEG files in folders named after their classes; a .npy or .npz file; a .csv, .parquet or .xlsx table; a .txt, .md or .jsonl file of text, or a folder of them; or a module (.mjs)';

const isArchive = (name: string): boolean => /\.(zip|tar|gz|tgz|7z|rar)$/i.test(name);

/** File formats that are not read, and the format in which to save such data instead. */
const savedOtherwise: readonly (readonly [RegExp, string])[] = [
  [/\.(arrow|feather|xls|ods|numbers)$/i, 'Save the table as CSV, and give --data that file'],
  [/\.(pdf|docx?|odt|epub|rtf|mobi)$/i, 'Save the document as plain text (.txt), and give --data that file'],
];

export async function findData(search: Search): Promise<FoundSamples | { readonly format: 'text'; readonly texts: TextFiles }> {
  const { path, wanted } = search;
  const facts = await stat(path).catch((cause: unknown) => unreadable(path, cause));
  if (facts.isDirectory()) {
    const textsFor = (kind: DataKind | undefined) => textsInFolder(search, (folder) => holdsOther(folder, kind, search));
    const texts = (await textsFor(wanted)) ?? (wanted === undefined && (await areNotes(path)) ? await textsFor('text') : undefined);
    return texts === undefined ? findInFolder(await readFolder(path), search) : { format: 'text', texts };
  }
  const isText = facts.isFile() && (await holdsText(search));
  return isText ? { format: 'text', texts: await textFile(search) } : findFile(search);
}

/** Whether a file holds text, by its name or its content: `book.txt`, `text8`, `wiki.train.raw`, `posts.csv`. */
async function holdsText({ path, wanted, table }: Search): Promise<boolean> {
  if (isText(path)) return wanted === 'text' || wanted === 'pictures' || !(await isTableInText(path));
  if (wanted === 'pictures' || wanted === 'numbers' || isIdx(basename(path)) || /\.(np[yz]|m?js|gz)$/i.test(path)) return false;
  if (isTable(path)) return wanted === 'text' || (table?.isPreferred !== true && holdsTexts(path));
  return isTextual(await startOfText(path));
}

const arrays = (open: () => Promise<Dataset>): FoundSamples => ({ format: 'arrays', open, notes: [] });

async function findFile(search: Search): Promise<FoundSamples> {
  const { path, split } = search;
  if (isIdx(basename(path))) return arrays(() => openIdxOf(path, split));
  if (isTable(path) || isText(path)) {
    const test = /train/i.test(basename(path)) ? testFileBeside(path, (await readFolder(dirname(path))).files) : undefined;
    if (split === 'train') return arrays(() => openTable([path], { ...search, test: test === undefined ? [] : [test] }));
    const paths = [test ?? noTestFile(path)];
    return arrays(() => openTable(paths, { ...search, training: [path] }));
  }
  if (/\.npz$/i.test(path)) return arrays(() => openNpz(path, split));
  if (/\.npy$/i.test(path)) return split === 'train' ? arrays(() => openNpy(path)) : noTestFile(path);
  if (/\.m?js$/i.test(path)) return arrays(() => openModule(path, split));
  if (isArchive(path)) refuseData(`${path}: this is an archive. Unpack it, and give --data the directory.`);
  const advice = savedOtherwise.find(([pattern]) => pattern.test(path))?.[1] ?? `--data takes ${formats}`;
  return refuseData(`${path}: this file is not a data set. ${advice}.`);
}

async function findInFolder(folder: Folder, search: Search): Promise<FoundSamples> {
  const { path, files } = folder;
  const { split, folders = 'auto' } = search;
  if (folders === 'none' && (await foldersBelow(folder)).some(holdsPictures))
    return split === 'train' ? { format: 'pictures', folder, trainingFolder: undefined, notes: [] } : noSplit(path, split);
  const names = [...files, ...folder.folders];
  if (names.some(isIdx)) return arrays(() => openIdxDirectory(split, path, names));
  const cifar = cifarAmong(files);
  if (cifar !== undefined) {
    const own = cifarFiles(cifar, files, split);
    return own.length > 0 ? arrays(() => openCifar(cifar, path, own)) : noSplit(path, split);
  }
  const { split: found, notes } = await splitFolders(folder, folders);
  // A folder called test beside data is no split.
  const isPlain =
    found === undefined || (found.train === undefined && (holdsArrays(folder) || holdsPictures(folder) || files.some(isTable)));
  if (isPlain) return { ...(await findPlain(folder, search)), notes };
  const own = found[split] ?? noSplit(path, split);
  const training = split === 'train' || found.train === undefined ? undefined : join(path, found.train);
  return { ...(await findPlain(await readFolder(join(path, own)), search, { training })), notes };
}

/** Finds data in a folder without folders for splits. `within` is given for the folder of a split: `training` is the training split's. */
async function findPlain(folder: Folder, search: Search, within?: { training: string | undefined }): Promise<FoundSamples> {
  const { split, wanted } = search;
  const { path, files } = folder;
  if (files.some((name) => /\.npy$/i.test(name))) return arrays(() => openNpyFolder(folder, split, within !== undefined));
  if ((wanted !== 'numbers' || !files.some(isTable)) && (holdsPictures(folder) || (await foldersIn(folder)).some(holdsPictures))) {
    if (split !== 'train' && within === undefined) return noSplit(path, split);
    return { format: 'pictures', folder, trainingFolder: within?.training, notes: [] };
  }
  const archives = files.filter((name) => /\.npz$/i.test(name));
  // Beside arrays, a table is data only if it has the name of a split.
  if (archives.length === 0 ? files.some(isTable) : files.some(isTableOfSplit)) {
    const table = tableFor(folder, split, within !== undefined) ?? noSplit(path, split);
    const training = within?.training === undefined ? folder : await readFolder(within.training);
    const other = split === 'train' ? { test: tablesOf(folder, 'test', false) } : { training: tableFor(training, 'train', true) };
    return arrays(() => openTable(table, { ...search, ...other }));
  }
  return archives.length === 1
    ? arrays(() => openNpz(join(path, archives[0]!), split))
    : refuseFolder(folder, archives, within !== undefined);
}

async function refuseFolder(folder: Folder, archives: readonly string[], isOfSplit: boolean): Promise<never> {
  const { path, files } = folder;
  const fail = (problem: string): never => refuseData(`${path}: ${problem}.`);
  if (files.includes(pythonBatch)) fail("this is CIFAR-10's version for Python. Fetch the binary version, cifar-10-binary.tar.gz");
  const found = archives.length > 1 ? join(path, archives[0]!) : await findDeeper(folder);
  const archive = files.find(isArchive);
  if (found === undefined && archive !== undefined) fail(`there is no data set in this directory, but an archive, ${archive}. Unpack it`);
  if (found === undefined) return fail(`there is no data set in this directory. --data takes ${formats}`);
  if (!isOfSplit) {
    const isAll = (await foldersBelow(folder)).every((each) => !holdsPictures(each) || `${each.path}/`.startsWith(`${found}/`));
    const advice = `Give --data ${shellWord(found)}${isAll ? '' : `. ${flatAdvice}`}`;
    return fail(`there is no data set in this directory itself, but in ${found}. ${advice}`);
  }
  const [deeper] = (await foldersIn(await readFolder(found))).filter(holdsPictures);
  return fail(
    deeper === undefined
      ? `there is no data set in this directory itself, but in ${found}. Move what is in there to ${path}`
      : `the pictures of a class lie in a folder inside it, ${deeper.path}. Move them up to ${found}, and those of the other classes too`,
  );
}

/** A file of CIFAR-10's version for Python. */
const pythonBatch = 'data_batch_1';
const maximumSearched = 200;

/** Searches the folders below for data, and returns the nearest one that holds all of its splits. */
async function findDeeper(folder: Folder): Promise<string | undefined> {
  const waiting = [folder];
  for (const [searched, next] of waiting.entries()) {
    if (searched === maximumSearched) return undefined;
    const inside = await foldersIn(next).catch(() => []);
    if (next !== folder && (holdsArrays(next) || next.files.some(isTable) || inside.some(holdsPictures))) {
      const above = dirname(next.path);
      return partOfFolder(basename(next.path)) !== undefined && above !== folder.path ? above : next.path;
    }
    waiting.push(...inside);
  }
  return undefined;
}

function holdsArrays({ files }: Folder): boolean {
  return files.some((name) => isIdx(name) || /\.np[yz]$/i.test(name)) || cifarAmong(files) !== undefined || files.includes(pythonBatch);
}

/** Whether the folder holds other data than text, so that its texts only describe this data. Depends on what the recipe reads. */
async function holdsOther(folder: Folder, wanted: DataKind | undefined, search: Search): Promise<boolean> {
  const { path, files } = folder;
  if (wanted === 'text') return files.some((name) => /\.np[yz]$/i.test(name));
  const shard = files.find(isParquet);
  if (shard !== undefined && (await holdsText({ ...search, path: join(path, shard) }))) return false;
  if (holdsArrays(folder) || files.some(isTableOfSplit)) return true;
  const texts = files.filter((name) => isText(name) && !isAbout(name));
  if (files.some(isTable) && (wanted === 'numbers' || texts.length === 0)) return true;
  const pictures = picturesIn(folder).length;
  if (pictures === 0 || wanted !== undefined || texts.length < pictures) return pictures > 0;
  const facts = await Promise.all(texts.map((name) => stat(join(path, name))));
  return facts.reduce((sum, { size }) => sum + size, 0) < shortestBook * texts.length;
}

/** Whether a folder holds notes in Markdown with some pictures beside them. Markdown does not describe images, as other texts may. */
async function areNotes(path: string): Promise<boolean> {
  const folders = await foldersBelow(await readFolder(path));
  if (folders.some((folder) => holdsArrays(folder) || folder.files.some(isTableOfSplit))) return false;
  const notes = folders.flatMap(({ files }) => files.filter((name) => /\.md$/i.test(name) && !isAbout(name)));
  const pictures = folders.flatMap(picturesIn);
  return pictures.length > 0 && notes.length > pictures.length;
}

/** The least mean size of texts that are data, in bytes. Shorter texts describe the images beside them. */
const shortestBook = 10_000;

function noSplit(path: string, split: Split): never {
  const more = split === 'test' ? `, beside ${join(path, 'train')}, or hold out a share of the samples: --hold-out 0.1` : '';
  refuseData(`${path} has no ${split} split. Put it into ${join(path, split)}${more}.`);
}

function noTestFile(path: string): never {
  const ending = extname(path.replace(/\.gz$/i, ''));
  refuseData(
    `${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or give --data a folder with a file for each split, as in x_train${ending} and x_test${ending}.`,
  );
}
