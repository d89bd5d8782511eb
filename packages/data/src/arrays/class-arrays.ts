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

/** A test split may lack classes, and have others, whose label is -1. Throws `data-invalid`. */
export function joinClasses(
  source: string,
  columns: readonly CountedColumn[],
  files: readonly DataFile[],
  classes: ClassArrays,
): Dataset {
  let count = 0;
  const partOf = (column: CountedColumn, label: number) => {
    const dataset = fileDataset({ source, count: column.count, columns: [column] });
    return { field: column.field, label, dataset, end: (count += column.count) };
  };
  const parts = classes.flatMap(({ array }, label) => {
    const column = columns.find(({ field }) => field.name === array);
    return column === undefined ? [] : [partOf(column, label)];
  });
  const names = classes.map(({ name }) => name);
  if (parts.length === 0)
    refuseData(
      `${source} has a split without an array for any of the classes ${shortList(names)}. Add them, or evaluate on a share of the training samples: --hold-out 0.1.`,
    );
  const { shape, dtype, isBoolean } = parts[0]!.field;
  const odd = parts.find(({ field }) => !areAlike(field, parts[0]!.field));
  if (odd !== undefined)
    refuseData(
      `${odd.field.path} has another shape or type than ${parts[0]!.field.path}. Save all classes alike.`,
    );
  const image: Field = { name: 'image', shape, dtype, ...(isBoolean && { isBoolean }) };
  const others = columns.filter(({ field }) => parts.every((part) => part.field !== field));
  const untrained = others.filter(({ field }) => areAlike(field, image));
  parts.push(...untrained.map((column) => partOf(column, -1)));
  const unknown = untrained.length > 0 && ({ hasUnknownClasses: true } as const);
  const fields: Field[] = [image, { name: 'label', shape: [], dtype: 'int32', names, ...unknown }];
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
    notes: others.map(({ field }) => noteUntrained(field, image)),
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

const areAlike = (one: Field, other: Field): boolean =>
  one.dtype === other.dtype && one.shape.join() === other.shape.join();

const noteUntrained = (field: Field, image: Field): string =>
  `${field.path} ${areAlike(field, image) ? 'counts as wrong answers' : 'is left out'}, since it is no trained class.`;
