import type { DataSpecs } from '@lockstep/shared';
import type { Dataset } from './dataset.ts';
import { numbersIn } from './reading.ts';

/**
 * Numbers categories as the recipe names them, in the fields for which it says what stands for a missing one. All others are missing. In the
 * data's own list, one sample of a new category would change the numbers of all after it.
 */
export function withNamedCategories(dataset: Dataset, { data = {} }: DataSpecs): Dataset {
  const numbers = new Map<string, Int32Array>();
  const fields = dataset.fields.map((field) => {
    const spec = data[field.name];
    if (field.names === undefined || spec === undefined || 'range' in spec || spec.names === undefined || spec.missing === undefined)
      return field;
    const indices = new Map(spec.names.map((name, index) => [name, index]));
    numbers.set(
      field.name,
      Int32Array.from(field.names, (name) => indices.get(name) ?? -1),
    );
    return { ...field, names: spec.names, missing: field.missing ?? { line: 0, count: 0 } };
  });
  return {
    ...dataset,
    fields,
    read(name, ids, out, random) {
      dataset.read(name, ids, out, random);
      const own = numbers.get(name);
      if (own !== undefined) numbersIn('int32', out).forEach((value, index, values) => (values[index] = own[value] ?? -1));
    },
  };
}
