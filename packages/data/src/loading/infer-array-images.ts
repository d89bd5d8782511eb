/** Finds how the arrays of a data set become images with classes. */
import type { Dataset } from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Listings } from '../common/listings.ts';
import { inferLabels } from '../labels/infer-labels.ts';
import { findAlikeImages } from '../pixels/infer-class-arrays.ts';
import { inferPixels, inputsOf } from '../pixels/infer-pixels.ts';
import { withPixels } from '../pixels/read-pixels.ts';
import type { Found } from './found.ts';
import { openDataset } from './open-dataset.ts';
import { type DatasetSpec, holdsArrays } from './spec.ts';

type ArrayImages = Pick<DatasetSpec, 'reader' | 'pixels' | 'labels'>;

/** Returns the spec with its arrays of classes, `pixels` and `labels`. Throws `data-invalid`. */
export async function withArrayImages(
  spec: DatasetSpec,
  found: Found,
  request: DataRequest,
  listings: Listings,
): Promise<DatasetSpec> {
  const { files, reader, fields, isPrivate } = spec;
  const inputs = inputsOf(request);
  // In a private run, one sample of a new class must not change the indices of all others.
  const findsLabels = request.findsClasses === true && found.kind === 'splits' && !isPrivate;
  if (!holdsArrays(spec) || !(findsLabels || inputs.some((input) => 'range' in input.spec)))
    return spec;
  const whole = { files, reader, fields, isPrivate };
  const { path, recipe, labels } = request;
  const key = ['array images', path, whole, inputs, recipe === undefined, findsLabels, labels];
  return {
    ...spec,
    ...(await listings.once(key, () => examine(whole, found, request, findsLabels))),
  };
}

/** `spec`: that of the whole training split, of which nothing is held out. */
async function examine(
  spec: DatasetSpec,
  found: Found,
  request: DataRequest,
  findsLabels: boolean,
): Promise<ArrayImages> {
  let { reader } = spec;
  const open = (): Promise<Dataset> =>
    openDataset({ path: request.path, split: 'train', spec: { ...spec, reader }, found });
  let dataset = await open();
  try {
    if (reader.kind === 'arrays' && spec.fields === undefined) {
      reader = { ...reader, ...findAlikeImages(dataset, request) };
      if (reader.classArrays !== undefined) {
        const joined = await open();
        dataset.close();
        dataset = joined;
      }
    }
    const pixels = inferPixels(dataset, request);
    const labels = findsLabels
      ? inferLabels(withPixels(dataset, pixels ?? []), request)
      : undefined;
    return { reader, ...(pixels && { pixels }), ...(labels && { labels }) };
  } finally {
    dataset.close();
  }
}
