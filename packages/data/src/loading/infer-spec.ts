/**
 * Infers the spec of a data set from its files, the flags and the recipe's needs. Every guess is
 * reached from here.
 */
import { EncodingError } from '@lockstep/shared';
import { findPairRequest } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import { asRefusal, refuseData } from '../common/refuse-data.ts';
import { findFiles } from './find-files.ts';
import type { DataPlan, Found } from './found.ts';
import { withArrayImages } from './infer-array-images.ts';
import { searchFor } from './infer-search.ts';
import type { GuessedFiles, InferenceRequest } from './reader.ts';
import { loadReader, readerKindOf, readers } from './readers.ts';
import type { DatasetSpec, ReaderSpec } from './spec.ts';

/** Throws `data-invalid` if the training split cannot be read, or `disk`. */
export async function inferSpec(
  request: InferenceRequest,
  listings: Listings,
): Promise<DatasetSpec> {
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

export async function inferFilesAt(
  request: DataRequest,
  listings: Listings,
): Promise<GuessedFiles> {
  if (request.path === undefined) return { files: { kind: 'mnist' } };
  const search = searchFor(request, request.path, listings);
  const pairs =
    findPairRequest(search) && (await (await readers['image-pairs']()).inferFiles(search));
  return pairs ?? (await import('./infer-files.ts')).inferFiles(search);
}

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
function specOfFlags(request: DataRequest): Omit<DatasetSpec, 'files' | 'reader'> {
  const { fields, holdOut, groupBy, classOrder, isPrivate = false } = request;
  return { fields, holdOut, groupBy, classOrder, isPrivate };
}

export async function inferReader(
  guessed: GuessedFiles,
  found: Found,
  request: InferenceRequest,
  listings: Listings,
): Promise<ReaderSpec> {
  const reader = await loadReader(readerKindOf(guessed.files, request));
  return reader.infer(found, request, listings, guessed);
}

/**
 * Adds to a plan how the test split's own tables are read. If they cannot be read, the plan has a
 * refusal in their place, since training does not need them. A missing `--encoding` is refused at
 * once, while the user can still add it.
 */
export async function withTestFiles(
  plan: DataPlan,
  request: Pick<DataRequest, 'table' | 'encoding'>,
  canNameEncoding = true,
): Promise<DataPlan> {
  const { spec, found } = plan;
  if (found.kind !== 'splits' || 'refusal' in found.test || spec.holdOut !== undefined) return plan;
  try {
    const reader = await loadReader(spec.reader.kind);
    const withTest = await reader.withTestSplit?.(spec.reader, plan, request);
    return { ...plan, spec: { ...spec, reader: withTest ?? spec.reader } };
  } catch (error) {
    if (canNameEncoding && error instanceof EncodingError) throw error;
    return { ...plan, found: { ...found, test: { refusal: asRefusal(error).message } } };
  }
}
