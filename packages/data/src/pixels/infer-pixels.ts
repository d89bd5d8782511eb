/**
 * The one rule for what an image in an array is. A recipe that reads an array as pixels says that
 * it holds images, and the rule finds their layout and range. Without a recipe, the array itself
 * must show that it holds images.
 */
import {
  type DataInput,
  dataInputs,
  elementCount,
  realName,
  type RealSpec,
} from '@lockstep/shared';
import type { Dataset, Field } from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { isSameOrder, type Numbers } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import { fieldOf } from '../common/samples.ts';
import { present } from '../common/wording.ts';
import { byteRange, isByteRange, type PixelReading, type PixelsSpec } from '../specs/pixels.ts';
import {
  hasImageName,
  imageCandidates,
  type ImageLayout,
  layoutsOf,
  leastSide,
} from './image-shape.ts';
import {
  areLevels,
  extremesOf,
  extremesOfField,
  findSmoothLayout,
  rangeOf,
  someSamples,
  whiteOfDigits,
} from './infer-values.ts';

export type PixelRequest = Pick<
  DataRequest,
  'recipe' | 'draftInputs' | 'findsClasses' | 'isPrivate'
>;

/** What an array's values show. A private run looks at none: one sample could change all others. */
interface Evidence {
  readonly values?: Numbers;
  /** Whether the values are levels of a range of pixels, so that nothing is lost as bytes. */
  readonly isLossless: boolean;
  readonly smoothLayout: ImageLayout | undefined;
}

function examine(dataset: Dataset, field: Field, ignoresValues = false): Evidence {
  if (ignoresValues) return { isLossless: false, smoothLayout: undefined };
  const values = someSamples(dataset, field);
  const range = field.dtype === 'uint8' ? byteRange : rangeOf(extremesOf([values]), values);
  return {
    values,
    isLossless:
      range !== undefined && (areLevels(values, range) || areLevels(values, range, whiteOfDigits)),
    smoothLayout: findSmoothLayout(values, layoutsOf(field.shape)),
  };
}

/** Whether the shape alone suggests images: channels last, a square, or large planes of colours. */
function hasImageShape({ shape }: Field): boolean {
  const [height, width, channels] = layoutsOf(shape)[0]!.shape;
  if (shape.length === 3)
    return shape[2] === channels || (height === width && width >= 2 * leastSide);
  return shape.length === 2 && height === width;
}

/** Bytes are images in every shape that images have, except in a row that may be of colours. */
const arePlainImages = ({ dtype, shape }: Field): boolean =>
  dtype === 'uint8' && (shape.length > 1 || layoutsOf(shape).length === 1);

/**
 * The likeliest array of images, for a run without a recipe. Other arrays than plain bytes need
 * values in a range of pixels, and two of three signs: the name or shape of images, values that are
 * levels of brightness, and neighbours that resemble each other.
 */
export function findImages(dataset: Dataset, ignoresValues = false): Field | undefined {
  return imageCandidates(dataset.fields).find((field) => {
    if (arePlainImages(field)) return true;
    if (Math.min(...layoutsOf(field.shape)[0]!.shape.slice(0, 2)) < leastSide) return false;
    const { values, isLossless, smoothLayout } = examine(dataset, field, ignoresValues);
    // `points` reads rows of bytes under the name `image`, and embeddings have 768 = 16 x 16 x 3.
    const isShortRow = field.dtype === 'uint8' && field.shape[0]! < 28 * 28;
    const signs = [
      (hasImageName(field) && !isShortRow) || hasImageShape(field),
      isLossless,
      smoothLayout,
    ];
    if (values === undefined || signs.filter(Boolean).length < 2) return false;
    return rangeOf(extremesOfField(dataset, field, values), values) !== undefined;
  });
}

/** The likeliest array in a shape that only images have, whatever its values. */
export const findImageShaped = ({ fields }: Dataset): Field | undefined =>
  imageCandidates(fields).find(
    (field) =>
      hasImageShape(field) &&
      field.shape.at(-1) === layoutsOf(field.shape)[0]!.shape[field.shape.length - 1],
  );

/** What a recipe is taken to read if it is known only to be one for images. */
export const inputsOfImages: readonly DataInput[] = dataInputs({
  real: { shape: [28, 28, 1], range: [0, 1] },
});

export const inputsOf = ({ recipe, draftInputs = [] }: PixelRequest): readonly DataInput[] =>
  recipe === undefined ? draftInputs : dataInputs(recipe);

/**
 * The arrays that the recipe reads as pixels, each with its input. `real`, and an `image` that the
 * data lacks, read the likeliest images that no other input takes as numbers.
 */
export function arraysReadAsPixels(dataset: Dataset, request: PixelRequest): Map<Field, DataInput> {
  const inputs = inputsOf(request);
  const numbers = inputs.flatMap((input) => ('range' in input.spec ? [] : fieldOf(input, dataset)));
  const free = imageCandidates(dataset.fields).filter((field) => !numbers.includes(field));
  const likeliest =
    free.length > 1 ? findImages({ ...dataset, fields: free }, request.isPrivate) : undefined;
  const candidates = [...new Set(present([likeliest, ...free]))];
  const arrays = new Map<Field, DataInput>();
  for (const input of inputs) {
    if (!('range' in input.spec) || input.spec.medium !== undefined) continue;
    const fitting = candidates.find(
      ({ shape }) => request.recipe !== undefined && hasSameSize(shape, input.spec.shape),
    );
    const field =
      input.name === realName
        ? (fitting ?? candidates[0])
        : (fieldOf(input, dataset) ?? (input.name === 'image' ? candidates[0] : undefined));
    if (field !== undefined && candidates.includes(field)) arrays.set(field, input);
  }
  return arrays;
}

const hasSameSize = (one: readonly number[], other: readonly number[]): boolean =>
  elementCount(one) === elementCount(other);

/**
 * `dataset`: the whole training split, after `--fields`. Returns undefined if the recipe takes all
 * arrays as they are stored. Throws `data-invalid` if it reads pixels from other numbers.
 */
export function inferPixels(dataset: Dataset, request: PixelRequest): PixelsSpec | undefined {
  const readings = [...arraysReadAsPixels(dataset, request)].flatMap(
    ([field, input]) => inferReading(dataset, field, input, request) ?? [],
  );
  return readings.length === 0 ? undefined : readings;
}

function inferReading(
  dataset: Dataset,
  field: Field,
  input: DataInput,
  request: PixelRequest,
): PixelReading | undefined {
  const evidence = examine(dataset, field, request.isPrivate);
  const { shape, isChannelsFirst } = chooseLayout(field, input, evidence, request);
  const { range, isRounded } = chooseRange(dataset, field, input, evidence);
  const isAsStored =
    field.dtype === 'uint8' &&
    isByteRange(range) &&
    !isChannelsFirst &&
    [shape.join(), shape.slice(0, 2).join()].includes(field.shape.join());
  return isAsStored ? undefined : { field: field.name, shape, isChannelsFirst, range, isRounded };
}

function chooseLayout(
  { shape, dtype }: Field,
  { spec }: DataInput,
  { smoothLayout }: Evidence,
  { recipe, findsClasses }: PixelRequest,
): Pick<PixelReading, 'shape' | 'isChannelsFirst'> {
  const layout = smoothLayout ?? layoutsOf(shape)[0]!;
  // A draft that takes rows of bytes may be one for features, so it is given rows again, unless
  // they are in colour. For a finished recipe, the shape only says how samples are drawn.
  const needsShape =
    recipe === undefined ? (smoothLayout?.shape[2] ?? 1) > 1 : (smoothLayout ?? findsClasses);
  const keepsRows = dtype === 'uint8' && shape.length === 1 && !needsShape;
  // The shapes of a draft are those that it was given, so only a finished recipe declares one.
  const isDeclared =
    recipe !== undefined &&
    isSameOrder(spec.shape, shape) &&
    (spec.shape.join() === shape.join() || !isSameOrder(spec.shape, layout.shape));
  return (spec.shape.length === 1 ? keepsRows : isDeclared)
    ? { shape, isChannelsFirst: false }
    : layout;
}

function chooseRange(
  dataset: Dataset,
  field: Field,
  { spec }: DataInput,
  { values, isLossless, smoothLayout }: Evidence,
): Pick<PixelReading, 'range' | 'isRounded'> {
  const asStored = { range: byteRange, isRounded: false };
  if (values === undefined || field.isBoolean) return asStored;
  if (field.dtype === 'uint8' && values.some((value: number) => value > whiteOfDigits))
    return asStored;
  const extremes = extremesOfField(dataset, field, values);
  const { least, greatest } = extremes;
  const range = rangeOf(extremes, values);
  const isLikely = smoothLayout !== undefined || hasImageShape(field);
  if (range !== undefined && least >= 0 && areLevels(values, byteRange)) {
    // Bytes of 0 and 1 are often masks or one-hot. A recipe with a wide range scales by itself.
    const isDim = greatest === whiteOfDigits || (greatest === 1 && field.dtype !== 'uint8');
    const [low, high] = (spec as RealSpec).range;
    return isDim && isLikely && high - low < 255 / whiteOfDigits
      ? { range: [0, greatest], isRounded: true }
      : asStored;
  }
  const subject = `${field.path ?? dataset.source}: the recipe reads '${field.name}' as pixels`;
  if (Number.isNaN(least))
    refuseData(`${subject}, but it holds NaN. Replace these values: numpy.nan_to_num(x).`);
  const advice =
    "Scale images to 0 to 255, and save x.round().astype('uint8'). For other numbers, give --recipe points or numbers.";
  if (range === undefined)
    refuseData(
      `${subject}, but its values go from ${Number(least.toPrecision(3))} to ${Number(greatest.toPrecision(3))}, and pixels from 0 to 255, from 0 to 1 or from -1 to 1. ${advice}`,
    );
  if (field.shape.length === 1 && !isLossless && !isLikely && !hasImageName(field))
    refuseData(`${subject}, but its rows of fractions do not look like images. ${advice}`);
  return { range, isRounded: true };
}
