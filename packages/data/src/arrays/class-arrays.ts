/** Joins arrays that hold a class each into the fields `image` and `label`. */
import { type Dataset, distinguished, type Field, fieldBytes } from '../common/dataset.ts';
import type { DataFile } from '../common/data-file.ts';
import { checkedField, type Column, fileDataset } from '../common/file-dataset.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { counted } from '../common/wording.ts';
import type { ClassArrays } from '../specs/arrays.ts';

export interface CountedColumn extends Column {
  readonly count: number;
}

/** A test split may lack classes, and have others, which are left out. Throws `data-invalid`. */
export function joinClasses(
  source: string,
  columns: readonly CountedColumn[],
  files: readonly DataFile[],
  classes: ClassArrays,
): Dataset {
  let count = 0;
  const parts = classes.flatMap(({ array }, label) => {
    const column = columns.find(({ field }) => field.name === array);
    if (column === undefined) return [];
    const dataset = fileDataset({ source, count: column.count, columns: [column] });
    return [{ field: column.field, label, dataset, end: (count += column.count) }];
  });
  const names = classes.map(({ name }) => name);
  if (parts.length === 0)
    refuseData(
      `${source} has a split without an array for any of the classes ${shortList(names)}. Add them, or evaluate on a share of the training samples: --hold-out 0.1.`,
    );
  const { shape, dtype, isBoolean } = parts[0]!.field;
  const odd = parts.find(
    ({ field }) => field.dtype !== dtype || field.shape.join() !== shape.join(),
  );
  if (odd !== undefined)
    refuseData(
      `${odd.field.path} has another shape or type than ${parts[0]!.field.path}. Save all classes alike.`,
    );
  const image: Field = { name: 'image', shape, dtype, ...(isBoolean && { isBoolean }) };
  const fields: Field[] = [image, { name: 'label', shape: [], dtype: 'int32', names }];
  const unknown = columns.filter(({ field }) => parts.every((part) => part.field !== field));
  const summary = `Each of the ${counted(parts.length, 'array')} holds the images of a class.`;
  // `--fields` reaches only arrays of the greatest length.
  const isEven = new Set(parts.map(({ dataset }) => dataset.count)).size === 1;
  const choice = isEven ? ' --fields image=NAME reads only one of them.' : '';
  return {
    ...distinguished(
      fileDataset({ source, count, files, columns: [] }),
      `as the classes ${names.join()}`,
    ),
    fields,
    decisions: [{ topic: 'arrays', summary: summary + choice }],
    notes: unknown.map(({ field }) => `${field.path} is left out, since it is no trained class.`),
    read(name, ids, out) {
      const bytes = fieldBytes(checkedField({ fields, count }, name, ids, out));
      ids.forEach((id, row) => {
        const { field, label, dataset, end } = parts.find((part) => id < part.end)!;
        const sample = out.subarray(row * bytes, (row + 1) * bytes);
        if (name === 'label')
          new DataView(out.buffer, out.byteOffset).setInt32(4 * row, label, true);
        else dataset.read(field.name, Uint32Array.of(id - end + dataset.count), sample);
      });
    },
  };
}
