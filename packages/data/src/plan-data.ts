/**
 * Where a spec comes from: a new run infers it, a stored run has it, and one whose reading is not the
 * newest infers it again. This is the only place that chooses among the three.
 */
import type { Dataset } from './common/dataset.ts';
import type { DataRequest } from './common/data-request.ts';
import { createListings, type Listings } from './common/listings.ts';
import { withScoredSamples } from './common/scored-samples.ts';
import { findFiles, planOf } from './loading/find-files.ts';
import type { DataPlan } from './loading/found.ts';
import { inferAgain } from './loading/infer-again.ts';
import {
  findGuessed,
  inferFilesAt,
  inferReader,
  inferSpec,
  withTestFiles,
} from './loading/infer-spec.ts';
import { openDataset } from './loading/open-dataset.ts';
import { readerKindOf, readers } from './loading/readers.ts';
import type { DatasetSpec } from './loading/spec.ts';
import type { StoredData } from './loading/stored-data.ts';
import { encodingsOfRun } from './loading/infer-stored-encodings.ts';
import { withEncodings } from './loading/spec-encodings.ts';
import { encodedAs } from './specs/rows.ts';
import type { OpenOptions } from './text/token-file.ts';

export interface PlanRequest extends DataRequest {
  /** What a run that has begun has stored about its data. */
  readonly stored?: StoredData | undefined;
  /** For an evaluation: the samples of the split that `loadDataset` opens, in their order. */
  readonly scoredIds?: Uint32Array | undefined;
}

/**
 * Gets the spec of a data set, and finds its files. A request that is a plan already is returned.
 * Throws `data-invalid` if the training split cannot be read, `config-invalid` or `disk`.
 */
export async function planData(
  { stored, ...asked }: PlanRequest | (DataPlan & PlanRequest),
  listings: Listings = createListings(),
): Promise<DataRequest & DataPlan> {
  if ('found' in asked) return asked;
  const encodings = stored && (await encodingsOfRun(stored, asked, listings));
  const request = { ...asked, ...encodedAs(encodings?.train) };
  const read = await (stored === undefined
    ? inferSpec(request, listings)
    : specOfRun(stored, request, listings));
  const spec = stored?.lacksEncoding ? withEncodings(read, encodings!) : read;
  const found = await findFiles(spec, request, listings);
  const plan =
    found === undefined
      ? await relocate(spec, request, listings)
      : planOf(spec, found, request, listings);
  const advised = stored === undefined ? await withSuggestions(plan) : plan;
  const ofTest = encodings === undefined ? request : { ...request, encoding: encodings.test };
  return { ...request, ...(await withTestFiles(advised, ofTest, stored === undefined)) };
}

async function specOfRun(
  stored: StoredData,
  request: DataRequest,
  listings: Listings,
): Promise<DatasetSpec> {
  const { spec } = stored;
  if (spec === undefined || stored.earlier !== undefined)
    return inferAgain(stored, request, listings);
  if (spec.files.kind !== 'samples' || request.path === undefined) return spec;
  const { withReplacedAnnotations } = await import('./loading/infer-survey.ts');
  return { ...spec, files: await withReplacedAnnotations(spec.files, request.path, listings) };
}

/** Tells a new run of images that another recipe would read them as pairs. */
async function withSuggestions(plan: DataPlan): Promise<DataPlan> {
  const { found } = plan;
  if (!('trainingHeaders' in found)) return plan;
  const { suggestPairRecipes } = await import('./pairs/infer-pairs.ts');
  const decisions = [...found.decisions, ...suggestPairRecipes(found)];
  return { ...plan, found: { ...found, decisions } };
}

/**
 * Searches for data whose files have other names than in its spec, such as an archive that has been
 * unpacked since. Only its SHA-256 tells whether it is the same data.
 */
async function relocate(
  spec: DatasetSpec,
  original: DataRequest,
  listings: Listings,
): Promise<DataPlan> {
  listings.logLine?.(
    `The files in ${original.path} do not have the names that the run stored, so Lockstep searches for the data again.`,
  );
  const { fields, holdOut, groupBy, isPrivate } = spec;
  const request = { ...original, fields, holdOut, groupBy, isPrivate };
  const guessed = await inferFilesAt(request, listings);
  const found = await findGuessed(guessed, request, listings);
  const reader =
    readers[readerKindOf(guessed.files, request)] === readers[spec.reader.kind]
      ? spec.reader
      : await inferReader(guessed, found, request, listings);
  return planOf({ ...spec, files: guessed.files, reader }, found, original, listings);
}

/** Plans a data set, and opens the request's split. */
export async function loadDataset(
  { scoredIds, ...request }: PlanRequest,
  opening: OpenOptions = {},
): Promise<Dataset> {
  const plan = await planData(request, createListings(opening.logLine));
  const dataset = await openDataset(plan, opening);
  return scoredIds === undefined ? dataset : withScoredSamples(dataset, scoredIds);
}
