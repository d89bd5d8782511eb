/**
 * NumPy's arrays as data sets. Each is a field; `x_train` and `train_x` are the field x of the
 * training split.
 */
import { basename, extname, join } from 'node:path';
import { elementCount, LockstepError } from '@lockstep/shared';
import { adviceToRead } from '../common/cache.ts';
import {
  type Dataset,
  distinguished,
  type Field,
  type Split,
  type StringArray,
  type UnusableField,
} from '../common/dataset.ts';
import { type DataFile, maximumResidentBytes } from '../common/data-file.ts';
import { fileDataset, withFiles } from '../common/file-dataset.ts';
import { isNpy } from '../common/file-kinds.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { type Part, partFor, partIn, partOfArray } from '../common/split-names.ts';
import type { Decision } from '../common/understanding.ts';
import type { ArraysSpec } from '../specs/arrays.ts';
import { type CountedColumn, joinClasses } from './class-arrays.ts';
import { inRowOrder } from './fortran-order.ts';
import { NoSamples, readNpyHeader } from './npy.ts';
import { openNpyStrings } from './npy-strings.ts';
import { type ArchivedArray, listArrays, openArrays, withChecksums } from './npz.ts';

interface NamedArray {
  readonly name: string;
  /** The array's name in the file, with the name of its split: `x_train`. */
  readonly storedName: string;
  readonly part?: Part | undefined;
}

const hasSplitEndings = (names: readonly string[]): boolean =>
  names.some((name) => /_(train|test)$/.test(name));

export function openNpy(spec: ArraysSpec, path: string): Promise<Dataset> {
  const name = nameOf(path);
  return withFiles([path], (files) =>
    datasetOf(`NumPy file ${path}`, [[{ name, storedName: name }, files[0]!]], files, spec),
  );
}

/** The files of a folder take at most as much memory as this many of the largest size. */
const mostResidentFiles = 8;

/** Opens a split of the .npy files in a folder. `isOfSplit`: the folder holds this split alone. */
export async function openNpyFolder(
  spec: ArraysSpec,
  path: string,
  names: readonly string[],
  split: Split,
  isOfSplit: boolean,
): Promise<Dataset> {
  const arrays = new Map(names.filter(isNpy).map((name) => [nameOf(name), name]));
  const chosen = arraysOf(split, [...arrays.keys()], isOfSplit);
  if (chosen.length === 0)
    noSplit(
      path,
      split,
      [...arrays.values()],
      `Name files such as image_${split}.npy, or put them into ${join(path, split)}`,
    );
  const own = [...arrays].filter(([name]) => chosen.some(({ storedName }) => storedName === name));
  const paths = own.map(([, file]) => join(path, file));
  // Hundreds of classes, in a file each, would not fit into memory together.
  const residentBytes = maximumResidentBytes * Math.min(1, mostResidentFiles / paths.length);
  return withFiles(
    paths,
    (files) => {
      const named = chosen.map(
        (array) => [array, files.find((file) => nameOf(file.path) === array.storedName)!] as const,
      );
      return datasetOf(`NumPy files in ${path}`, named, files, spec);
    },
    residentBytes,
  );
}

export function openNpz(spec: ArraysSpec, path: string, split: Split): Promise<Dataset> {
  return withFiles([path], async (files) => {
    const arrays = await listArrays(files[0]!);
    const names = [...arrays.keys()];
    const chosen = arraysOf(split, names, false);
    if (chosen.length === 0) noSplit(path, split, names, `Name arrays such as image_${split}`);
    const own = chosen.map((array) => [array, arrays.get(array.storedName)!] as const);
    const dataset = await datasetOfArchives(`NumPy archive ${path}`, own, files, spec);
    // Read as one split, such an archive is other data, so its SHA-256 must differ.
    const wasOneSplit = chosen.length < names.length && !hasSplitEndings(names);
    return wasOneSplit ? distinguished(dataset, `the ${split} split`) : dataset;
  });
}

/** The field of an archive with one array: the last word of its name that is no split's. */
function fieldOfArchive(path: string): string {
  const words = basename(path, extname(path)).match(/[a-z]+/gi) ?? [];
  const word = words.findLast((each) => partIn(each) === undefined) ?? 'x';
  return /^(imgs|images)$/i.test(word) ? 'image' : word.replace(/^labels$/i, 'label');
}

/**
 * Opens a split of archives that have its name: `train.npz`, or one for each field,
 * `kmnist-train-imgs.npz` and `kmnist-train-labels.npz`.
 */
export function openNpzFiles(
  spec: ArraysSpec,
  folder: string,
  names: readonly string[],
  split: Split,
): Promise<Dataset> {
  const part = partFor(split, names.map(partIn));
  const own = names.filter((name) => partIn(name) === part);
  if (own.length === 0)
    noSplit(folder, split, names, 'Hold out a share of the samples: --hold-out 0.1');
  const paths = own.map((name) => join(folder, name));
  return withFiles(paths, async (files) => {
    const arrays = new Map<string, readonly [NamedArray, ArchivedArray]>();
    for (const file of files)
      for (const [storedName, array] of await listArrays(file)) {
        // NumPy calls an array without a name arr_0.
        const name =
          storedName === 'arr_0'
            ? fieldOfArchive(file.path)
            : (partOfArray(storedName)?.field ?? storedName);
        if (arrays.has(name))
          refuseData(
            `${folder} has several .npz files with '${name}' for one split: ${shortList(own)}. Give ${adviceToRead(file.path)}, or join them with numpy.savez.`,
          );
        arrays.set(name, [{ name, storedName: name }, array]);
      }
    return datasetOfArchives(`NumPy archives in ${folder}`, [...arrays.values()], files, spec);
  });
}

async function datasetOfArchives(
  source: string,
  arrays: readonly (readonly [NamedArray, ArchivedArray])[],
  files: readonly DataFile[],
  spec: ArraysSpec,
): Promise<Dataset> {
  const archived = arrays.map(([, array]) => array);
  const opened = await openArrays(archived);
  const named = arrays.map(([name], index) => [name, opened[index]!] as const);
  return withChecksums(datasetOf(source, named, files, spec), archived, opened);
}

const nameOf = (path: string): string => basename(path).replace(/\.npy$/i, '');

/**
 * Chooses the arrays of a split by their names. Arrays without the name of a split belong to the
 * training split, after its own.
 */
function arraysOf(split: Split, names: readonly string[], isOfSplit: boolean): NamedArray[] {
  const arrays = names.map((storedName): NamedArray => {
    const found = partOfArray(storedName);
    return { name: found?.field ?? storedName, storedName, part: found?.part };
  });
  const parts = arrays.map(({ part }) => part);
  const chosen = partFor(split, parts);
  const own = arrays.filter(({ part }) => part !== undefined && part === chosen);
  const common =
    split === 'train' || isOfSplit ? arrays.filter(({ part }) => part === undefined) : [];
  return [...own, ...common.filter(({ name }) => own.every((array) => array.name !== name))];
}

function noSplit(path: string, split: Split, names: readonly string[], advice: string): never {
  refuseData(
    `${path} has no ${split} split: its arrays are ${names.join(', ') || 'none'}. ${advice}.`,
  );
}

/** Reads the headers of the arrays of numbers, and says why the others cannot be fields. */
function readHeaders(
  arrays: readonly (readonly [NamedArray, DataFile])[],
  encoding: string | undefined,
) {
  const unusable: UnusableField[] = [];
  const stringArrays: StringArray[] = [];
  const read = arrays.flatMap(([{ name, storedName }, file]): CountedColumn[] => {
    try {
      const header = readNpyHeader(file, true);
      const { dtype, isBoolean, storedAs, offset } = header;
      const [count, ...shape] = header.shape;
      const more = {
        ...(isBoolean && { isBoolean }),
        ...(storedName !== name && { storedName }),
      };
      const field = { name, shape, dtype, path: file.path, ...more };
      const rows = header.isFortranOrder ? inRowOrder(file, header.shape, offset) : file;
      return [{ field, count, file: rows, offset, storedAs }];
    } catch (error) {
      if (!(error instanceof LockstepError) || arrays.length === 1) throw error;
      unusable.push({ name, reason: error.message, mayBeImages: !(error instanceof NoSamples) });
      const strings = openNpyStrings(file, encoding);
      if (strings !== undefined) stringArrays.push({ name, storedName, ...strings });
      return [];
    }
  });
  return { read, unusable, stringArrays };
}

/**
 * Makes a data set of arrays. The largest one gives the number of samples, and arrays with another
 * number are unusable.
 */
function datasetOf(
  source: string,
  arrays: readonly (readonly [NamedArray, DataFile])[],
  files: readonly DataFile[],
  spec: ArraysSpec,
): Dataset {
  const { read, unusable, stringArrays } = readHeaders(arrays, spec.encoding);
  const sizeOf = ({ count, field }: CountedColumn): number => count * elementCount(field.shape);
  const largest = read.toSorted((left, right) => sizeOf(right) - sizeOf(left))[0];
  if (largest === undefined) refuseData(unusable[0]!.reason);
  if (spec.classArrays !== undefined) {
    // A class that cannot be read must not be left out unnoticed.
    const damaged = unusable.find(({ mayBeImages }) => mayBeImages);
    if (damaged !== undefined) refuseData(damaged.reason);
    return joinClasses(source, read, files, spec.classArrays);
  }
  const { count } = largest;
  for (const { field, count: own } of read.filter((each) => each.count !== count)) {
    const reason = `${largest.file.path} has ${count} samples, but ${field.path} has ${own}. Save arrays with a row for each sample, and move other arrays elsewhere.`;
    unusable.push({ name: field.name, reason, mayBeImages: false });
  }
  const columns = read.filter((each) => each.count === count);
  return {
    ...fileDataset({ source, count, files, columns }),
    arrays: read.map(({ field }) => field),
    unusable,
    stringArrays,
    decisions: warnOfUnread(read, largest, spec),
  };
}

/** Warns of arrays that hold samples like those that are read, and are left out. */
function warnOfUnread(
  arrays: readonly CountedColumn[],
  largest: CountedColumn,
  { imageArray }: ArraysSpec,
): Decision[] {
  const chosen = arrays.find(({ field }) => field.name === imageArray);
  const { field, count } = chosen ?? largest;
  const unread = arrays.filter(
    (each) =>
      (each.count !== count || (chosen !== undefined && each !== chosen)) &&
      field.shape.length > 0 &&
      each.field.shape.join() === field.shape.join(),
  );
  if (unread.length === 0) return [];
  const nameInFile = ({ name, storedName = name }: Field): string => storedName;
  const choice =
    chosen === undefined ? '' : ' --fields image=NAME chooses among arrays of equal length.';
  const summary = `Only the ${count} samples of ${nameInFile(field)} are read, and not those of ${shortList(unread.map((each) => nameInFile(each.field)))}.${choice} If each array is a class, join them: numpy.savez('data.npz', ${field.dtype === 'uint8' ? 'image' : 'x'}=numpy.concatenate(ARRAYS), label=numpy.repeat(range(len(ARRAYS)), [len(x) for x in ARRAYS])).`;
  return [{ topic: 'arrays', isWarning: true, summary }];
}
