/** Finds the kind of model that fits the data, for runs without `--recipe`. */
import type { DataRequest } from '../common/data-request.ts';
import { type DataKind, textField } from '../common/data-kind.ts';
import type { Dataset, Field } from '../common/dataset.ts';
import { folderOf } from '../common/file-list.ts';
import { counted } from '../common/wording.ts';
import { openSampleArrays } from '../images/sample-arrays.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import { createDetector, type Detector } from './detector.ts';
import { openArrays } from './readers.ts';

export interface DataDescription {
  readonly kind: DataKind | 'media';
  /** For media: the recipe for their kind. */
  readonly usualRecipe?: string;
  /** The evidence for the kind of data, in words: '312 images in 4 folders'. */
  readonly why: string;
}

/** Recognises the kind of data at `path` from its training split. Throws `data-invalid`. */
export async function describeData(
  path: string,
  choices?: Omit<DataRequest, 'path' | 'split'>,
  detector: Detector = createDetector(),
): Promise<DataDescription> {
  const request = { ...choices, path, split: 'train', medium: { kind: undefined } } as const;
  const found = await detector.find(request);
  if (found.format === 'text')
    return { kind: 'text', why: counted(found.texts.paths.length, 'text file') };
  if (found.format === 'media') {
    const { nouns, usualRecipe } = mediumNamed(found.kind);
    return { kind: 'media', usualRecipe, why: counted(found.train.files.length, nouns.source) };
  }
  if (found.format === 'pictures') {
    const holding = new Set(found.train.files.map(({ name }) => folderOf(name))).size;
    return {
      kind: 'pictures',
      why:
        counted(found.train.files.length, 'image') +
        (holding === 1 ? '' : ` in ${counted(holding, 'folder')}`),
    };
  }
  const dataset =
    found.format === 'arrays' ? await openArrays(found, request) : openSampleArrays(found.train);
  dataset.close();
  return describeFields(dataset);
}

function describeFields({ fields, count }: Dataset): DataDescription {
  const picture = fields.find(isPicture);
  if (picture !== undefined)
    return { kind: 'pictures', why: `${counted(count, 'image')} of ${picture.shape.join(' x ')}` };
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
function isPicture({ shape, dtype }: Field): boolean {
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
