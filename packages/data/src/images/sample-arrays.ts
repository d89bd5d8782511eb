/**
 * A .npy file for each sample, in folders by class, as spectrograms and embeddings are kept: the
 * field `image` or `x`, and `label`.
 */
import { createHash } from 'node:crypto';
import { readNpyHeader } from '../arrays/npy.ts';
import { readWhole, residentFile } from '../common/data-file.ts';
import { type Dataset, type Field, fieldBytes } from '../common/dataset.ts';
import { checkedField, type Column, fileDataset } from '../common/file-dataset.ts';
import type { ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import { withLabels } from './label-field.ts';

/** The array in a file, as a column with one sample. */
function columnOf({ path }: ListedFile, bytes = readWhole(path)): Column {
  const file = residentFile(path, bytes);
  const { shape, dtype, isBoolean, storedAs, offset } = readNpyHeader(file);
  const name = dtype === 'uint8' && shape.length > 1 ? 'image' : 'x';
  return {
    field: { name, shape, dtype, isUnnamed: true, ...(isBoolean && { isBoolean }) },
    file,
    offset,
    storedAs,
  };
}

const described = ({ shape, dtype }: Field): string => `${shape.join(' x ')} ${dtype}`;

export function openSampleArrays(set: SampleSet): Dataset {
  const { directory, files, notes } = set;
  const { field } = columnOf(files[0]!);
  const checked = (file: ListedFile, bytes?: Buffer): Column => {
    const column = columnOf(file, bytes);
    if (described(column.field) === described(field)) return column;
    return refuseData(
      `${file.path} holds ${described(column.field)}, but ${files[0]!.path} holds ${described(field)}. Each file is a sample: pad or cut them to one shape, or leave some out with --exclude.`,
    );
  };
  const arrays: Dataset = {
    source: `NumPy files of a sample each in ${directory}`,
    notes,
    count: files.length,
    fields: [field],
    isResident: false,
    nameOf: (id) => set.prefix + files[id]!.name,
    fileOf: (id) => files[id]!,
    stamp: ['sample arrays', directory, ...files.map(({ name, stamp }) => `${name} ${stamp}`)].join(
      '\n',
    ),
    computeSha256() {
      const hash = createHash('sha256');
      for (const file of files) {
        const bytes = readWhole(file.path);
        checked(file, bytes);
        hash.update(`${file.name}\n`).update(bytes);
      }
      return hash.digest('hex');
    },
    read(name, ids, out) {
      const size = fieldBytes(
        checkedField({ fields: [field], count: files.length }, name, ids, out),
      );
      ids.forEach((id, row) => {
        const one = fileDataset({ source: directory, count: 1, columns: [checked(files[id]!)] });
        one.read(name, Uint32Array.of(0), out.subarray(row * size, (row + 1) * size));
      });
    },
    close() {},
  };
  return withLabels(arrays, set);
}
