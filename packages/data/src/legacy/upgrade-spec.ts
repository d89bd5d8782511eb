/**
 * Makes the spec of a run that 0.9.0 or an earlier release began. These stored some of their
 * decisions, or none, so the rest is inferred by the rules of their time.
 */
import { classOrderTopic } from '../common/class-order.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import { unusableSchema } from '../common/unusable-files.ts';
import { sizeGiven } from '../images/image-size.ts';
import { type Found, textsOfSplit } from '../loading/found.ts';
import { searchFor } from '../loading/infer-search.ts';
import { findGuessed, specOfFlags } from '../loading/infer-spec.ts';
import type { GuessedFiles } from '../loading/reader.ts';
import { readerKindOf } from '../loading/readers.ts';
import { type DatasetSpec, datasetSpecSchema, type ReaderSpec } from '../loading/spec.ts';
import { inferFormat } from '../media/infer-media.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import type { ArraysSpec } from '../specs/arrays.ts';
import { tableFilesOf } from '../tables/reader.ts';
import { type FormerRun, keeps, storedValue } from './former-rules.ts';
import { wasIndependent } from './stored-data.ts';
import { upgradeTable } from './tables.ts';
import { upgradeChats, upgradeText } from './texts.ts';
import { upgradeFiles } from './upgrade-files.ts';

/** Throws `data-invalid`, `config-invalid` or `disk`. */
export async function upgradeSpec(
  run: FormerRun,
  request: DataRequest,
  listings: Listings,
): Promise<DatasetSpec> {
  const guessed = await upgradeFiles(run, request, listings);
  const found = await findGuessed(guessed, request, listings);
  return {
    files: guessed.files,
    reader: await upgradeReader(run, guessed, found, request, listings),
    ...specOfFlags(request),
    classOrder: storedValue(run, classOrderTopic, datasetSpecSchema.shape.classOrder),
    isIndependent: wasIndependent(run),
  };
}

async function upgradeReader(
  run: FormerRun,
  { files, testsBeside }: GuessedFiles,
  found: Found,
  request: DataRequest,
  listings: Listings,
): Promise<ReaderSpec> {
  const kind = readerKindOf(files, request);
  if (found.kind === 'splits') {
    if (kind === 'text') return upgradeText(run, textsOfSplit(found, 'train'), request);
    if (kind === 'chats')
      return upgradeChats(run, textsOfSplit(found, 'train'), request, listings.logLine);
    if (kind !== 'table') return upgradeArrays(run);
    const tables = await tableFilesOf(found, testsBeside, listings);
    return upgradeTable(run, tables, searchFor(request, request.path!, listings));
  }
  if (found.kind === 'pairs') throw new Error('No former release has read pairs of images');
  const unusable = storedValue(run, 'unusable', unusableSchema) ?? {};
  if (files.kind === 'samples' && files.candidates.format === 'media') {
    const format = await inferFormat(mediumNamed(files.candidates.medium), found.train, request);
    return {
      kind: 'media',
      ...format,
      holdsOutAcrossClasses: !keeps(run, 'splitsGroups'),
      unusable,
    };
  }
  if (kind !== 'images') return { kind: 'sample-arrays' };
  const size = sizeGiven(request.pictureSize, request.recipe);
  return { kind, size, adjustsPixels: !keeps(run, 'readsPixelsAsStored'), unusable };
}

const upgradeArrays = (run: FormerRun): ArraysSpec => ({
  kind: 'arrays',
  isTransposed: run.decisions.some(({ topic }) => topic === 'orientation'),
  findsSplitsInNames: !keeps(run, 'knowsOnlyTrainAndTest'),
  readsTrueAsWhite: !keeps(run, 'readsTrueAsOne'),
});
