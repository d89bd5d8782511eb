/**
 * Finds files that belong to another of their kind, and are no samples: masks, thumbnails, originals of
 * converted files, and copies of folders.
 */
import { readPart } from '../common/data-file.ts';
import {
  baseOf,
  filesOf,
  folderOf,
  grouped,
  type ListedFile,
  withoutEnding,
} from '../common/file-list.ts';
import type { SampleKind } from './sample-kind.ts';

/** Matches any further name after the key of a sample in WebDataset: `1.seg`. */
const further = /^(.+?)\.[a-z]\w*$/i;

/** The words that mark a file (`1_mask`) or a folder (`train_masks`), as alternatives. */
const words =
  'masks?|masklabel|condlabel|seg|segmentations?|trimaps?|depth|alpha|matte|thumb(?:nail)?s?|gt|annotations?';
/** Further names of their folders. */
const furtherFolders =
  '(?:^|[ _-])(?:labels|ground[ _-]?truth)(?:[.]zip)?$|^(?:segmentation|conditioning|source$)';
const suffix = `[ _-](?:${words})(?:[ _-]?\\d+)?`;

/** Matches `1_mask` and `1-masklabel`, and what `further` matches. */
const suffixed = new RegExp(`^(.+?)(?:${suffix}|\\.[a-z]\\w*)$`, 'i');
/** Matches the end of `1.rf.abc_mask`, as Roboflow names masks. */
const lastSuffix = new RegExp(`${suffix}$`, 'i');
const companionFolder = new RegExp(`(?:^|[ _-])(?:${words})(?:\\.zip)?$|${furtherFolders}`, 'i');
/**
 * Matches the names of companions' folders that cannot be classes. Others (`with_mask`, `alpha`)
 * count only if the images that they belong to are in a `mainFolder`.
 */
const sureFolder = /masks|trimaps|annotations|labels|segmentation|truth|thumbnails|conditioning/i;
const mainFolder = /im(?:a?ge?s?)|photos|frames|target/i;

/** The files that are no samples, by the reason for it. */
export function findCompanions(
  files: readonly ListedFile[],
  { hasMasks, preferredFormats }: SampleKind,
): Map<string, ListedFile[]> {
  const byStem = grouped(files, ({ name }) => withoutEnding(name));
  const masks = new Set(
    hasMasks ? [...inCompanionFolders(files), ...pngsBesideJpegs(byStem, files.length)] : [],
  );
  const copies = inCopiedFolders(files);
  const rankOf = ({ name }: ListedFile): number =>
    [...preferredFormats, /$/].findIndex((format) => format.test(name));
  const reasonOf = (file: ListedFile): string | undefined => {
    const stem = withoutEnding(file.name);
    const mains = [
      (hasMasks ? suffixed : further).exec(baseOf(stem))?.[1],
      hasMasks ? baseOf(stem).replace(lastSuffix, '') : undefined,
    ];
    const hasMain = mains.some(
      (main) => main !== undefined && main !== baseOf(stem) && byStem.has(folderOf(stem) + main),
    );
    if (masks.has(file) || hasMain)
      return hasMasks ? 'masks and the like' : 'further files of a sample';
    if (byStem.get(stem)!.some((twin) => rankOf(twin) < rankOf(file)))
      return 'there in a more usual format too';
    return copies.has(file) ? 'copies in another folder' : undefined;
  };
  const found = grouped(files, reasonOf);
  return new Map(
    [...found].filter((entry): entry is [string, ListedFile[]] => entry[0] !== undefined),
  );
}

/**
 * If nearly every JPEG file has a PNG file of its name, those are masks or conversions. Single
 * pairs are two images of one name.
 */
function pngsBesideJpegs(
  byStem: ReadonlyMap<string, readonly ListedFile[]>,
  count: number,
): Set<ListedFile> {
  const isPng = ({ name }: ListedFile): boolean => /\.png$/i.test(name);
  const pngs = [...byStem.values()].flatMap((twins) =>
    twins.some(({ name }) => /\.jpe?g$/i.test(name)) ? twins.filter(isPng) : [],
  );
  return new Set(pngs.length > 1 && 2 * pngs.length >= 0.9 * count ? pngs : []);
}

/** The files of folders such as `masks/`, if most of them have the names of images elsewhere. */
function inCompanionFolders(files: readonly ListedFile[]): Set<ListedFile> {
  const byFolder = grouped(files, ({ name }) =>
    name
      .split('/')
      .slice(0, -1)
      .find((folder) => companionFolder.test(folder)),
  );
  const keyOf = ({ name }: ListedFile): string => withoutEnding(baseOf(name));
  const others = byFolder.get(undefined) ?? [];
  byFolder.delete(undefined);
  if (byFolder.size === 0) return new Set();
  const inMain = others.filter(({ name }) => mainFolder.test(folderOf(name)));
  const folderCount = (some: readonly ListedFile[]): number =>
    new Set(some.map(({ name }) => folderOf(name))).size;
  const allKeys = new Set(others.map(keyOf));
  const mainKeys = new Set(inMain.map(keyOf));
  const otherFolders = folderCount(others);
  return new Set(
    [...byFolder].flatMap(([folder, own]) => {
      const keys =
        sureFolder.test(folder!) && otherFolders <= folderCount(own) ? allKeys : mainKeys;
      const belonging = own.filter(
        (file) => keys.has(keyOf(file)) || keys.has(suffixed.exec(keyOf(file))?.[1] ?? ''),
      );
      return 2 * belonging.length > own.length ? own : [];
    }),
  );
}

/**
 * The files of a folder that repeats the one around it, as many downloads have one:
 * `xray/xray/train` beside `xray/train`.
 */
function inCopiedFolders(files: readonly ListedFile[]): Set<ListedFile> {
  const byName = new Map(files.map((file) => [file.name, file]));
  const copies = new Set<ListedFile>();
  for (const depth of [0, 1, 2]) {
    const deeper = files.filter(({ name }) => name.split('/').length > depth + 1);
    for (const [folder, own] of grouped(deeper, ({ name }) =>
      name.split('/', depth + 1).join('/'),
    )) {
      const outerOf = ({ name }: ListedFile): ListedFile | undefined =>
        byName.get(folderOf(folder) + name.slice(folder.length + 1));
      if (own.length < 2 || own.some((file) => outerOf(file)?.size !== file.size)) continue;
      // Uncompressed files of one length have one size, whatever they hold.
      const isEqual = (file: ListedFile): boolean =>
        middleOf(file).equals(middleOf(outerOf(file)!));
      if ([own[0]!, own.at(-1)!].every(isEqual)) for (const file of own) copies.add(file);
    }
  }
  return copies;
}

/** Some bytes from the middle of a sample's first file. */
function middleOf(sample: ListedFile): Buffer {
  const { path, size } = filesOf([sample])[0]!;
  const length = Math.min(size, 65_536);
  return readPart(path, Buffer.alloc(length), Math.floor((size - length) / 2));
}
