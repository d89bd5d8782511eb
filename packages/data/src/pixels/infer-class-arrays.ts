/** Recognises images that are saved with one array for each class, as those of Quick, Draw! are. */
import { elementCount, realName } from '@lockstep/shared';
import { readNpyHeader } from '../arrays/npy.ts';
import type { Dataset, Field } from '../common/dataset.ts';
import { openByPosition } from '../common/data-file.ts';
import type { ListedFile } from '../common/file-list.ts';
import { asRefusal } from '../common/refuse-data.ts';
import { named } from '../common/samples.ts';
import type { ArraysSpec } from '../specs/arrays.ts';
import { layoutsOf } from './image-shape.ts';
import { arraysReadAsPixels, inputsOf, type PixelRequest } from './infer-pixels.ts';

/** Words for the parts of a sample, for splits and for shards. */
const roles = new Set(
  `x y z arr data image images img imgs pixels label labels mask masks seg input inputs output
  outputs target targets source noisy clean blurred sharp lr hr low high gt original before after
  left right depth rgb features train training test testing val valid validation part batch shard
  chunk fold`.split(/\s+/),
);

const namesRole = (name: string): boolean =>
  name
    .toLowerCase()
    .split(/[^a-z]+/)
    .some((word) => roles.has(word));

/**
 * `dataset`: the training split, with its arrays as they are stored. Undefined unless the recipe
 * would read the images of one array out of several, and names none of them.
 */
export function findAlikeImages(
  dataset: Dataset,
  request: PixelRequest,
): Pick<ArraysSpec, 'classArrays' | 'imageArray'> | undefined {
  const [field] = arraysReadAsPixels(dataset, request).keys();
  const { arrays = [] } = dataset;
  const alike = arrays.filter(
    ({ shape, dtype }) => dtype === field?.dtype && shape.join() === field.shape.join(),
  );
  const isNamed = inputsOf(request).some(({ name }) => name !== realName && named(name, alike));
  if (alike.length < 2 || isNamed || field!.name === 'image') return undefined;
  const names = classNames(alike);
  // A class may be called `train` or `x`, but not every other class.
  const areClasses =
    alike.length === arrays.length && 2 * names.filter(namesRole).length < names.length;
  const classes = alike.map(({ name }, index) => ({ array: name, name: names[index]! }));
  const areNumbers = names.every((name) => /^\d+$/.test(name));
  classes.sort((one, other) =>
    areNumbers ? Number(one.name) - Number(other.name) : one.name < other.name ? -1 : 1,
  );
  return areClasses ? { classArrays: classes } : { imageArray: field!.name };
}

/** The names of the arrays, without the words that all begin or end with: `full_numpy_bitmap_`. */
function classNames(arrays: readonly Field[]): string[] {
  // Unless all arrays have the name of a split, it belongs to a class: `bitmap_train`.
  const haveSplit = arrays.every(({ storedName }) => storedName !== undefined);
  const names = arrays.map(({ name, storedName = name }) => (haveSplit ? name : storedName));
  const words = names.map((name) => name.split('_'));
  const isShared = (at: number): boolean =>
    words.every((each) => each.length > 1 && each.at(at) === words[0]!.at(at));
  while (isShared(0)) for (const each of words) each.shift();
  while (isShared(-1)) for (const each of words) each.pop();
  const short = words.map((each) => each.join('_'));
  // The word before a number tells classes from shards: `class_1`, `part_1`.
  const areShards = short.every((name) => /^\d+$/.test(name)) && names.every(namesRole);
  return areShards || short.includes('') ? names : short;
}

/** From this length on, an array of images is no video, and no volume. */
const fewestOfClass = 100;
const leastPixels = 28 * 28;

/**
 * Whether many .npy files in one folder hold a class each, and not a sample each: they are named in
 * words, and the first holds many images of bytes. Throws `data-invalid` if it cannot be opened.
 */
export function holdClasses(files: readonly ListedFile[]): boolean {
  if (files.some(({ name }) => /[\d/]/.test(name))) return false;
  const file = openByPosition(files[0]!.path, files[0]!.size, '');
  try {
    const {
      dtype,
      shape: [count, ...shape],
    } = readNpyHeader(file);
    const isImage = layoutsOf(shape).length > 0 && elementCount(shape) >= leastPixels;
    // An array of 768 x 1024, or of 512 x 512 x 3, is one image.
    const isOneImage =
      shape.length === 1 ? shape[0] !== leastPixels : shape.length === 2 && shape[1]! <= 4;
    return dtype === 'uint8' && count >= fewestOfClass && isImage && !isOneImage;
  } catch (error) {
    // The reader of samples reports a damaged file.
    asRefusal(error);
    return false;
  } finally {
    file.close();
  }
}
