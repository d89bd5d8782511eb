/** Finds the files of a spec with two images in each sample. */
import { isAnyImage } from '../common/file-kinds.ts';
import type { Listings } from '../common/listings.ts';
import { checkStillUsable, describeUnusable, namesOfUnusable } from '../common/unusable-files.ts';
import { readHeaders } from '../images/headers.ts';
import { isTurnedPng } from '../images/images.ts';
import type { Both, PairSet } from '../layouts/pair-set.ts';
import { describeFiles } from '../loading/describe-files.ts';
import type { FoundPairs } from '../loading/found.ts';
import { listData } from '../loading/list-data.ts';
import type { PairFiles } from '../loading/spec.ts';
import { isFilled, mapBoth, matchPairs } from './match-pairs.ts';
import { splitImages } from './split-pairs.ts';

/** Undefined if a side has no training image. Throws `data-invalid` for newly damaged images. */
export async function findPairs(
  { selection, layout }: PairFiles,
  path: string,
  holdOut: number | undefined,
  listings: Listings,
): Promise<FoundPairs | undefined> {
  const list = await listData(path, selection, listings);
  const all = list.files;
  const leftOut = namesOfUnusable(layout.unusable);
  const images = all.filter(({ name }) => isAnyImage(name) && !leftOut.has(name));
  const { train, test } = matchPairs(await splitImages(list, images, layout), layout, holdOut);
  if (!isFilled(train)) return undefined;
  const files = [...new Set([...train.files, ...(test?.files ?? [])].flat())];
  const problems = new Map<string, string>();
  const headers = readHeaders({ files }, problems, listings);
  checkStillUsable(problems, { files, prefix: '' }, layout.unusable, 'image');
  const areas = new Map(headers.map((each) => [each.path, each.width * each.height]));
  const pixelsOf = (set: PairSet | undefined): Both<number> =>
    mapBoth(set?.files ?? [[], []], (own) =>
      [...new Set(own)].reduce((sum, file) => sum + (areas.get(file.path) ?? 0), 0),
    );
  return {
    kind: 'pairs',
    train,
    test,
    filePixels: { train: pixelsOf(train), test: pixelsOf(test) },
    formats: [...new Set(headers.map(({ format }) => format.ending))],
    hasTurnedPng: headers.some(isTurnedPng),
    decisions: [describeFiles(all, files), ...describeUnusable(layout.unusable, 'image')],
  };
}
