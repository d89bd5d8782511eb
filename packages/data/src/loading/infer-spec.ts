/**
 * Infers the spec of a data set from its files, the flags and the recipe's needs. Every guess is
 * reached from here.
 */
import { dirname, join } from 'node:path';
import { inferArrays } from '../arrays/infer-arrays.ts';
import { inferChats } from '../chats/infer-chats.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import { refuseData } from '../common/refuse-data.ts';
import { inferImages } from '../images/infer-images.ts';
import { inferMedia } from '../media/infer-media.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import { inferPairs } from '../pairs/infer-pairs.ts';
import { inferTable } from '../tables/infer-table.ts';
import { inferText } from '../text/infer-text.ts';
import { findFiles, type Found } from './find-files.ts';
import { type FoundSplits, textsOfSplit } from './find-splits.ts';
import { withArrayImages } from './infer-array-images.ts';
import { inferFiles } from './infer-files.ts';
import { isPacked, searchFor } from './infer-search.ts';
import type { GuessedFiles } from './infer-splits.ts';
import type { DatasetSpec, FilesSpec, PairFiles, ReaderSpec } from './spec.ts';

/** Throws `data-invalid` if the training split cannot be read, or `disk`. */
export async function inferSpec(request: DataRequest, listings: Listings): Promise<DatasetSpec> {
  const guessed = await inferFilesAt(request, listings);
  const found = await findGuessed(guessed, request, listings);
  const reader = await inferReader(guessed, found, request, listings);
  const asStored = { files: guessed.files, reader, ...specOfFlags(request) };
  const spec = await withArrayImages(asStored, found, request, listings);
  if (found.kind !== 'splits' || request.path === undefined) return spec;
  if (spec.labels === undefined && request.labels !== undefined)
    refuseData(
      `--labels applies only to data with a file for each sample, or to image arrays if the recipe takes its classes from the data and there is no --epsilon. Drop --labels, and use --fields label=NAME to name the labels in ${request.path}.`,
    );
  return spec;
}

export const inferFilesAt = async (
  request: DataRequest,
  listings: Listings,
): Promise<GuessedFiles> =>
  request.path === undefined
    ? { files: { kind: 'mnist' } }
    : inferFiles(searchFor(request, request.path, listings));

/** Finds files that have just been guessed. Throws `data-invalid` if they give no sample. */
export async function findGuessed(
  { files }: GuessedFiles,
  request: DataRequest,
  listings: Listings,
): Promise<Found> {
  return (
    (await findFiles({ files, holdOut: request.holdOut }, request, listings)) ??
    refuseData(`${request.path} has no samples to train on. Check --data and --splits.`)
  );
}

/** The fields of a spec that flags give. */
export function specOfFlags(request: DataRequest): Omit<DatasetSpec, 'files' | 'reader'> {
  const { fields, holdOut, groupBy, classOrder, isPrivate = false } = request;
  return { fields, holdOut, groupBy, classOrder, isPrivate, isIndependent: isPrivate };
}

/** The reader that some files need. */
export function readerKindOf(files: FilesSpec, request: DataRequest): ReaderSpec['kind'] {
  if (files.kind === 'mnist') return 'arrays';
  if (files.kind === 'listed') return 'images';
  if (files.kind === 'pairs') return 'image-pairs';
  if (files.kind === 'samples') return files.candidates.format;
  const { format } = files.kind === 'file' ? files : files.train;
  if (format === 'text') return isPacked(request) ? 'chats' : 'text';
  return format === 'table' ? 'table' : 'arrays';
}

export async function inferReader(
  { files, testsBeside }: GuessedFiles,
  found: Found,
  request: DataRequest,
  listings: Listings,
): Promise<ReaderSpec> {
  const kind = readerKindOf(files, request);
  if (found.kind === 'pairs')
    return inferPairs(found, (files as PairFiles).layout, request, listings);
  if (found.kind === 'samples') {
    if (files.kind === 'samples' && files.candidates.format === 'media')
      return inferMedia(mediumNamed(files.candidates.medium), found, request, listings);
    return kind === 'images' ? inferImages(found, request, listings) : { kind: 'sample-arrays' };
  }
  if (kind === 'table')
    return inferTable(
      await tableFilesOf(found, testsBeside, listings),
      searchFor(request, request.path!, listings),
    );
  if (kind === 'chats') return inferChats(textsOfSplit(found, 'train'), request, listings.logLine);
  if (kind !== 'text') return inferArrays(found.train.paths);
  if (request.isPrivate === true)
    refuseData(
      `--epsilon protects single samples, but the samples of ${request.path} are windows of one text, so a sentence is in many samples. Fine-tune on chats instead.`,
    );
  return inferText(textsOfSplit(found, 'train'), request);
}

/** The tables from which a target is guessed. A contest has an example of answers beside its test split. */
export async function tableFilesOf(
  found: FoundSplits,
  test: readonly string[] = [],
  listings: Listings,
) {
  const folder = test[0] === undefined ? undefined : await listings.folder(dirname(test[0]));
  const example = folder?.files.find((name) => /submission.*\.csv$/i.test(name));
  return { train: found.train.paths, test, exampleAnswers: example && join(folder!.path, example) };
}
