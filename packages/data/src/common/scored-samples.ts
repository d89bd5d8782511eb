/** Decides which samples of a split an evaluation scores, and in which order. */
import { createHash } from 'node:crypto';
import { type DataInput, permutation, sha256, streams } from '@lockstep/shared';
import { cachedIds } from './cache.ts';
import { readWhole } from './data-file.ts';
import { type Dataset, idsInPortions } from './dataset.ts';
import type { ListedFile } from './file-list.ts';
import { numbersIn } from './reading.ts';
import { createSampleReader, fieldOf } from './samples.ts';
import { selectSamples } from './selection.ts';

export interface Scoring {
  /** Of more samples, a random part is scored, which is always the same. */
  readonly mostSamples?: number | undefined;
  readonly leftOut?: ReadonlySet<number> | undefined;
}

export interface ScoredSamples {
  readonly ids: Uint32Array;
  /** So many come first. The others have a class that the model lacks. */
  readonly knownCount: number;
}

/** `inputs`: those that the evaluation reads. */
export function chooseScoredSamples(
  dataset: Dataset,
  inputs: readonly DataInput[],
  { mostSamples = Infinity, leftOut }: Scoring = {},
): ScoredSamples {
  // Files are often sorted, as by class, so the first ones would be no fair part.
  const isPart = dataset.count > mostSamples;
  const [order = new Uint32Array()] = isPart
    ? [permutation(0, streams.permutation, 0, dataset.count)]
    : idsInPortions(dataset.count, dataset.count);
  const kept = leftOut === undefined ? order : order.filter((id) => !leftOut.has(id));
  const ids = isPart ? kept.slice(0, mostSamples).toSorted() : kept;
  const isUnknown = new Uint8Array(ids.length);
  const marked = withUnknownClasses(dataset);
  for (const input of inputs) {
    const classes = 'range' in input.spec ? undefined : input.spec.classes;
    const { hasUnknownClasses, isTarget } = fieldOf(input, marked) ?? {};
    if (classes === undefined || input.rowBytes !== 4 || !(hasUnknownClasses ?? isTarget)) continue;
    const bytes = createSampleReader([input], dataset).read([ids], new Uint8Array(4 * ids.length));
    numbersIn(input.dtype, bytes).forEach((label, at) => {
      if (label < 0 || label >= classes) isUnknown[at] = 1;
    });
  }
  if (!isUnknown.includes(1)) return { ids, knownCount: ids.length };
  const [known, unknown] = [0, 1].map((wanted) => ids.filter((_, at) => isUnknown[at] === wanted));
  const ordered = new Uint32Array(ids.length);
  ordered.set(known!);
  ordered.set(unknown!, known!.length);
  return { ids: ordered, knownCount: known!.length };
}

/** Returns the data set of the samples that `chooseScoredSamples` has chosen. */
export const withScoredSamples = (dataset: Dataset, ids: Uint32Array): Dataset =>
  selectSamples(withUnknownClasses(dataset), ids);

/** Classes that are numbered as the run has them may include others. A table's missing cells are none. */
function withUnknownClasses(dataset: Dataset): Dataset {
  if (dataset.classOrder === undefined) return dataset;
  const fields = dataset.fields.map((field) =>
    field.names === undefined || field.missing !== undefined
      ? field
      : { ...field, hasUnknownClasses: true as const },
  );
  return { ...dataset, fields };
}

type Files = Pick<Dataset, 'count' | 'fileOf'>;

/** So many files are read in less time than is worth an entry in the cache. */
const mostUncachedFiles = 100;

/** Finds the samples of `scored` whose file has the bytes of one of `learned`. Throws `data-invalid`. */
export function findCopies(scored: Files, learned: Files): Set<number> {
  const [files, learnedFiles] = [scored, learned].map(({ count, fileOf }) =>
    fileOf === undefined ? [] : Array.from({ length: count }, (_, id) => fileOf(id)),
  ) as [ListedFile[], ListedFile[]];
  // Only files of equal size are read.
  const sizesOf = (list: readonly ListedFile[]): Set<number> =>
    new Set(list.map(({ size }) => size));
  const [sizes, learnedSizes] = [sizesOf(files), sizesOf(learnedFiles)];
  const hashOf = ({ path }: ListedFile): string => sha256(readWhole(path));
  const candidates = learnedFiles.filter(({ size }) => sizes.has(size));
  function compare(): number[] {
    const hashes = new Set(candidates.map(hashOf));
    const isCopy = (file: ListedFile): boolean =>
      learnedSizes.has(file.size) && hashes.has(hashOf(file));
    return [...files.keys()].filter((id) => isCopy(files[id]!));
  }
  if (candidates.length <= mostUncachedFiles) return new Set(compare());
  // Among many files most sizes are equal, and every start of a run would read all its data.
  const key = createHash('sha256').update(`copies among ${files.length}\n`);
  for (const { path, stamp } of [...files, ...candidates]) key.update(`${path} ${stamp}\n`);
  return new Set(cachedIds(key.digest('hex'), compare));
}
