/**
 * Classes that are numbered as an earlier run or a recipe has them, and not in the data's own
 * order.
 */
import type { DataSpecs } from '@lockstep/shared';
import type { Dataset, Field } from './dataset.ts';
import { numbersIn } from './reading.ts';

/** The names of classes in the order of their numbers, by field. */
export type ClassOrder = Readonly<Record<string, readonly string[]>>;

/** The topic of the decision that a run has the classes of an earlier one. */
export const classOrderTopic = 'class order';

/** Numbers classes as an earlier run did. The SHA-256 that workers compare tells that. */
export function withClassOrder(dataset: Dataset, order: ClassOrder = {}): Dataset {
  if (Object.keys(order).length === 0) return dataset;
  return {
    ...renumbered(dataset, order),
    formerReading: `${dataset.formerReading ?? ''} with the classes ${JSON.stringify(order)}`,
  };
}

/**
 * Numbers categories as the recipe names them, in the fields for which it says what stands for a
 * missing one. All others are missing. In the data's own list, one sample of a new category would
 * change the numbers of all after it.
 */
export function withNamedCategories(dataset: Dataset, { data = {} }: DataSpecs): Dataset {
  const named = Object.entries(data).flatMap(([field, spec]) =>
    'range' in spec || spec.names === undefined || spec.missing === undefined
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
  const numbers = new Map<string, Int32Array>();
  const fields = dataset.fields.map((field) => {
    const names = order[field.name];
    if (names === undefined || field.names === undefined) return field;
    const indices = new Map(names.map((name, index) => [name, index]));
    numbers.set(
      field.name,
      Int32Array.from(field.names, (name) => indices.get(name) ?? -1),
    );
    return {
      ...(missing && { missing }),
      ...field,
      names,
      ...(field.vocabulary !== undefined && { vocabulary: names.length }),
    };
  });
  return {
    ...dataset,
    fields,
    read(name, ids, out, random) {
      dataset.read(name, ids, out, random);
      const own = numbers.get(name);
      if (own !== undefined)
        numbersIn('int32', out).forEach(
          (value, index, values) => (values[index] = own[value] ?? -1),
        );
    },
  };
}
