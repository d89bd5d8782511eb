/** The interface of a data set: samples with named fields, read by their ids. */
import {
  type DataType,
  dataTypes,
  elementCount,
  type MediumFormat,
  type NumberFormat,
  sha256,
} from '@lockstep/shared';
import type { ListedFile } from './file-list.ts';
import type { Decision } from './understanding.ts';

export interface Field {
  /** The field's name in recipes, such as `image` or `label`. */
  readonly name: string;
  /** Shape of the field in one sample; `[]` for a label. */
  readonly shape: readonly number[];
  readonly dtype: DataType;
  /** The field holds booleans, stored as 0 and 1. As pixels, these are black and white. */
  readonly isBoolean?: true;
  /** The file that holds the field, for messages. */
  readonly path?: string;
  /** The field's name in its file, if that is another: `x_train`. Recipes may use it too. */
  readonly storedName?: string;
  /** The files give the field no name, so a recipe may call it anything. */
  readonly isUnnamed?: true;
  readonly names?: readonly string[];
  /** The label in the file for each of `names`, if it is neither its index nor the name. */
  readonly values?: readonly (number | string)[];
  /** The field is the column of a table that is predicted from the others. */
  readonly isTarget?: true;
  /**
   * For the target of a time series: the name of the field with each row's last known value. Only a
   * recipe that declares this field gets it.
   */
  readonly lastValueField?: string;
  /**
   * The number of samples without a value (NaN, or -1 for classes), and the line of the first one
   * in the file.
   */
  readonly missing?: { readonly line: number; readonly count: number };
  /**
   * Samples of a test split have classes that the training split lacks. Their numbers are those of
   * no class, so they count as wrong answers.
   */
  readonly hasUnknownClasses?: true;
  /** The field is a table's column of dates. Its first number is the day since 1970. */
  readonly isDate?: true;
  /** How a table writes the numbers of the column, if it fills them with zeros. */
  readonly writing?: NumberFormat | undefined;
  /** In a private run: by how many cells the vote on the type of a table's column was won. */
  readonly margin?: number;
  /** The number of possible values, if it is known: all values are from 0 to `vocabulary` - 1. */
  readonly vocabulary?: number;
  /** How music, sound or video became this field. */
  readonly medium?: MediumFormat;
}

/** The two parts of a data set: runs train on `train`, and can be evaluated on `test`. */
export type Split = 'train' | 'test';

/** The facts about its data that a run stores. */
export interface DatasetInfo {
  /** Format and place of the data, for people: 'IDX files in /data'. */
  readonly source: string;
  /** The number of samples. Their ids are 0 to `count` - 1. */
  readonly count: number;
  /**
   * The number of training samples that a private run plans with and publishes, if some are held
   * out or left out by their content. `count` would tell whether a sample is, and so something of
   * its content.
   */
  readonly expectedCount?: number | undefined;
  readonly fields: readonly Field[];
  readonly sha256: string;
}

/** The facts about its chats or texts that a run needs to fine-tune a language model. */
export interface ChatFacts {
  readonly hasTestSplit: boolean;
  /**
   * A few prompts, held out if any are: their last message, their tokens, and those of the answer
   * that the data has.
   */
  readonly prompts: readonly {
    readonly question: string;
    readonly prompt: readonly number[];
    readonly answer: readonly number[];
  }[];
}

export interface UnusableField {
  readonly name: string;
  readonly reason: string;
  /**
   * Whether the field could be the images that a recipe reads as `real`, if it were not damaged.
   */
  readonly mayBeImages?: boolean;
}

/** An array of strings. It is no field, but may hold labels, or the names of classes. */
export interface StringArray extends Pick<Field, 'name' | 'storedName'> {
  readonly count: number;
  /** Throws `data-invalid`. */
  readonly read: () => string[];
}

/** An image as bytes, [height, width, channels]. */
export interface PixelImage {
  readonly width: number;
  readonly height: number;
  readonly channels: number;
  readonly pixels: Uint8Array;
}

/** One split of a data set, whose samples are read by their ids. */
export interface Dataset extends Omit<DatasetInfo, 'sha256'> {
  /** The decisions about the data. The run stores them. */
  readonly decisions?: readonly Decision[];
  readonly chats?: ChatFacts;
  /** The captions of each image as they are written, with those that `--hold-out` sets aside. */
  readonly captionsOnDisk?: () => readonly (readonly string[])[];
  /** For media and pairs of images: whether there is a test split that runs evaluate by default. */
  readonly hasTestSplit?: boolean;
  /** The files that hold the samples. */
  readonly paths?: readonly string[] | undefined;
  /** Other sentences for the user about the data. */
  readonly notes?: readonly string[];
  /** Fields that cannot be read. This is an error only if the recipe reads them. */
  readonly unusable?: readonly UnusableField[];
  /** Of NumPy's files: all arrays of numbers as they are stored, whatever their lengths. */
  readonly arrays?: readonly Field[];
  /** The fields of `unusable` that hold strings. */
  readonly stringArrays?: readonly StringArray[];
  /**
   * Whether the data is in memory. Other data is read in a thread of its own (`data-thread.ts`).
   */
  readonly isResident: boolean;
  /**
   * The paths and stamps of the data's files, to notice changes. Undefined for data modules,
   * which cannot tell when their data changes.
   */
  readonly stamp: string | undefined;
  /** The order that its classes were given, as JSON. Only `sha256ToCompare` covers it. */
  readonly classOrder?: string;
  /** What `distinguished` began with, and the variants that it has added to the SHA-256, in order. */
  readonly undistinguished?: Pick<Dataset, 'stamp' | 'computeSha256'> & {
    readonly variants: readonly string[];
  };
  /** The `--picture-size` that was chosen for images of several sizes. */
  readonly pictureSize?: string;
  /**
   * Computes the SHA-256 of the data from all samples, which may take minutes: `logLine` gets sentences
   * on the progress. Throws `data-invalid`.
   */
  computeSha256(logLine?: (sentence: string) => void): string;
  /**
   * Copies a field of the samples `ids` to `out`: [ids.length, ...shape], little-endian. Throws
   * `data-invalid` if the data cannot be read. `random`, a number for each id, chooses among
   * several values of a sample, such as its captions or crops. Without it, the first is read.
   */
  read(field: string, ids: Uint32Array, out: Uint8Array, random?: Uint32Array): void;
  /** Returns the whole image of which a field is a crop. Absent if fields are no crops. */
  readonly readWhole?: (field: string, id: number) => PixelImage;
  /** Whether the two images of a sample have nothing to do with each other. */
  readonly isUnpaired?: true;
  /** The file of a sample, if each has its own. */
  readonly nameOf?: (id: number) => string;
  /** The file that holds a sample and nothing else. */
  readonly fileOf?: (id: number) => ListedFile;
  /** The key of each sample's group, if groups are held out whole, and the class of each. */
  readonly groups?:
    | { readonly keys: readonly string[]; readonly classes?: ArrayLike<number> | undefined }
    | undefined;
  /** For a time series: the time of each sample. The latest are held out. */
  readonly times?: readonly number[] | undefined;
  /**
   * The `hashOfContent` of a sample as its file has it, for the rows of a table in a private run.
   */
  readonly hashOf?: (id: number) => number;
  close(): void;
}

/** The size of a field in one sample, in bytes. */
export const fieldBytes = ({ shape, dtype }: Field): number =>
  elementCount(shape) * dataTypes[dtype];

/**
 * Yields the ids of all samples in portions, since reading all samples at once could take too much
 * memory.
 */
export function* idsInPortions(count: number, size: number): Generator<Uint32Array> {
  for (let first = 0; first < count; first += size) {
    // `Uint32Array.from` is many times slower.
    const ids = new Uint32Array(Math.min(size, count - first));
    for (let index = 0; index < ids.length; index += 1) ids[index] = first + index;
    yield ids;
  }
}

/**
 * Returns a data set with another stamp and SHA-256, since its files are read in another way, which
 * `variant` names.
 */
export function distinguished<
  T extends Pick<Dataset, 'stamp' | 'computeSha256' | 'undistinguished'>,
>(dataset: T, variant: string): T {
  const { stamp, computeSha256 } = dataset;
  const plain = dataset.undistinguished ?? { stamp, computeSha256, variants: [] };
  return {
    ...dataset,
    stamp: stamp === undefined ? undefined : `${stamp}\n${variant}`,
    computeSha256: (logLine) => withVariant(computeSha256(logLine), variant),
    undistinguished: { ...plain, variants: [...plain.variants, variant] },
  };
}

export const withVariant = (ofData: string, variant: string): string =>
  sha256(`${ofData} ${variant}`);

/**
 * Returns the value that the coordinator and a worker with `--data` compare: the SHA-256 of the
 * data, and how it is read.
 */
export const sha256ToCompare = (
  { classOrder }: Pick<Dataset, 'classOrder'>,
  ofData: string,
): string => (classOrder === undefined ? ofData : withVariant(ofData, classOrder));
