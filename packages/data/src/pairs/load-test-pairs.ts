/** Opens the pairs on which a trained model of image-to-image translation is scored. */
import { LockstepError } from '@lockstep/shared';
import { cachedSha256 } from '../common/cache.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { createListings, type Listings } from '../common/listings.ts';
import { refuseData } from '../common/refuse-data.ts';
import { findFiles } from '../loading/find-files.ts';
import type { FoundPairs } from '../loading/found.ts';
import { findGuessed, inferSpec } from '../loading/infer-spec.ts';
import { openDataset } from '../loading/open-dataset.ts';
import type { DatasetSpec, PairFiles } from '../loading/spec.ts';
import type { ImageSize } from '../specs/images.ts';
import type { PairsSpec } from '../specs/pairs.ts';
import { fieldsFor, mapBoth } from './match-pairs.ts';

interface TrainedPairs {
  readonly request: DataRequest;
  /** The spec of a run on pairs, and the SHA-256 of its training split. */
  readonly spec: DatasetSpec;
  readonly sha256: string;
  /** The size to which the images of a field are scaled. Undefined keeps their own. */
  readonly sizeOf: (field: string) => ImageSize | undefined;
}

/** `--data`, `--fields` and `--splits` of `evaluate`. */
export type TestPairFlags = Partial<Record<'data' | 'fields' | 'splits', string | undefined>>;

interface PairPlan {
  readonly spec: DatasetSpec;
  readonly found: FoundPairs;
}

/**
 * Opens the run's test split, also if `--data` says that its data has moved. Of other data it opens
 * the test split, or else all pairs. Throws `data-invalid`.
 */
export async function loadTestPairs(
  trained: TrainedPairs,
  flags: TestPairFlags,
  logLine: (sentence: string) => void,
): Promise<Dataset> {
  const path = flags.data ?? trained.request.path!;
  const listings = createListings(logLine);
  const open = ({ spec, found }: PairPlan, split: Split): Promise<Dataset> => {
    const own = spec.reader as PairsSpec;
    const fields = mapBoth(own.fields, (field) => ({ ...field, size: trained.sizeOf(field.name) }));
    const isScaled = fields[0].size !== undefined;
    const reader = { ...own, fields, takesCrops: true, ...(isScaled && { trimsTargets: false }) };
    return openDataset({ path, split, found, spec: { ...spec, reader } });
  };
  if (flags.fields === undefined && flags.splits === undefined) {
    const own = await findOwnPairs(trained, path, flags.data === undefined, listings);
    if (own !== undefined) return open(own, 'test');
    if (flags.data === undefined)
      refuseData(
        `${path} no longer holds the run's data. Give --data its new place, or any pairs to score.`,
      );
  }
  const other = await inferOtherPairs(trained, { ...flags, data: path }, listings);
  const { train, test } = other.found;
  const dataset = await open(other, test === undefined ? 'train' : 'test');
  const refusal = dataset.decisions?.find((each) => each.refusal !== undefined)?.refusal;
  if (refusal !== undefined) {
    dataset.close();
    refuseData(refusal);
  }
  const [input, target] = mapBoth((test ?? train).files, ([file]) => file!.name);
  const example =
    input === target ? `the halves of ${input}` : `the input ${input} and its target ${target}`;
  logLine(
    `Scoring ${test === undefined ? 'all pairs' : 'the test split'} in ${path}, such as ${example}.`,
  );
  return dataset;
}

/** Undefined if the data at `path` is not the run's. */
async function findOwnPairs(
  { spec, sha256 }: TrainedPairs,
  path: string,
  isOwnPath: boolean,
  listings: Listings,
): Promise<PairPlan | undefined> {
  const use = { path, split: 'train' } as const;
  const finding = findFiles(spec, use, listings);
  const found = await (isOwnPath ? finding : finding.catch(ignoreRefusal));
  if (found?.kind !== 'pairs') return undefined;
  // Only a held-out share depends on the training images.
  if (isOwnPath && spec.holdOut === undefined) return { spec, found };
  const training = await openDataset({ ...use, spec, found });
  return cachedSha256(training, false, listings.logLine!) === sha256 ? { spec, found } : undefined;
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof LockstepError) || error.code !== 'data-invalid') throw error;
}

/** Sides that have the names of the run's keep its direction. Others are inferred anew. */
async function inferOtherPairs(
  { request: { recipe, pictureSize, pairs }, spec }: TrainedPairs,
  flags: TestPairFlags,
  listings: Listings,
): Promise<PairPlan> {
  const sidesOf = ({ files }: DatasetSpec) => (files as PairFiles).layout.sides;
  const planWith = async (fields: string | undefined): Promise<PairPlan> => {
    const request = {
      path: flags.data,
      split: 'test',
      recipe,
      pictureSize,
      fields,
      splits: flags.splits,
      pairs: { ...pairs, matching: 'paired', isForScoring: true },
    } as const;
    const inferred = await inferSpec(request, listings);
    const found = await findGuessed(inferred, request, listings);
    return found.kind === 'pairs'
      ? { spec: inferred, found }
      : refuseData(`${flags.data} holds no files of images. Give --data a folder of pairs.`);
  };
  if (flags.fields !== undefined) return planWith(flags.fields);
  const asTrained = fieldsFor(
    mapBoth((spec.reader as PairsSpec).fields, ({ name }) => name),
    sidesOf(spec),
  );
  if (!('half' in sidesOf(spec)[0]))
    return (await planWith(asTrained).catch(ignoreRefusal)) ?? planWith(undefined);
  // Any file can be cut in two, so the data itself must suggest halves.
  const inferred = await planWith(undefined);
  return 'half' in sidesOf(inferred.spec)[0] ? planWith(asTrained) : inferred;
}
