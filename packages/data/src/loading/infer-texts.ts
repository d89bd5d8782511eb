/**
 * Finds the files of text that `--data` means, and those of a split. Files are read in the order of
 * their paths, by code unit.
 */
import { basename, join } from 'node:path';
import {
  isAbout,
  isGzipText,
  isJson,
  isJsonLines,
  isParquet,
  isPlainText,
} from '../common/file-kinds.ts';
import { commonFolder } from '../common/file-list.ts';
import { type Folder, foldersBelow } from '../common/folder.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Part, partFor, partIn, partOfFile } from '../common/split-names.ts';
import { areLinesOfJson, isTextual, startOfText } from '../common/text-reader.ts';
import { type GuessedSplit, type Search, visibleFolder } from './infer-search.ts';

const maximumFolders = 20_000;

/**
 * Finds the texts in a folder. Undefined if it holds other data, which `holdsOther` recognises, or
 * none. Throws `data-invalid`.
 */
export async function textsInFolder(
  search: Search,
  holdsOther: (folder: Folder) => Promise<boolean>,
): Promise<GuessedSplit | undefined> {
  const files: string[] = [];
  let searched = 0;
  for await (const folder of foldersBelow(search.path, (path) => visibleFolder(search, path))) {
    if ((searched += 1) > maximumFolders)
      refuseData(
        `${search.path} has more than ${maximumFolders} folders. Give --data a folder that holds only the texts.`,
      );
    if (await holdsOther(folder)) return undefined;
    for (const name of folder.files) files.push(folder.prefix + name);
  }
  const texts = await textsAmong(search, files.toSorted());
  return texts.length === 0 ? undefined : ofFolder(search, texts);
}

/**
 * Chooses the texts among files, all of one format: lines of JSON, or else plain texts, Parquet,
 * lists of JSON, or files without a usual name.
 */
async function textsAmong(
  { path, wanted, encoding }: Search,
  all: readonly string[],
): Promise<readonly string[]> {
  const names = new Set(all);
  // People keep a gzip file beside what they have unpacked.
  const files = all.filter((name) => !isGzipText(name) || !names.has(name.slice(0, -'.gz'.length)));
  const lines = files.filter(isJsonLines);
  if (lines.length > 0) return lines;
  const plain = files.filter(isPlainText);
  const hasPlain = plain.some((name) => !isAbout(basename(name)));
  if (!hasPlain && files.some(isParquet)) return files.filter(isParquet);
  if (hasPlain || (wanted !== 'text' && wanted !== undefined)) return plain;
  const lists: string[] = [];
  const unnamed: string[] = [];
  for (const name of files.filter((each) => !isAbout(basename(each)))) {
    const start = await startOfText(join(path, name), encoding);
    if (!isTextual(start)) continue;
    if (!isJson(name)) unnamed.push(name);
    else if (start.trimStart().startsWith('[') || areLinesOfJson(start)) lists.push(name);
  }
  return [lists, unnamed].find(({ length }) => length > 0) ?? plain;
}

/** A text, the file or folder whose name tells its split, and that split. */
interface PlacedText {
  readonly name: string;
  readonly entry: string;
  readonly part: Part | undefined;
}

const splitsOf = (texts: readonly PlacedText[]): (Part | undefined)[] =>
  (['train', 'test'] as const).map((split) =>
    partFor(
      split,
      texts.map(({ part }) => part),
    ),
  );

/** Finds the split of each text. Undefined unless there are both. */
function withSplits({ folders }: Search, texts: readonly string[]): PlacedText[] | undefined {
  if (folders === 'classes' || folders === 'none') return undefined;
  // Splits are files or folders in the deepest folder that holds all texts, such as
  // data/train.jsonl.
  const common = commonFolder(texts);
  const byEntries = texts.map((name) => {
    const entry = name.slice(common.length).split('/')[0]!;
    return { name, entry: common + entry, part: partOfFile(entry) };
  });
  if (!splitsOf(byEntries).includes(undefined)) return byEntries;
  // Or a word anywhere in their paths, as in main/c4-train.0001.json, if most have one: the title
  // of a book may too.
  const byWords = texts.map((name) => ({
    name,
    entry: name,
    part: partIn(name.slice(common.length)),
  }));
  const areMost = 2 * byWords.filter(({ part }) => part !== undefined).length > texts.length;
  return areMost && !splitsOf(byWords).includes(undefined) ? byWords : undefined;
}

/** The most entries that a spec keeps for the log, which shows fewer. */
const mostEntries = 11;

function ofFolder(search: Search, texts: readonly string[]): GuessedSplit {
  const { path, split } = search;
  const pathsOf = (names: readonly string[]): string[] => names.map((name) => join(path, name));
  const placed = withSplits(search, texts);
  if (placed === undefined)
    return { format: 'text', paths: pathsOf(texts), location: path, isOfSplit: false };
  const [training, heldOut] = splitsOf(placed);
  const entriesOf = (isWanted: (part: Part | undefined) => boolean): string[] =>
    [...new Set(placed.filter(({ part }) => isWanted(part)).map(({ entry }) => entry))].slice(
      0,
      mostEntries,
    );
  const own = split === 'train' ? training : heldOut;
  const [entry, other] = entriesOf((part) => part === own);
  return {
    format: 'text',
    paths: pathsOf(placed.filter(({ part }) => part === own).map(({ name }) => name)),
    location: other === undefined ? join(path, entry!) : path,
    isOfSplit: true,
    textEntries: {
      test: entriesOf((part) => part === heldOut),
      unread: entriesOf((part) => part !== training && part !== heldOut),
    },
  };
}
