/** The files that a spec names, once they are found, and the plan that holds both. */
import type { Split } from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import type { ImageSets } from '../images/image-dataset.ts';
import type { Both, PairSets } from '../layouts/pair-set.ts';
import type { SampleSets } from '../layouts/sample-set.ts';
import type { TextFiles } from '../specs/text.ts';
import type { DatasetSpec, NamedSplit } from './spec.ts';

/** A split of a spec, with paths in place of its names. Plain JSON. */
export interface SplitFiles extends Omit<NamedSplit, 'names'> {
  readonly paths: readonly string[];
}

export interface FoundSplits {
  readonly kind: 'splits';
  readonly train: SplitFiles;
  /** `refusal`: why there is no test split. That matters only to whoever opens it. */
  readonly test: SplitFiles | { readonly refusal: string };
  /** Whether `test` replaces the run's test split, even one that lies in the files of `train`. */
  readonly replacesTest?: boolean;
  /** Sentences for the log on the splits of texts. */
  readonly notes: readonly string[];
  readonly decisions: readonly Decision[];
}

/** The splits of data with a file for each sample. */
export interface FoundSamples extends SampleSets {
  readonly kind: 'samples';
  readonly decisions: readonly Decision[];
}

export interface FoundPairs extends PairSets {
  readonly kind: 'pairs';
  /** The usual endings of the formats that occur. */
  readonly formats: readonly string[];
  readonly hasTurnedPng: boolean;
  /** The pixels of all files of each split and side. */
  readonly filePixels: Readonly<Record<keyof PairSets, Both<number>>>;
  readonly decisions: readonly Decision[];
}

/** The files that readers take. */
export type Found = FoundSplits | FoundPairs | FoundSamples | (FoundSamples & ImageSets);

/** The place of a data set, and what its reader needs to know of the run. */
export type DataUse = Pick<
  DataRequest,
  'path' | 'split' | 'readsValidation' | 'recipe' | 'tokenizer' | 'packing'
>;

/** A spec with the files that it names. Plain JSON, so that a thread opens it without searching. */
export interface DataPlan<Files extends Found = Found> extends DataUse {
  readonly spec: DatasetSpec;
  readonly found: Files;
}

/** Throws `data-invalid` if there is no such split. */
export function filesOfSplit(found: FoundSplits, split: Split): SplitFiles {
  const files = found[split];
  return 'refusal' in files ? refuseData(files.refusal) : files;
}

/** The files of the training split. None for pairs of images. */
export function trainingPathsOf({ found }: DataPlan): readonly string[] {
  if (found.kind === 'splits') return found.train.paths;
  return found.kind === 'samples' ? found.train.files.map(({ path }) => path) : [];
}

/** The files that hold the test split, and no training samples. None for pairs of images. */
export function testPathsOf({ found }: DataPlan): readonly string[] {
  if (found.kind !== 'splits')
    return found.kind === 'samples' ? (found.test?.files.map(({ path }) => path) ?? []) : [];
  const training = new Set(found.train.paths);
  return 'refusal' in found.test ? [] : found.test.paths.filter((path) => !training.has(path));
}

/** A split of texts, as their readers take it. */
export function textsOfSplit(found: FoundSplits, split: Split): TextFiles {
  const { paths, location, isOfSplit } = filesOfSplit(found, split);
  const texts = paths.length === 1 ? 'the text' : `${paths.length} texts`;
  const source = location === undefined ? `the text ${paths[0]}` : `${texts} in ${location}`;
  return { source, paths, isOfSplit, notes: found.notes };
}

/** The split whose files are read: with `--hold-out`, both are parts of the training split. */
export const splitOnDisk = ({ spec, split }: DataPlan): Split =>
  spec.holdOut === undefined ? split : 'train';

/** Throws `data-invalid` for data with a file for each sample that has no test split. */
export function refuseTestSplit({ path }: DataPlan): never {
  refuseData(
    `${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or name one with --splits test=FOLDER.`,
  );
}

/** Throws `data-invalid` for the files of a test split that the data's reader cannot read. */
export function refuseOtherFormat({ train }: FoundSplits, { paths }: SplitFiles): never {
  refuseData(
    `${paths[0]} has a different format from the training split, ${train.paths[0]}. Save both in one format.`,
  );
}
