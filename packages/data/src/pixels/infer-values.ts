/** What the values of an array say about whether it holds pixels. */
import { elementCount } from '@lockstep/shared';
import type { Dataset, Field } from '../common/dataset.ts';
import { type Numbers, readField, readInPortions } from '../common/reading.ts';
import { byteRange, type PixelRange } from '../specs/pixels.ts';
import { type ImageLayout, leastSide } from './image-shape.ts';
import { levelOf, levelTolerance } from './read-pixels.ts';

/** The number of values that are read at once. */
const portion = 2 ** 20;
/** The greatest pixel of scikit-learn's digits. */
export const whiteOfDigits = 16;

export interface Extremes {
  readonly least: number;
  readonly greatest: number;
}

/** Evenly spaced samples, with about `portion` values in all. */
export function someSamples(dataset: Dataset, field: Field): Numbers {
  const wanted = Math.min(512, Math.max(8, Math.floor(portion / elementCount(field.shape))));
  const length = Math.min(dataset.count, wanted);
  const ids = Uint32Array.from({ length }, (_, index) => (index * dataset.count) / length);
  return readField(dataset, field, ids);
}

/** NaN if a value is NaN. */
export function extremesOf(portions: Iterable<Numbers>): Extremes {
  let least = Infinity;
  let greatest = -Infinity;
  for (const values of portions)
    for (const value of values) {
      least = Math.min(least, value);
      greatest = Math.max(greatest, value);
    }
  return { least, greatest };
}

/** Of all samples if they are in memory, and otherwise of `some`. */
export const extremesOfField = (dataset: Dataset, field: Field, some: Numbers): Extremes =>
  extremesOf(dataset.isResident ? readInPortions(dataset, field, portion) : [some]);

/**
 * The usual range of pixels that holds these values. Undefined for others, such as z-scores.
 * `values` tells small whole numbers from small fractions.
 */
export function rangeOf({ least, greatest }: Extremes, values: Numbers): PixelRange | undefined {
  const holds = (range: PixelRange): boolean =>
    levelOf(least, range) > -0.5 && levelOf(greatest, range) < 255.5;
  const mayBeBytes = greatest > whiteOfDigits || areLevels(values, byteRange);
  const ranges: PixelRange[] = [[0, 1], [-1, 1], ...(mayBeBytes ? [byteRange] : [])];
  return ranges.find(holds);
}

/** Whether all values are among the `steps` + 1 evenly spaced levels of a range. */
export function areLevels(values: Numbers, range: PixelRange, steps = 255): boolean {
  return values.every((value: number) => {
    const level = (levelOf(value, range) * steps) / 255;
    return Math.abs(level - Math.round(level)) <= levelTolerance;
  });
}

/**
 * The layout in which a value resembles its neighbours both to the right and below, more than the
 * value half a row away. Features, embeddings and time series have none.
 */
export function findSmoothLayout(
  values: Numbers,
  layouts: readonly ImageLayout[],
): ImageLayout | undefined {
  const [height, width] = layouts[0]!.shape;
  if (Math.min(height, width) < leastSide) return undefined;
  const size = elementCount(layouts[0]!.shape);
  const centred = withoutMeanSample(values, size);
  const smooth = layouts.flatMap((layout) => {
    const stride = layout.isChannelsFirst ? 1 : layout.shape[2];
    const [right, below, far] = [1, width, width >> 1].map((pixels) =>
      meanSquaredDifference(centred, size, pixels * stride),
    ) as [number, number, number];
    const isSmooth = right < 0.9 * far && below < 0.7 * far && below < 4 * right;
    return isSmooth ? [{ layout, roughness: right + below }] : [];
  });
  return smooth.toSorted((one, other) => one.roughness - other.roughness)[0]?.layout;
}

function withoutMeanSample(values: Numbers, size: number): Float32Array {
  const sums = new Float64Array(size);
  for (let at = 0; at < values.length; at += 1) sums[at % size]! += values[at]!;
  const count = values.length / size;
  const centred = new Float32Array(values);
  for (let at = 0; at < values.length; at += 1) centred[at]! -= sums[at % size]! / count;
  return centred;
}

/** Of the values that are `lag` apart within a sample. */
function meanSquaredDifference(values: Float32Array, size: number, lag: number): number {
  let sum = 0;
  for (let start = 0; start < values.length; start += size)
    for (let at = start + lag; at < start + size; at += 1)
      sum += (values[at]! - values[at - lag]!) ** 2;
  return sum / ((values.length / size) * (size - lag));
}
