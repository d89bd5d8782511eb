/**
 * CIFAR-10 and CIFAR-100 in their binary versions (Krizhevsky 2009,
 * https://www.cs.toronto.edu/~kriz/cifar.html) as data sets.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeSettings } from '@lockstep/shared';
import type { Dataset, Field, Split } from '../common/dataset.ts';
import { columnInMemory, fileDataset, withFiles } from '../common/file-dataset.ts';
import { refuseData } from '../common/refuse-data.ts';

const side = 32;
const channels = 3;
const plane = side * side;
const pixelBytes = channels * plane;

interface Cifar {
  readonly name: string;
  readonly files: Readonly<Record<Split, RegExp>>;
  /**
   * Names of the labels that each image has. The 20 superclasses of CIFAR-100 have five classes
   * each.
   */
  readonly labels: readonly string[];
}

const versions: readonly Cifar[] = [
  {
    name: 'CIFAR-10',
    files: { train: /^data_batch_\d+\.bin$/i, test: /^test_batch\.bin$/i },
    labels: ['label'],
  },
  {
    name: 'CIFAR-100',
    files: { train: /^train\.bin$/i, test: /^test\.bin$/i },
    labels: ['superclass', 'label'],
  },
];
/** For each label, the files that can hold the names of its classes, one in each line. */
const nameFiles: Readonly<Record<string, readonly string[]>> = {
  label: ['batches.meta.txt', 'fine_label_names.txt'],
  superclass: ['coarse_label_names.txt'],
};

export function cifarAmong(names: readonly string[]): Cifar | undefined {
  return versions.find(({ files }) =>
    names.some((name) => files.train.test(name) || files.test.test(name)),
  );
}

/** The files of a CIFAR split, in the order of the numbers in their names. */
export function cifarFiles({ files }: Cifar, names: readonly string[], split: Split): string[] {
  const own = names.filter((name) => files[split].test(name));
  return own.toSorted((a, b) => Number(/\d+/.exec(a)?.[0]) - Number(/\d+/.exec(b)?.[0]));
}

export async function openCifar(
  { name: version, labels }: Cifar,
  directory: string,
  names: readonly string[],
): Promise<Dataset> {
  const recordBytes = labels.length + pixelBytes;
  const paths = names.map((name) => join(directory, name));
  return withFiles(paths, async (files) => {
    for (const { path, size } of files)
      if (size === 0 || size % recordBytes !== 0)
        refuseData(
          `${path} has ${size} bytes, which is not a multiple of the record size, ${recordBytes} bytes: the file is truncated, or not ${version}'s binary version. Fetch it again.`,
        );
    const count = files.reduce((sum, { size }) => sum + size / recordBytes, 0);
    const pixels = new Uint8Array(count * pixelBytes);
    const values = labels.map(() => new Uint8Array(count));
    let sample = 0;
    for (const file of files) {
      const bytes = new Uint8Array(file.size);
      file.read(0, bytes);
      for (let at = 0; at < bytes.length; at += recordBytes, sample += 1) {
        values.forEach((column, index) => (column[sample] = bytes[at + index]!));
        // The labels are followed by all red values, then green, then blue.
        const from = at + labels.length;
        const to = sample * pixelBytes;
        for (let pixel = 0; pixel < plane; pixel += 1)
          for (let channel = 0; channel < channels; channel += 1)
            pixels[to + pixel * channels + channel] = bytes[from + channel * plane + pixel]!;
      }
    }
    const image: Field = { name: 'image', shape: [side, side, channels], dtype: 'uint8' };
    const columns = [columnInMemory(image, directory, pixels)];
    for (const [index, name] of labels.entries()) {
      const field: Field = {
        name,
        shape: [],
        dtype: 'uint8',
        ...(await classNames(name, directory)),
      };
      columns.push(columnInMemory(field, directory, values[index]!));
    }
    const source = `${version}'s binary files in ${directory}`;
    return fileDataset({ source, count, files, columns });
  });
}

async function classNames(label: string, directory: string): Promise<Pick<Field, 'names'>> {
  for (const file of nameFiles[label]!) {
    const path = join(directory, file);
    const bytes = await readFile(path).catch(() => new Uint8Array());
    const text = decodeSettings(bytes, path, 'data-invalid');
    const names = text.split(/\r?\n/).filter((line) => line.trim() !== '');
    if (names.length > 0) return { names };
  }
  return {};
}
