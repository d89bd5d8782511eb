/**
 * Reads fields of a data set as inputs of a recipe, converted to their types. Values that do not
 * fit are refused, never rounded.
 */
import { type DataInput, type DataType, elementCount } from '@lockstep/shared';
import { type Dataset, type Field, fieldBytes, idsInPortions } from './dataset.ts';
import { refuseData } from './refuse-data.ts';

export const arrayTypes = { uint8: Uint8Array, int32: Int32Array, float32: Float32Array } as const;
export type Numbers = Uint8Array | Int32Array | Float32Array;

/** Views bytes as an array of numbers of this type, in the same memory. */
export function numbersIn(
  dtype: DataType,
  { buffer, byteOffset, byteLength }: Uint8Array,
): Numbers {
  const Type = arrayTypes[dtype];
  return new Type(buffer as ArrayBuffer, byteOffset, byteLength / Type.BYTES_PER_ELEMENT);
}

/** Reads a field of the samples `ids` into a new array of the field's type. */
export function readField(
  dataset: Pick<Dataset, 'read'>,
  field: Field,
  ids: Uint32Array,
  random?: Uint32Array,
): Numbers {
  const bytes = new Uint8Array(ids.length * fieldBytes(field));
  dataset.read(field.name, ids, bytes, random);
  return numbersIn(field.dtype, bytes);
}

/** Reads a field of all samples, in portions of whole samples with about `values` values. */
export function* readInPortions(
  dataset: Pick<Dataset, 'count' | 'read'>,
  field: Field,
  values = 65_536,
): Generator<Numbers> {
  const size = Math.max(1, Math.floor(values / elementCount(field.shape)));
  for (const ids of idsInPortions(dataset.count, size)) yield readField(dataset, field, ids);
}

/**
 * Whether two shapes hold the same elements in the same order, as 28 x 28 and 784 do, but not 3 x
 * 32 x 32 and 32 x 32 x 3.
 */
export function isSameOrder(left: readonly number[], right: readonly number[]): boolean {
  const ofLeft = stridesOf(left);
  const ofRight = stridesOf(right);
  const isWithin = (some: readonly number[], all: readonly number[]): boolean =>
    some.every((stride) => all.includes(stride));
  return (
    elementCount(left) === elementCount(right) &&
    (isWithin(ofLeft, ofRight) || isWithin(ofRight, ofLeft))
  );
}

/** The stride of each dimension of an array, and the number of all elements. */
function stridesOf(shape: readonly number[]): number[] {
  const strides = [1];
  for (const size of shape.toReversed()) strides.push(strides.at(-1)! * size);
  return strides;
}

/** Whether a field of the data holds one-hot labels, but the recipe reads numbers of classes. */
export function isOneHot({ shape }: Field, { spec, dtype }: DataInput): boolean {
  const [classes, ...rest] = shape;
  if (
    classes === undefined ||
    classes < 2 ||
    rest.length > 0 ||
    dtype !== 'int32' ||
    elementCount(spec.shape) !== 1
  )
    return false;
  return !('classes' in spec) || spec.classes === undefined || spec.classes === classes;
}

/** Whether a field of the data holds booleans, but the recipe reads pixels: black and white. */
export function isBlackAndWhite({ isBoolean }: Field, { spec }: DataInput): boolean {
  return isBoolean === true && 'range' in spec;
}

export function isConverted(field: Field, input: DataInput): boolean {
  return field.dtype !== input.dtype || isOneHot(field, input) || isBlackAndWhite(field, input);
}

/**
 * Copies a field of the samples `ids` to `out`, in the type that the recipe reads. Throws
 * `data-invalid` for a value that does not fit.
 */
export function readAs(
  dataset: Pick<Dataset, 'read'>,
  field: Field,
  input: DataInput,
  ids: Uint32Array,
  out: Uint8Array,
  random?: Uint32Array,
): void {
  if (!isConverted(field, input)) {
    dataset.read(field.name, ids, out, random);
    return fillMissing(field, input, out);
  }
  const from = readField(dataset, field, ids, random);
  const to = numbersIn(input.dtype, out);
  const refuse = (row: number, problem: string): never =>
    refuseData(
      `${field.path ?? 'The data'}, field '${field.name}': sample ${ids[row]} ${problem}.`,
    );
  if (isOneHot(field, input)) {
    const labels = classesOfOneHot(from, field.shape[0]!);
    if (!labels.includes(NaN)) return to.set(labels);
    refuse(
      labels.findIndex(Number.isNaN),
      `holds ${field.shape[0]} numbers, but the recipe expects one class index. Save it with x.argmax(1).astype('int32')`,
    );
  }
  to.set(from);
  // All numbers of other types become float32, rounded if they are too long for it.
  if (input.dtype !== 'float32' && field.dtype !== 'uint8') {
    const wrong = to.findIndex((value, index) => value !== from[index]);
    if (wrong >= 0) {
      const value = from[wrong]!;
      const advice =
        input.dtype === 'uint8'
          ? pixelAdvice(value)
          : "the recipe expects integers. Save them with x.astype('int32')";
      refuse(Math.floor(wrong / elementCount(field.shape)), `holds ${value}, and ${advice}`);
    }
  }
  if (isBlackAndWhite(field, input))
    for (let index = 0; index < to.length; index += 1) to[index]! *= 255;
}

/** Replaces missing values by the number, or the mean, that the recipe gives for them. */
function fillMissing({ missing }: Field, { spec, dtype }: DataInput, out: Uint8Array): void {
  if (missing === undefined || 'range' in spec || spec.missing === undefined) return;
  const values = [spec.missing === 'mean' ? spec.mean! : spec.missing].flat();
  const numbers = numbersIn(dtype, out);
  for (let index = 0; index < numbers.length; index += 1) {
    if (dtype === 'float32' ? Number.isNaN(numbers[index]) : numbers[index] === -1)
      numbers[index] = values[index % values.length]!;
  }
}

function pixelAdvice(value: number): string {
  const scale =
    value > 0 && value < 1
      ? 'Pixels from 0 to 1 are saved with (255 * x).round()'
      : 'Scale them, and save them with x.round()';
  return `pixels are whole numbers from 0 to 255. ${scale}.astype('uint8')`;
}

/** The class of each row of `classes` numbers. A row that is not one-hot gives NaN. */
export const classesOfOneHot = (numbers: Numbers, classes: number): number[] =>
  Array.from({ length: numbers.length / classes }, (_, sample) => {
    const row = numbers.subarray(sample * classes, (sample + 1) * classes);
    const hot = row.indexOf(1);
    return hot >= 0 && row.every((value, index) => value === 0 || index === hot) ? hot : NaN;
  });

/** Reads a field in all rows. Returns an array of values for each element of the field. */
export function readColumns(
  table: Pick<Dataset, 'count' | 'read'>,
  field: Field,
): (Float32Array | Int32Array)[] {
  const ids = Uint32Array.from({ length: table.count }, (_, id) => id);
  const values = readField(table, field, ids) as Float32Array | Int32Array;
  const width = elementCount(field.shape);
  return Array.from({ length: width }, (_, element) =>
    values.filter((_each, index) => index % width === element),
  );
}
