/**
 * The encodings in which a stored run reads its own tables and texts.
 *
 * A run's spec names them, unless the run `lacksEncoding`: it began when Lockstep guessed the encoding
 * of a file that is not UTF-8, and stored none. Today such a file is refused, and the `EncodingError`
 * suggests an encoding by the same guess, such as Windows-1252 for `caf\xe9`. So this module reads the
 * file as UTF-8, and takes the encoding from the refusal: the guess is written only once. If it is ever
 * changed, the runs in test/fixtures/stored-runs/windows-1252 must keep theirs.
 */
import { EncodingError } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { isParquet, isWorkbook } from '../common/file-kinds.ts';
import type { Listings } from '../common/listings.ts';
import { asRefusal } from '../common/refuse-data.ts';
import { checkText } from '../common/text-reader.ts';
import { loadCsv } from '../rows/csv-table.ts';
import type { ArraysSpec } from '../specs/arrays.ts';
import { openArrays } from './array-formats.ts';
import { findFiles } from './find-files.ts';
import type { SplitFiles } from './found.ts';
import { findGuessed, inferFilesAt } from './infer-spec.ts';
import { encodingOf, type Encodings } from './spec-encodings.ts';
import type { StoredData } from './stored-data.ts';

/** Those of a run's spec, or else of its options. Throws `data-invalid` or `disk`. */
export async function encodingsOfRun(
  { spec, lacksEncoding }: StoredData,
  request: DataRequest,
  listings: Listings,
): Promise<Encodings> {
  if (!lacksEncoding) {
    const encoding = (spec && encodingOf(spec)) ?? request.encoding;
    // A run that did not store its encodings at first may have two.
    const test = spec?.reader.kind === 'table' ? spec.reader.test : undefined;
    return { train: encoding, test: test === undefined ? encoding : test.encoding };
  }
  const found =
    (spec && (await findFiles(spec, request, listings))) ??
    (await findGuessed(await inferFilesAt(request, listings), request, listings));
  if (found.kind !== 'splits') return { train: undefined, test: undefined };
  if (spec?.reader.kind === 'arrays') {
    const encoding = await unstoredEncodingOfArrays(spec.reader, found.train);
    return { train: encoding, test: encoding };
  }
  return {
    train: await unstoredEncodingOf(found.train),
    test: 'refusal' in found.test ? undefined : await unstoredEncodingOf(found.test),
  };
}

/** A run that `lacksEncoding` has read byte strings that are not UTF-8 as Latin-1. */
async function unstoredEncodingOfArrays(
  spec: ArraysSpec,
  files: SplitFiles,
): Promise<string | undefined> {
  if (files.format === 'table' || files.format === 'text') return undefined;
  const dataset = await openArrays(spec, files.format, files, 'train');
  const refusals = await Promise.all(
    (dataset.stringArrays ?? []).map(async ({ read }) => read()).map((all) => all.catch(asRefusal)),
  ).finally(() => dataset.close());
  return refusals.some((each) => each instanceof EncodingError) ? 'latin-1' : undefined;
}

/**
 * A run that `lacksEncoding` has read a file that is not UTF-8 in the encoding that its refusal now
 * advises. The SHA-256 of its data shows whether the file is still the same.
 */
async function unstoredEncodingOf({ format, paths }: SplitFiles): Promise<string | undefined> {
  const [path] = paths;
  if (path === undefined || isParquet(path) || isWorkbook(path)) return undefined;
  if (format !== 'table' && format !== 'text') return undefined;
  // Of texts, which may be huge, only UTF-16 was read, and that shows at the start.
  const reading = format === 'text' ? checkText(path, undefined, 1) : loadCsv(path, undefined);
  const refusal = await reading.catch(asRefusal);
  return refusal instanceof EncodingError ? refusal.encoding : undefined;
}
