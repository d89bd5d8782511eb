/**
 * Numbers that are only known when a model runs, and how they are found: by comparing traces, or
 * the steps of a loop.
 */
import { isDeepStrictEqual } from 'node:util';
import { refuse } from './refuse.ts';

/**
 * The size of each free axis: the number of samples, the lengths of sequences, and the height and
 * width of images, which an input may have any multiple of.
 */
export type AxisSizes = Readonly<Record<Axis, number>>;
export type Axis = 'batch' | (typeof lengthAxes)[number] | 'height' | 'width';

/** The names of the lengths that a model can have, independently of each other. */
export const lengthAxes = ['length', 'length2', 'length3', 'length4'] as const;

/**
 * The sizes at which a function is traced. Two give a formula, and the third checks it. None is 1,
 * which would broadcast.
 */
export const tracedSizes: readonly AxisSizes[] = [
  { batch: 2, length: 3, length2: 5, length3: 9, length4: 8, height: 2, width: 3 },
  { batch: 3, length: 5, length2: 10, length3: 7, length4: 9, height: 3, width: 4 },
  { batch: 5, length: 6, length2: 9, length3: 4, length4: 3, height: 4, width: 2 },
];

/**
 * The products of axes that a formula may have. At the traced sizes, no two of them fit the same
 * three numbers, and none fits a sum of lengths.
 */
const products: readonly (readonly Axis[])[] = [
  ['batch'],
  ['length'],
  ['batch', 'length'],
  ['length', 'length'],
  ['batch', 'length', 'length'],
  ['height'],
  ['width'],
  ['height', 'width'],
  ['batch', 'height'],
  ['batch', 'width'],
  ['batch', 'height', 'width'],
  ...lengthAxes
    .slice(1)
    .flatMap((axis, index) =>
      [[axis], ...lengthAxes.slice(0, index + 2).map((other) => [other, axis])].flatMap(
        (lengths): Axis[][] => [lengths, ['batch', ...lengths]],
      ),
    ),
];

abstract class Unknown {
  /** Arithmetic on such a number would silently give NaN. */
  [Symbol.toPrimitive](): never {
    refuse(
      "an operation has an attribute that must be constant in ONNX, but changes with the batch size or a loop's step",
      'Keep the attribute constant',
    );
  }
}

/** `factor` times a product of free axes, plus `offset`. */
export class FreeSize extends Unknown {
  readonly axes: readonly Axis[];
  readonly factor: number;
  readonly offset: number;

  constructor(axes: readonly Axis[], factor = 1, offset = 0) {
    super();
    [this.axes, this.factor, this.offset] = [axes, factor, offset];
  }

  get formula(): string {
    const product = [...(this.factor === 1 ? [] : [this.factor]), ...this.axes].join('*');
    return this.offset === 0 ? product : `${product}${this.offset > 0 ? '+' : ''}${this.offset}`;
  }
}

/** A number that each step of a loop has its own of. */
export class StepNumber extends Unknown {
  readonly values: readonly number[];

  constructor(values: readonly number[]) {
    super();
    this.values = values;
  }
}

export type Size = number | FreeSize | StepNumber;

/** Returns the number that a size is when the free axes have these sizes. */
export const sizeAt = (size: Size, sizes: AxisSizes): number =>
  size instanceof FreeSize
    ? size.axes.reduce((product, axis) => product * sizes[axis], size.factor) + size.offset
    : Number(size);

/** Finds the formula that gives these numbers at the traced sizes, of the axes `free` if given. */
export function freeSizeOf(
  numbers: readonly number[],
  free?: ReadonlySet<Axis>,
): FreeSize | undefined {
  for (const axes of products) {
    if (free !== undefined && !axes.every((axis) => free.has(axis))) continue;
    const sizes = tracedSizes.map((each) =>
      axes.reduce((product, axis) => product * each[axis], 1),
    );
    const factor = (numbers[1]! - numbers[0]!) / (sizes[1]! - sizes[0]!);
    const offset = numbers[0]! - factor * sizes[0]!;
    if (
      [factor, offset].every(Number.isInteger) &&
      sizes.every((size, index) => factor * size + offset === numbers[index])
    )
      return new FreeSize(axes, factor, offset);
  }
  return undefined;
}

/**
 * Merges versions of some plain data. `unknownOf` replaces numbers that differ; if it has nothing,
 * or else differs, `fail` is called.
 */
export function merge<T>(
  versions: readonly T[],
  unknownOf: (numbers: number[]) => Size | undefined,
  fail: () => never,
): T {
  const [first] = versions;
  if (versions.every((each) => isDeepStrictEqual(each, first))) return first!;
  if (versions.every((each) => typeof each === 'number'))
    return (unknownOf(versions as unknown as number[]) ?? fail()) as T;
  const keysOf = (each: T): string[] =>
    typeof each !== 'object' || each === null || each instanceof Unknown
      ? fail()
      : Object.keys(each);
  const keys = keysOf(first!);
  if (!versions.every((each) => isDeepStrictEqual(keysOf(each), keys))) fail();
  const values = keys.map((key) =>
    merge(
      versions.map((each) => each[key as keyof T]),
      unknownOf,
      fail,
    ),
  );
  return (
    Array.isArray(first)
      ? values
      : Object.fromEntries(keys.map((key, index) => [key, values[index]]))
  ) as T;
}
