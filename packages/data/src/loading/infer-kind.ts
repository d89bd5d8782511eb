/** Finds the kind of model that fits the data, for runs without `--recipe`. */
import { type DataKind, textField } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset, Field } from '../common/dataset.ts';
import { folderOf, type ListedFile } from '../common/file-list.ts';
import { createListings, type Listings } from '../common/listings.ts';
import { counted } from '../common/wording.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import { planOf } from './find-files.ts';
import { findGuessed, inferFilesAt, inferReader, specOfFlags } from './infer-spec.ts';
import { openDataset } from './open-dataset.ts';
import type { Candidates } from './spec.ts';

export interface DataDescription {
  readonly kind: DataKind | 'media';
  /** For media: the recipe for their kind. */
  readonly defaultRecipe?: string;
  /** The evidence for the kind of data, in words: '312 images in 4 folders'. */
  readonly why: string;
}

/** Recognises the kind of data at `path` from its training split. Throws `data-invalid`. */
export async function describeData(
  path: string,
  choices?: Omit<DataRequest, 'path' | 'split'>,
  listings: Listings = createListings(),
): Promise<DataDescription> {
  const request = { ...choices, path, split: 'train', medium: { kind: undefined } } as const;
  const guessed = await inferFilesAt(request, listings);
  const { files } = guessed;
  const found = await findGuessed(guessed, request, listings);
  if (found.kind === 'splits' && found.train.format === 'text')
    return { kind: 'text', why: counted(found.train.paths.length, 'text file') };
  if (
    found.kind === 'samples' &&
    files.kind === 'samples' &&
    files.candidates.format !== 'sample-arrays'
  )
    return describeSamples(files.candidates, found.train.files);
  // The fields as the files have them, in all samples.
  const reader = await inferReader(guessed, found, request, listings);
  const { isPrivate, isIndependent } = specOfFlags(request);
  const spec = { files, reader, isPrivate, isIndependent };
  const dataset = await openDataset(planOf(spec, found, request, listings));
  dataset.close();
  return describeFields(dataset);
}

function describeSamples(candidates: Candidates, files: readonly ListedFile[]): DataDescription {
  if (candidates.format === 'media') {
    const { nouns, defaultRecipe } = mediumNamed(candidates.medium);
    return { kind: 'media', defaultRecipe, why: counted(files.length, nouns.source) };
  }
  const folders = new Set(files.map(({ name }) => folderOf(name))).size;
  const where = folders === 1 ? '' : ` in ${counted(folders, 'folder')}`;
  return { kind: 'pictures', why: counted(files.length, 'image') + where };
}

function describeFields({ fields, count }: Dataset): DataDescription {
  const image = fields.find(isImage);
  if (image !== undefined)
    return { kind: 'pictures', why: `${counted(count, 'image')} of ${image.shape.join(' x ')}` };
  const tokens = fields.find(
    ({ name, dtype, shape }) => name === textField && dtype === 'int32' && shape.length === 1,
  );
  if (tokens !== undefined)
    return { kind: 'text', why: `${counted(count, 'row')} of ${tokens.shape.join()} tokens` };
  return {
    kind: 'numbers',
    why: `${counted(count, 'sample')} of ${fields.map(({ name }) => name).join(', ')}`,
  };
}

/** The least length of a row of bytes that counts as an image. */
const fewestPixels = 64;

/**
 * Whether a field holds images: its shape is [height, width, channels], [height, width], or a row
 * of bytes that make a square.
 */
function isImage({ shape, dtype }: Field): boolean {
  const [height, width, channels] = shape;
  if (shape.length === 3) return [1, 3, 4].includes(channels!);
  if (shape.length === 2) return dtype === 'uint8' || height === width;
  return (
    shape.length === 1 &&
    dtype === 'uint8' &&
    height! >= fewestPixels &&
    Number.isInteger(Math.sqrt(height!))
  );
}
