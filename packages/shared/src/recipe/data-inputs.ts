/**
 * The fields that a recipe reads, and their places in WORK messages. Coordinator and workers both
 * derive them from the recipe.
 */
import { lookUp } from '../numbers/kernels/look-up.ts';
import { elementCount } from '../numbers/shape.ts';
import type { DataSpec, NumberSpec, Phase, RealSpec, Recipe } from './recipe.ts';

/** The size of an element of each type in bytes, on disk and in messages. */
export const dataTypes = { uint8: 1, int32: 4, float32: 4 } as const;
export type DataType = keyof typeof dataTypes;

export const realName = 'real';

export interface DataInput {
  readonly name: string;
  readonly spec: DataSpec;
  /**
   * Position of the field among those that the recipe reads. It selects the random samples for a
   * worker's fingerprint.
   */
  readonly index: number;
  /** Type of the field's elements in messages to workers. */
  readonly dtype: DataType;
  readonly rowBytes: number;
}

export interface DataSpecs {
  readonly real?: Recipe['real'];
  readonly data?: Recipe['data'];
}

/**
 * Lists the fields that a recipe reads: `real`, if the recipe has it, then `data`, in the recipe's
 * order.
 */
export function dataInputs(recipe: DataSpecs): DataInput[] {
  const real: [string, DataSpec][] = recipe.real === undefined ? [] : [[realName, recipe.real]];
  return [...real, ...Object.entries(recipe.data ?? {})].map(([name, spec], index) => {
    const dtype = 'range' in spec ? 'uint8' : spec.dtype;
    return { name, spec, index, dtype, rowBytes: elementCount(spec.shape) * dataTypes[dtype] };
  });
}

export function dataInputsOf(recipe: Recipe, { inputs }: Pick<Phase, 'inputs'>): DataInput[] {
  return dataInputs(recipe).filter(({ name }) => inputs.includes(name));
}

/** The field of images that a recipe reads: `real`, or the first field with a range. */
export function imageInput(recipe: Recipe): (DataInput & { readonly spec: RealSpec }) | undefined {
  return dataInputs(recipe).find(
    (input): input is DataInput & { readonly spec: RealSpec } => 'range' in input.spec,
  );
}

/**
 * The field of a recipe's data that gives generated samples their shape: rows of its `columns`,
 * images, or else the first field of float32.
 */
export function sampleInput(recipe: Recipe): Pick<DataInput, 'name' | 'spec'> | undefined {
  if (recipe.columns !== undefined)
    return { name: 'row', spec: { shape: [recipe.columns.length], dtype: 'float32' } };
  return imageInput(recipe) ?? dataInputs(recipe).find(({ dtype }) => dtype === 'float32');
}

/** The bytes of one field among the samples of a WORK message. */
export interface SampleBlock {
  readonly input: DataInput;
  readonly start: number;
  readonly end: number;
}

/**
 * Computes where each field's bytes lie among the samples of a WORK message: from a multiple of 4
 * on, as typed arrays need it.
 */
export function sampleBlocks(inputs: readonly DataInput[], rows: number): SampleBlock[] {
  let end = 0;
  return inputs.map((input) => {
    const start = Math.ceil(end / 4) * 4;
    end = start + rows * input.rowBytes;
    return { input, start, end };
  });
}

export function sampleBytes(blocks: readonly SampleBlock[]): number {
  return blocks.at(-1)?.end ?? 0;
}

const pixelTables = new WeakMap<RealSpec['range'], Float32Array>();

/** The number that each byte of an image stands for. It must not be written. */
export function pixelTable({ range }: Pick<RealSpec, 'range'>): Float32Array {
  const [first, last] = range;
  if (!pixelTables.has(range))
    pixelTables.set(
      range,
      Float32Array.from(
        { length: 256 },
        (_, pixel) => (first * (255 - pixel) + last * pixel) / 255,
      ),
    );
  return pixelTables.get(range)!;
}

/**
 * Scales pixels from bytes to the range that the recipe gives, into `rows`. Bytes 0 and 255 become
 * exactly its two numbers.
 */
export function realRows(
  spec: Pick<RealSpec, 'range'>,
  pixels: Uint8Array,
  rows: Float32Array = new Float32Array(pixels.length),
): Float32Array {
  lookUp(pixelTable(spec), pixels, rows);
  return rows;
}

/**
 * The most elements of a sample for which means and deviations are computed, since these travel in
 * the header of a message.
 */
export const maximumStandardized = 256;

/**
 * Standardizes numbers into `rows`: subtracts the mean and divides by the deviation. Computed in
 * float64 and rounded once. What never varied in training is as it was there.
 */
export function standardized(
  { mean, deviation, unvaried = {} }: Pick<NumberSpec, 'mean' | 'deviation' | 'unvaried'>,
  values: Float32Array,
  rows: Float32Array = new Float32Array(values.length),
): Float32Array {
  const means = [mean!].flat();
  const deviations = [deviation!].flat();
  const width = means.length;
  const moved =
    (unvaried.day ?? unvaried.hour) === undefined ? values : movedDates(unvaried, values, width);
  for (let index = 0; index < values.length; index += 1)
    rows[index] = (moved[index]! - means[index % width]!) / deviations[index % deviations.length]!;
  for (const element of unvaried.elements ?? [])
    for (let index = element; index < values.length; index += width) rows[index] = 0;
  return rows;
}

/**
 * Moves dates of `width` numbers to the only day or hour of training. Their first number, the days
 * since 1970, holds both, and their last is the hour.
 */
function movedDates(
  { day, hour }: NonNullable<NumberSpec['unvaried']>,
  dates: Float32Array,
  width: number,
): Float32Array {
  const moved = new Float32Array(dates);
  for (let first = 0; first < dates.length; first += width) {
    const ownHour = dates[first + width - 1]!;
    const ownDay = Math.round(dates[first]! - ownHour / 24);
    if ((day ?? ownDay) !== ownDay || (hour ?? ownHour) !== ownHour)
      moved[first] = (day ?? ownDay) + (hour ?? ownHour) / 24;
  }
  return moved;
}

/** The class that the networks get for `value`: never one that training did not have. */
export function learnedClass({ unvaried, missing }: NumberSpec, value: number): number {
  const isAbsent = typeof missing === 'number' && unvaried?.absentClasses?.includes(value);
  return unvaried?.onlyClass ?? (isAbsent ? missing : value);
}
