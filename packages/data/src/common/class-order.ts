/**
 * Classes that are numbered as an earlier run or a recipe has them, and not in the data's own
 * order.
 */
import { className, type DataSpecs } from '@lockstep/shared';
import type { Dataset, Field } from './dataset.ts';
import { readLabelNumbers } from './label-values.ts';
import { numbersIn, readField } from './reading.ts';

/** The names of classes in the order of their numbers, by field. */
export type ClassOrder = Readonly<Record<string, readonly string[]>>;

/** The topic of the decision that a run has the classes of an earlier one. */
export const classOrderTopic = 'class order';

/** Numbers classes as an earlier run did. The SHA-256 that workers compare tells that. */
export function withClassOrder(dataset: Dataset, order: ClassOrder = {}): Dataset {
  if (Object.keys(order).length === 0) return dataset;
  const ofLastValues = dataset.fields.flatMap(({ name, lastValueField }) =>
    lastValueField && Object.hasOwn(order, name) ? [[lastValueField, order[name]!] as const] : [],
  );
  return {
    ...renumbered(dataset, { ...order, ...Object.fromEntries(ofLastValues) }),
    classOrder: JSON.stringify(order),
  };
}

/**
 * Numbers categories as the recipe names them, in the fields for which it says what stands for a
 * missing one. All others are missing. In the data's own list, one sample of a new category would
 * change the numbers of all after it.
 */
export function withNamedCategories(dataset: Dataset, { data = {} }: DataSpecs): Dataset {
  const hasNames = (field: string): boolean =>
    dataset.fields.some(({ name, names }) => name === field && names !== undefined);
  const named = Object.entries(data).flatMap(([field, spec]) =>
    !hasNames(field) || 'range' in spec || spec.names === undefined || spec.missing === undefined
      ? []
      : [[field, spec.names] as const],
  );
  return renumbered(dataset, Object.fromEntries(named), { line: 0, count: 0 });
}

/**
 * Numbers the classes of fields anew. One that `order` does not name is missing. `missing`: for
 * fields that had no missing values.
 */
function renumbered(dataset: Dataset, order: ClassOrder, missing?: Field['missing']): Dataset {
  const readers = new Map<string, (ids: Uint32Array, random?: Uint32Array) => number[]>();
  const fields = dataset.fields.map((field): Field => {
    const names = Object.hasOwn(order, field.name) ? order[field.name] : undefined;
    if (names === undefined) return field;
    const indices = new Map(names.map((name, index) => [name, index]));
    const own = field.names?.map((name) => indices.get(name));
    readers.set(field.name, (ids, random) =>
      own === undefined
        ? readLabelNumbers(dataset, field, ids).map(
            (value) => indices.get(className(field, value)) ?? -1,
          )
        : Array.from(readField(dataset, field, ids, random), (value) => own[value] ?? -1),
    );
    const { values: _inFormerOrder, ...kept } = field;
    return {
      ...(missing && { missing }),
      ...kept,
      dtype: 'int32',
      ...(own === undefined && { shape: [] }),
      names,
      ...(field.vocabulary !== undefined && { vocabulary: names.length }),
    };
  });
  return {
    ...dataset,
    fields,
    read(name, ids, out, random) {
      const reader = readers.get(name);
      if (reader === undefined) dataset.read(name, ids, out, random);
      else numbersIn('int32', out).set(reader(ids, random));
    },
  };
}
