/**
 * Finds images that belong to another one, and are no samples: masks, thumbnails, originals of
 * converted files, and copies of folders.
 */
import { baseOf, folderOf, grouped, type ListedFile, withoutEnding } from '../common/file-list.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { keeps } from '../common/former-rules.ts';

const kinds =
  'masks?|masklabel|condlabel|seg|segmentations?|trimaps?|depth|alpha|matte|thumb(?:nail)?s?|gt|annotations?';
const suffix = `[ _-](?:${kinds})(?:[ _-]?\\d+)?`;
/**
 * Matches `1_mask` and `1-masklabel`, and any further name after the key of a sample in WebDataset:
 * `1.seg`.
 */
const suffixed = new RegExp(`^(.+?)(?:${suffix}|\\.[a-z]\\w*)$`, 'i');
/** Matches the end of `1.rf.abc_mask`, as Roboflow names masks. */
const lastSuffix = new RegExp(`${suffix}$`, 'i');
const companionFolder = new RegExp(
  `(?:^|[ _-])(?:${kinds}|labels|ground[ _-]?truth)(?:\\.zip)?$|^(?:segmentation|conditioning|source$)`,
  'i',
);
/**
 * Other such names may be classes (`with_mask`, `alpha`), unless the images that they belong to are
 * in a folder such as `images`.
 */
const sureFolder = /masks|trimaps|annotations|labels|segmentation|truth|thumbnails|conditioning/i;
const mainFolder = /im(?:a?ge?s?)|photos|frames|target/i;

/** The files that are no samples, by the reason for it. */
export function findCompanions(
  files: readonly ListedFile[],
  understood?: DataDecisions,
): Map<string, ListedFile[]> {
  const byStem = grouped(files, ({ name }) => withoutEnding(name));
  const [inFolders, pngMasks] = [inCompanionFolders(files), pngsBesideJpegs(byStem, files.length)];
  const copies = inCopiedFolders(files);
  const reasonOf = (file: ListedFile): string | undefined => {
    const stem = withoutEnding(file.name);
    const mains = [
      suffixed.exec(baseOf(stem))?.[1],
      keeps(understood, 'missesMasksAfterDots') ? undefined : baseOf(stem).replace(lastSuffix, ''),
    ];
    const hasMain = mains.some(
      (main) => main !== undefined && main !== baseOf(stem) && byStem.has(folderOf(stem) + main),
    );
    if (inFolders.has(file) || pngMasks.has(file) || hasMain) return 'masks and the like';
    if (!isUsual(file) && byStem.get(stem)!.some(isUsual)) return 'there as PNG or JPEG too';
    return copies.has(file) ? 'copies in another folder' : undefined;
  };
  const found = grouped(files, reasonOf);
  return new Map(
    [...found].filter((entry): entry is [string, ListedFile[]] => entry[0] !== undefined),
  );
}

const isUsual = ({ name }: ListedFile): boolean => /\.(png|jpe?g)$/i.test(name);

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
  const byFolder = grouped(files, ({ name }) => name.split('/').slice(0, -1).find((folder) => companionFolder.test(folder))); // prettier-ignore
  const keyOf = ({ name }: ListedFile): string => withoutEnding(baseOf(name));
  const others = byFolder.get(undefined) ?? [];
  byFolder.delete(undefined);
  if (byFolder.size === 0) return new Set();
  const inMain = others.filter(({ name }) => mainFolder.test(folderOf(name)));
  const folderCount = (some: readonly ListedFile[]): number =>
    new Set(some.map(({ name }) => folderOf(name))).size;
  const [allKeys, mainKeys, otherFolders] = [
    new Set(others.map(keyOf)),
    new Set(inMain.map(keyOf)),
    folderCount(others),
  ];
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
  const sizes = new Map(files.map(({ name, size }) => [name, size]));
  const copies = new Set<ListedFile>();
  for (const depth of [0, 1, 2]) {
    const deeper = files.filter(({ name }) => name.split('/').length > depth + 1);
    for (const [folder, own] of grouped(deeper, ({ name }) =>
      name.split('/', depth + 1).join('/'),
    )) {
      const isCopy = ({ name, size }: ListedFile): boolean =>
        sizes.get(folderOf(folder) + name.slice(folder.length + 1)) === size;
      if (own.length > 1 && own.every(isCopy)) for (const file of own) copies.add(file);
    }
  }
  return copies;
}
