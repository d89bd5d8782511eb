/** Two images in each sample. No other kind has such files, so this reader also finds them. */
import { distinguished } from '../common/dataset.ts';
import { isAnyImage } from '../common/file-kinds.ts';
import { baseOf, bytesOf, checkReadable } from '../common/file-list.ts';
import { turnedPngs } from '../images/images.ts';
import { type FoundPairs, refuseTestSplit } from '../loading/found.ts';
import { inferSelection } from '../loading/infer-files.ts';
import { isArrays } from '../loading/infer-format.ts';
import type { Search } from '../loading/infer-search.ts';
import { listData } from '../loading/list-data.ts';
import type { GuessedFiles, Reader } from '../loading/reader.ts';
import type { PairFiles } from '../loading/spec.ts';
import type { PairsSpec } from '../specs/pairs.ts';
import { describePairs } from './describe-pairs.ts';
import { findPairs } from './find-pairs.ts';
import { inferPairLayout, inferPairs } from './infer-pairs.ts';
import { openPairs } from './pair-dataset.ts';

export interface PairReader extends Reader<PairsSpec, FoundPairs> {
  readonly inferFiles: typeof inferPairFiles;
  readonly findFiles: typeof findPairs;
}

export const pairReader: PairReader = {
  inferFiles: inferPairFiles,
  findFiles: findPairs,
  infer: async (found, request, listings, { files }) =>
    inferPairs(found, (files as PairFiles).layout, request, listings),
  async open(spec, plan) {
    const { found, split, path } = plan;
    const { layout, selection } = plan.spec.files as PairFiles;
    const dataset = await openPairs(spec, {
      path: path!,
      set: found[split] ?? refuseTestSplit(plan),
      sides: layout.sides,
      formats: found.formats,
      excluded: selection.exclude,
      filePixels: found.filePixels[split],
    });
    const decisions = describePairs(found, layout, spec);
    const upright = found.hasTurnedPng ? distinguished(dataset, turnedPngs) : dataset;
    return { ...upright, decisions, hasTestSplit: found.test?.isPaired === true };
  },
};

/** Undefined if there are no images, or arrays, which have a field for each image of a sample. */
async function inferPairFiles(search: Search): Promise<GuessedFiles | undefined> {
  const { path, listings } = search;
  const selection = await inferSelection({ ...search, wanted: 'pictures' });
  const list = await listData(path, selection, listings);
  const images = list.files.filter(({ name }) => isAnyImage(name));
  const arrays = list.files.filter(({ name }) => isArrays(baseOf(name)));
  if (bytesOf(images) <= bytesOf(arrays)) return undefined;
  checkReadable(list);
  const layout = await inferPairLayout(list, images, search, listings);
  return { files: { kind: 'pairs', selection, layout } };
}
