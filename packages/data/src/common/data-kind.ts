/** The kind of data that a recipe reads, by its fields. */
import {
  dataInputs,
  type DataSpecs,
  isImageSpec,
  type MediumFormat,
  realName,
} from '@lockstep/shared';
import type { DataRequest, PairRequest } from './data-request.ts';

export type DataKind = 'pictures' | 'text' | 'numbers';

/** The usual name of the field from which recipes read the tokens of text. */
export const textField = 'tokens';

/**
 * The kind of data that the recipe reads; undefined if it reads none, or is not known. `fields`:
 * `--fields`, which may rename the tokens.
 */
export function kindReadBy(recipe: DataSpecs | undefined, fields = ''): DataKind | undefined {
  const inputs = recipe === undefined ? [] : dataInputs(recipe);
  if (inputs.length === 0) return undefined;
  if (inputs.some(({ spec }) => 'range' in spec || spec.shape.length > 1)) return 'pictures';
  const isText = inputs.some(
    ({ name, dtype, spec }) =>
      dtype === 'int32' &&
      spec.shape.length === 1 &&
      (name === textField || fields.startsWith(`${name}=`)),
  );
  return isText ? 'text' : 'numbers';
}

/** The fields of a row into which chats are packed. */
export const packedFields = [
  'tokens',
  'positions',
  'segments',
  'indices',
  'targets',
  'mask',
] as const;

/** Whether a recipe reads packed rows. */
export function readsPackedRows(recipe: DataSpecs | undefined): boolean {
  return packedFields.every((name) => name === 'indices' || recipe?.data?.[name] !== undefined);
}

/** Whether text and chats are packed into rows, also while the recipe is not known yet. */
export const isPacked = ({ recipe, packing }: DataRequest): boolean =>
  recipe === undefined ? packing !== undefined : readsPackedRows(recipe);

/** The recipe's fields of images. */
export const imageFields = ({ recipe }: Pick<DataRequest, 'recipe'>) =>
  dataInputs(recipe ?? {}).filter(({ spec }) => isImageSpec(spec));

/**
 * Returns what a recipe wants of two images in each sample: it needs `imagePairs`, or has two
 * fields of images that do not both read the one image of a file. Undefined for other recipes.
 */
export function findPairRequest(request: DataRequest): PairRequest | undefined {
  const { pairs, fields = '' } = request;
  const names = imageFields(request).map(({ name }) => name);
  const readsImage = (name: string): boolean =>
    [realName, 'image'].includes(name) || fields.split(',').includes(`${name}=image`);
  if (names.length !== 2) return pairs && { ...pairs, names: ['A', 'B'] };
  return pairs === undefined && names.every(readsImage)
    ? undefined
    : { ...pairs, names: names as [string, string] };
}

/** The format of the music, sound or video that a recipe learns. Undefined for other data. */
export const mediumFormatOf = (recipe: DataSpecs): MediumFormat | undefined =>
  dataInputs(recipe).find(({ spec }) => spec.medium !== undefined)?.spec.medium;
