/** Finds the files of text that `--data` means, and those of a split. Files are read in the order of their paths, by code unit. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { DataRequest, FolderMeaning } from '../common/data-request.ts';
import type { DataKind } from '../common/data-kind.ts';
import type { Split } from '../common/dataset.ts';
import { commonFolder } from '../common/file-list.ts';
import { type Folder, readFolder } from '../common/folder.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Part, partFor, partOfFile, testFileBeside } from '../common/split-names.ts';
import { isAbout, isJson, isJsonLines, isParquet, isPlainText, isTextual, startOfText } from '../common/text-reader.ts';
import type { Understanding } from '../common/understanding.ts';

export interface TextFiles {
  readonly source: string;
  readonly paths: readonly string[];
  /** Whether the test split has files of its own. Otherwise it is a part of the text in these files. */
  readonly isOfSplit: boolean;
  readonly notes: readonly string[];
}

export interface Search extends Pick<DataRequest, 'table' | 'fields'> {
  readonly path: string;
  readonly split: Split;
  /** `--folders`: whether folders with the names of splits are splits or classes. */
  readonly folders?: FolderMeaning | undefined;
  readonly wanted?: DataKind | undefined;
  readonly understood?: Understanding | undefined;
  /** Whether a file in a folder may be read, by its path. */
  readonly isVisible?: ((path: string) => boolean) | undefined;
}

const maximumFolders = 20_000;

/** Finds the texts in a folder. Undefined if it holds other data, which `holdsOther` recognises, or none. Throws `data-invalid`. */
export async function textsInFolder(search: Search, holdsOther: (folder: Folder) => Promise<boolean>): Promise<TextFiles | undefined> {
  const files = await filesBelow(search, holdsOther);
  const texts = files && (await textsAmong(search.path, files, search.wanted));
  return texts === undefined || texts.length === 0 ? undefined : ofFolder(search, texts);
}

/** Finds the text of a split if `--data` names a single file. `test.txt` beside `train.txt` is its test split. */
export async function textFile({ path, split }: Search): Promise<TextFiles> {
  const isTraining = partOfFile(basename(path)) === 'train';
  const test = isTraining ? testFileBeside(path, (await readFolder(dirname(path))).files) : undefined;
  if (test === undefined) return { source: `the text ${path}`, paths: [path], isOfSplit: false, notes: [] };
  const chosen = split === 'train' ? path : test;
  return { source: `the text ${chosen}`, paths: [chosen], isOfSplit: true, notes: [`The test split is ${test}.`] };
}

/** Chooses the texts among files, all of one format: lines of JSON, or else plain texts, Parquet, lists of JSON, or files without a usual name. */
async function textsAmong(path: string, files: readonly string[], wanted: DataKind | undefined): Promise<readonly string[]> {
  const lines = files.filter(isJsonLines);
  if (lines.length > 0) return lines;
  const plain = files.filter(isPlainText);
  const hasPlain = plain.some((name) => !isAbout(basename(name)));
  if (!hasPlain && files.some(isParquet)) return files.filter(isParquet);
  if (hasPlain || (wanted !== 'text' && wanted !== undefined)) return plain;
  const [lists, unnamed]: [string[], string[]] = [[], []];
  for (const name of files.filter((each) => !isAbout(basename(each)))) {
    const start = await startOfText(join(path, name));
    if (!isTextual(start)) continue;
    if (!isJson(name)) unnamed.push(name);
    else if (start.trimStart().startsWith('[')) lists.push(name);
  }
  return [lists, unnamed].find((names) => names.length > 0) ?? plain;
}

function ofFolder({ path, split, folders }: Search, texts: readonly string[]): TextFiles {
  // Splits are files or folders in the deepest folder that holds all texts, such as data/train.jsonl.
  const common = commonFolder(texts);
  const entryOf = (name: string): string => name.slice(common.length).split('/')[0]!;
  const entries = [...new Set(texts.map(entryOf))];
  const parts = entries.map((entry) => (folders === 'classes' || folders === 'none' ? undefined : partOfFile(entry)));
  const [training, heldOut] = [partFor('train', parts), partFor('test', parts)];
  const hasSplits = training !== undefined && heldOut !== undefined;
  const entriesOf = (part: Part | undefined): string[] => entries.filter((_, index) => parts[index] === part);
  const own = hasSplits ? entriesOf(split === 'train' ? training : heldOut) : entries;
  const paths = texts.filter((name) => own.includes(entryOf(name))).map((name) => join(path, name));
  const notes: string[] = [];
  if (hasSplits) {
    const test = entriesOf(heldOut).map((entry) => join(path, common, entry));
    notes.push(`The test split is ${test.join(', ')}.`);
    const unread = entries.filter((_, index) => parts[index] !== training && parts[index] !== heldOut);
    if (unread.length > 0)
      notes.push(
        `Beside the splits, ${join(path, common)} has texts that are not read: ${unread.join(', ')}. If all are to be read, give --folders classes.`,
      );
  }
  const place = hasSplits && own.length === 1 ? join(path, common, own[0]!) : path;
  return { source: `${paths.length === 1 ? 'the text' : `${paths.length} texts`} in ${place}`, paths, isOfSplit: hasSplits, notes };
}

/** Lists all files below a folder: sorted paths, with '/'. Undefined if there is other data than text. */
async function filesBelow({ path, isVisible }: Search, holdsOther: (folder: Folder) => Promise<boolean>): Promise<string[] | undefined> {
  const found: string[] = [];
  const waiting = [{ name: '', above: [] as readonly string[] }];
  for (let searched = 0; waiting.length > 0; searched += 1) {
    if (searched === maximumFolders)
      refuseData(`${path} has more than ${maximumFolders} folders. Give --data one that holds the texts alone.`);
    const { name, above } = waiting.pop()!;
    const folder = await readFolder(join(path, name), isVisible);
    if (await holdsOther(folder)) return undefined;
    // A link may lead to a folder above it.
    const real = await realpath(folder.path);
    if (above.includes(real)) continue;
    found.push(...folder.files.map((file) => name + file));
    waiting.push(...folder.folders.map((inside) => ({ name: `${name}${inside}/`, above: [...above, real] })));
  }
  return found.toSorted((left, right) => (left < right ? -1 : 1));
}
