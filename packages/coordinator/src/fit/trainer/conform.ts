/** Gives batches the types and shapes of a call's first one, which are those that workers take. */
import { type LayersModel, LockstepError, type Tf } from '@lockstep/shared';
import { differ, realLossProbe, runProbe } from '../copy/probes.ts';
import type { Field, Rows } from '../script/rows.ts';

const formOf = ({ dtype, shape }: Field): string => `${dtype} [${['n', ...shape].join(', ')}]`;

/** Gives a field's numbers the wanted type and shape. Undefined if they do not fit those. */
function convert(field: Field, { dtype, shape }: Field): Field | undefined {
  // As `model.fit` does, `readTensors` makes [n, 1] of [n]. A dataset's batches stay as they are.
  const sizesOf = (sizes: readonly number[]): string => sizes.join() || '1';
  if (sizesOf(field.shape) !== sizesOf(shape)) return undefined;
  const values = new (dtype === 'int32' ? Int32Array : Float32Array)(field.values);
  const isExact = values.every((value, index) => Object.is(value + 0, field.values[index]! + 0));
  return isExact ? { name: field.name, dtype, shape, values } : undefined;
}

/** The batches of tensors share their fields, which are converted once. */
const converted = new WeakMap<readonly Field[], readonly Field[]>();

/**
 * Throws `data-invalid` for a batch that has other numbers, or another loss, in the wanted form.
 */
export function conform(tf: Tf, model: LayersModel, wanted: readonly Field[], rows: Rows): Rows {
  const { fields, ids } = rows;
  const isOther = (field: Field, index: number): boolean =>
    formOf(field) !== formOf(wanted[index]!);
  if (fields === wanted || !fields.some(isOther)) return rows;
  const refuse = (index: number): never => {
    throw new LockstepError(
      'data-invalid',
      `All batches of a call need the same types and shapes, validation included: one has ${formOf(fields[index]!)} where the first had ${formOf(wanted[index]!)}. Pad sequences to one length, and give tensors one type and rank.`,
    );
  };
  if (!converted.has(fields)) {
    const made = fields.map((field, index) =>
      isOther(field, index) ? (convert(field, wanted[index]!) ?? refuse(index)) : field,
    );
    // A loss may broadcast [n] against [n, 1].
    const [given = new Float32Array(), now = new Float32Array()] = [fields, made].map((each) =>
      runProbe(tf, realLossProbe(tf, model, { fields: each, ids }), ids.length),
    );
    if (given.some((value, index) => now[index] === undefined || differ(value, now[index])))
      refuse(fields.findLastIndex(isOther));
    converted.set(fields, made);
  }
  return { fields: converted.get(fields)!, ids };
}
