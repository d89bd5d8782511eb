/** Finds the files that a spec names below `--data`, with their labels and captions. */
import { extname, join } from 'node:path';
import type { DataRequest } from '../common/data-request.ts';
import { filesOf, listedFile } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import type { Decision } from '../common/understanding.ts';
import { readsCaptions } from '../images/caption-field.ts';
import { type ImageSets, selectImages } from '../images/image-dataset.ts';
import { describeLayout, usedAnnotations } from '../layouts/describe-layout.ts';
import { readLayout } from '../layouts/layout.ts';
import type { SampleSet, SampleSets } from '../layouts/sample-set.ts';
import { describeFiles } from './describe-files.ts';
import { findPairs, type FoundPairs } from './find-pairs.ts';
import { findBeside, findNamed, type FoundSplits } from './find-splits.ts';
import { isPlainFile, surveyBySpec } from './list-data.ts';
import type { DatasetSpec, ListedSplit, SampleFiles } from './spec.ts';

/** The splits of data with a file for each sample. */
export interface FoundSamples extends SampleSets {
  readonly kind: 'samples';
  readonly decisions: readonly Decision[];
}

export type Found = FoundSplits | FoundPairs | FoundSamples | (FoundSamples & ImageSets);

/** The place of a data set, and what its reader needs to know of the run. */
export type DataUse = Pick<DataRequest, 'path' | 'split' | 'recipe' | 'tokenizer' | 'packing'>;

/** A spec with the files that it names. Plain JSON, so that a thread opens it without searching. */
export interface DataPlan extends DataUse {
  readonly spec: DatasetSpec;
  readonly found: Found;
}

/**
 * Undefined if the path does not hold the files of the training split under their names. Throws
 * `data-invalid` or `disk`.
 */
export async function findFiles(
  { files, holdOut }: Pick<DatasetSpec, 'files' | 'holdOut'>,
  use: DataUse,
  listings: Listings,
): Promise<Found | undefined> {
  const { path } = use;
  if (path === undefined) return files.kind === 'mnist' ? bundledMnist : undefined;
  switch (files.kind) {
    case 'mnist':
      return undefined;
    case 'file':
      return (await isPlainFile(path, false)) && extname(path).toLowerCase() === files.ending
        ? findBeside(files.format, path, listings)
        : undefined;
    case 'splits':
      return findNamed(files, path, listings);
    case 'samples':
      return findSamples(files, path, holdOut, readsCaptions(use), listings);
    case 'pairs':
      return findPairs(files, path, holdOut, listings);
    case 'listed':
      return findListed(files.train, files.test, path);
  }
}

const mnistSplit = { format: 'idx', paths: [], isOfSplit: false } as const;
const bundledMnist: FoundSplits = {
  kind: 'splits',
  train: mnistSplit,
  test: mnistSplit,
  notes: [],
  decisions: [],
};

async function findSamples(
  files: SampleFiles,
  path: string,
  holdOut: number | undefined,
  hasCaptions: boolean,
  listings: Listings,
): Promise<FoundSamples | undefined> {
  const { candidates, layout: spec } = files;
  const survey = await surveyBySpec(path, files, listings);
  return listings.once(['samples', path, files, holdOut, hasCaptions], () => {
    const layout = readLayout(survey, spec, holdOut);
    const { train, test } = layout;
    if (train.read.length === 0) return undefined;
    const annotations = usedAnnotations(survey.all, spec, layout).flatMap((each) => each.files);
    const read = filesOf([...train.read, ...(test?.read ?? []), ...annotations]);
    const decisions = [
      describeFiles(survey.list.files, read, survey, candidates.format === 'media'),
      ...describeLayout(survey, spec, layout, hasCaptions && candidates.format === 'images'),
    ];
    return { kind: 'samples', train: train.set, test: test?.set, decisions };
  });
}

function findListed(train: ListedSplit, test: ListedSplit | undefined, path: string): FoundSamples {
  const setOf = ({ folder, names, labels, captions }: ListedSplit): SampleSet => {
    const directory = folder === '' ? path : join(path, folder);
    return {
      directory,
      prefix: '',
      files: names.map((name) => listedFile(name, join(directory, name))),
      labels: labels && { ...labels, areFolders: true },
      captions: captions?.map((text) => [text]),
      notes: [],
    };
  };
  return { kind: 'samples', train: setOf(train), test: test && setOf(test), decisions: [] };
}

/** Completes a plan from a spec and its files. Throws `data-invalid` for damaged images. */
export function planOf(
  spec: DatasetSpec,
  found: Found,
  use: DataUse,
  listings: Listings,
): DataPlan {
  const { reader } = spec;
  if (reader.kind !== 'images' || found.kind !== 'samples') return { ...use, spec, found };
  return { ...use, spec, found: { ...found, ...selectImages(reader, found, listings) } };
}
