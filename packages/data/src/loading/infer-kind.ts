/** Finds the kind of model that fits the data, for runs without `--recipe`. */
import type { Dataset } from '../common/dataset.ts';
import { type DataKind, textField } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import { folderOf, type ListedFile } from '../common/file-list.ts';
import { createListings, type Listings } from '../common/listings.ts';
import { counted } from '../common/wording.ts';
import { findAlikeImages } from '../pixels/infer-class-arrays.ts';
import { findImages, findImageShaped, inputsOfImages } from '../pixels/infer-pixels.ts';
import { planOf } from './find-files.ts';
import { findGuessed, inferFilesAt, inferReader } from './infer-spec.ts';
import { openDataset } from './open-dataset.ts';
import type { Candidates } from './spec.ts';

export interface DataDescription {
  readonly kind: DataKind | 'media';
  /** For media: the recipe for their kind. */
  readonly defaultRecipe?: string;
  /** The evidence for the kind of data, in words: '312 images in 4 folders'. */
  readonly why: string;
  /** For `pictures`: only the shape of an array speaks for images, and not its values. */
  readonly isDoubtful?: true;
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
  const spec = { files, reader, isPrivate: request.isPrivate === true };
  const dataset = await openDataset(planOf(spec, found, request, listings));
  try {
    return describeFields(dataset, spec.isPrivate || choices?.table?.target !== undefined);
  } finally {
    dataset.close();
  }
}

async function describeSamples(
  candidates: Candidates,
  files: readonly ListedFile[],
): Promise<DataDescription> {
  if (candidates.format === 'media') {
    const { mediumNamed } = await import('../media/recipe-medium.ts');
    const { nouns, defaultRecipe } = mediumNamed(candidates.medium);
    return { kind: 'media', defaultRecipe, why: counted(files.length, nouns.source) };
  }
  const folders = new Set(files.map(({ name }) => folderOf(name))).size;
  const where = folders === 1 ? '' : ` in ${counted(folders, 'folder')}`;
  return { kind: 'pictures', why: counted(files.length, 'image') + where };
}

/** `ignoresValues`: only bytes count as images, as in a private run, or if a target is named. */
function describeFields(dataset: Dataset, ignoresValues: boolean): DataDescription {
  const { fields, count } = dataset;
  const tokens = fields.find(
    ({ name, dtype, shape }) => name === textField && dtype === 'int32' && shape.length === 1,
  );
  const others = { ...dataset, fields: fields.filter((field) => field !== tokens) };
  const certain = findImages(others, ignoresValues);
  const image = certain ?? findImageShaped(others);
  if (image !== undefined) {
    const classes = findAlikeImages(dataset, {
      draftInputs: inputsOfImages,
      isPrivate: ignoresValues,
    })?.classArrays;
    const amount = classes ? `${classes.length} arrays of images` : counted(count, 'image');
    const why = `${amount} of ${image.shape.join(' x ')}`;
    return { kind: 'pictures', why, ...(certain === undefined && { isDoubtful: true }) };
  }
  if (tokens !== undefined)
    return { kind: 'text', why: `${counted(count, 'row')} of ${tokens.shape.join()} tokens` };
  return {
    kind: 'numbers',
    why: `${counted(count, 'sample')} of ${fields.map(({ name }) => name).join(', ')}`,
  };
}
