/** Plans data on which a trained run is scored, so that it is read as the run read its own. */
import type { ClassOrder } from './common/class-order.ts';
import { createListings } from './common/listings.ts';
import { asRefusal, refuseData } from './common/refuse-data.ts';
import { planOf } from './loading/find-files.ts';
import type { DataPlan } from './loading/found.ts';
import { findGuessed, inferFilesAt, withTestFiles } from './loading/infer-spec.ts';
import { openDataset } from './loading/open-dataset.ts';
import { readerKindOf, readers } from './loading/readers.ts';
import { withEncodings } from './loading/spec-encodings.ts';
import { planData, type PlanRequest } from './plan-data.ts';

/**
 * Returns a plan whose `split` is the test split of the data at `path`, or else all its samples.
 * `encoding`: that of this data, whatever the run's own has. `classOrder`: the run's classes, of which a folder may lack some. `isOwnUnchanged`: whether the
 * run's own data is still in its place, as it was. Throws `data-invalid`.
 */
export async function planOtherData(
  own: PlanRequest,
  { path, encoding }: { readonly path: string; readonly encoding?: string | undefined },
  classOrder: ClassOrder,
  isOwnUnchanged: () => Promise<boolean> = async () => true,
): Promise<PlanRequest & DataPlan> {
  const listings = createListings();
  const stored = own.stored?.spec ?? (await planData(own, listings)).spec;
  const request = {
    ...own,
    path,
    encoding,
    holdOut: undefined,
    splits: undefined,
    labels: undefined,
  };
  const { files } = await inferFilesAt(request, listings);
  const found = await findGuessed({ files }, request, listings);
  const kind = readerKindOf(files, request);
  if (readers[kind] !== readers[stored.reader.kind])
    refuseData(
      `${path} is read as ${kind}, and the data of the run as ${stored.reader.kind}. Give --data samples in the format that the model was trained on.`,
    );
  const spec = { ...stored, holdOut: undefined, validation: undefined, hasLearnedTest: undefined };
  if (found.kind === 'splits' && found.train.format === 'table') {
    const test = files.kind === 'file' || 'refusal' in found.test ? found.train : found.test;
    const training = (await isOwnUnchanged()) ? await planData(own).catch(asRefusal) : undefined;
    // Without the training table, categories come from the recipe.
    const train =
      training instanceof Error || training?.found.kind !== 'splits'
        ? { ...test, paths: [] }
        : training.found.train;
    // The table becomes the run's test split, which gets the types and categories of training.
    const both = { ...found, train, test, replacesTest: true };
    const ownEncoding = training instanceof Error ? undefined : training?.encoding;
    const read = own.stored?.lacksEncoding
      ? withEncodings(spec, { train: ownEncoding, test: encoding })
      : spec;
    const plan = { ...own, spec: read, found: both, split: 'test' as const };
    return { ...plan, ...(await withTestFiles(plan, { ...own, encoding })) };
  }
  const recoded = withEncodings(spec, { train: encoding, test: encoding });
  const ordered = { ...recoded, files, ...(found.kind === 'samples' && { classOrder }) };
  const plan = { ...request, ...planOf(ordered, found, request, listings), split: 'test' as const };
  // Texts without a test split become one, since their reader would hold out only a share of them.
  if (found.kind === 'splits' && found.train.format === 'text' && !found.train.isOfSplit) {
    const all = { ...found.train, isOfSplit: true };
    const whole = { ...plan, found: { ...found, train: { ...all, paths: [] }, test: all } };
    return { ...whole, ...(await withTestFiles(whole, request)) };
  }
  const test = await openDataset(plan).catch(asRefusal);
  if (!(test instanceof Error)) test.close();
  const lacksTest = test instanceof Error && (found.kind === 'splits' || found.test === undefined);
  return lacksTest ? { ...plan, split: 'train' } : plan;
}
