/** Samples of a script, read from its tensors into plain arrays. */
import {
  elementCount,
  type LayersModel,
  LockstepError,
  type NumberSpec,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Rows as Range } from '../../training/data/batches.ts';
import { internalsOf } from './script-tf.ts';

export interface Field extends Pick<NumberSpec, 'shape' | 'dtype'> {
  /** `x0`, ... for inputs, `y0`, ... for targets, and `w0`, ... for their class weights. */
  readonly name: string;
  readonly values: Float32Array | Int32Array;
  /** The first samples, at most `headLength`, as nested lists, which TF.js has made. Only if asked for. */
  readonly head?: readonly unknown[];
}

export const headLength = 8;
/** Lists are slow, so a head of large samples is shorter. */
const mostHeadElements = 2 ** 16;

/** Some samples of these fields. */
export interface Rows {
  readonly fields: readonly Field[];
  readonly ids: Uint32Array;
}

export const sliceRows = ({ fields, ids }: Rows, start: number, end?: number): Rows => ({
  fields,
  ids: ids.subarray(start, end),
});

/** Undefined if the fields have just these samples in this order, as for a batch of a dataset. */
export function indicesInData({ fields: [field], ids }: Rows): Uint32Array | undefined {
  const count = field!.values.length / elementCount(field!.shape);
  return count > ids.length || ids.some((id, at) => id !== at % count) ? ids : undefined;
}

export const withoutClassWeights = (fields: readonly Field[]): Field[] =>
  fields.filter(({ name }) => !name.startsWith('w'));

export const specsOf = (fields: readonly Field[]): Record<string, NumberSpec> =>
  Object.fromEntries(fields.map(({ name, shape, dtype }) => [name, { shape, dtype }]));

export const sampleBytesOf = (fields: readonly Field[]): number =>
  fields.reduce((sum, { shape }) => sum + 4 * elementCount(shape), 0);

/** Without `isCopied`, the values may be the arrays that the script has made the tensors from. */
export async function rowsOf(
  tf: Tf,
  tensors: Readonly<Record<string, readonly (Tensor | null)[]>>,
  { isCopied = false, hasHead = false } = {},
): Promise<Rows> {
  const count = tensors['x']![0]!.shape[0];
  const fields: Field[] = [];
  for (const [kind, list] of Object.entries(tensors))
    for (const [index, tensor] of list.entries()) {
      if (tensor === null) continue;
      const { shape, dtype } = tensor;
      if (shape[0] !== count || count === 0 || dtype === 'string' || dtype === 'complex64')
        throw new LockstepError(
          'data-invalid',
          `Inputs and targets must be numbers, with the same count of samples above 0. One is ${dtype} of shape [${shape.join(', ')}], and the first input has ${count} samples.`,
        );
      const read = await tensor.data();
      // After a cast, the `cpu` backend still answers with an array of the former type.
      const Values = dtype === 'int32' ? Int32Array : Float32Array;
      const values = read instanceof Values && !isCopied ? read : new Values(read);
      fields.push({
        name: `${kind}${index}`,
        shape: shape.slice(1),
        dtype: dtype === 'int32' ? dtype : 'float32',
        values,
        ...(hasHead && { head: await headOf(tf, tensor) }),
      });
    }
  return { fields, ids: Uint32Array.from({ length: count }, (_, id) => id) };
}

async function headOf(tf: Tf, tensor: Tensor): Promise<unknown[]> {
  const fitting = Math.ceil(mostHeadElements / elementCount(tensor.shape.slice(1)));
  const head = tf.slice(tensor, 0, Math.min(headLength, fitting, tensor.shape[0]));
  try {
    return (await head.array()) as unknown[];
  } finally {
    head.dispose();
  }
}

export interface Reading {
  /** Whether the fields get a `head`. */
  readonly hasHead?: boolean;
  readonly sampleWeight?: unknown;
  readonly classWeight?: unknown;
}

/** Reads inputs and targets with the checks and the reshaping of `model.fit`. */
export async function readTensors(
  tf: Tf,
  model: LayersModel,
  [inputs, targets]: readonly unknown[],
  { sampleWeight, classWeight, hasHead = false }: Reading = {},
): Promise<Rows> {
  const [x, y, w] = await internalsOf(model).standardizeUserData(
    inputs,
    targets,
    sampleWeight,
    classWeight,
    false,
  );
  try {
    return await rowsOf(tf, { x, y, w: w ?? [] }, { hasHead });
  } finally {
    const given = tf.tensor_util.getTensorsInContainer([inputs, targets] as Tensor[]);
    for (const tensor of [...x, ...y, ...(w ?? [])])
      if (tensor !== null && !given.includes(tensor)) tensor.dispose();
  }
}

/** Reads and disposes a batch of a dataset. As in `model.fitDataset`, nothing is reshaped. */
export async function readBatch(
  tf: Tf,
  model: LayersModel,
  batch: unknown,
  { classWeight, hasHead = false }: Reading = {},
): Promise<Rows> {
  const listed = (key: 'xs' | 'ys', names: readonly string[]): Tensor[] => {
    const given = (batch as Record<string, Record<string, unknown> | undefined>)[key];
    const list =
      given instanceof tf.Tensor || Array.isArray(given)
        ? [given].flat()
        : names.map((name) => given?.[name]);
    if (list.length === names.length && list.every((each) => each instanceof tf.Tensor))
      return list as Tensor[];
    throw new LockstepError(
      'data-invalid',
      `A batch of the dataset must be { xs, ys }, and its ${key} must have a tensor for each of ${names.join(', ')}.`,
    );
  };
  const x = listed('xs', model.inputNames);
  const y = listed('ys', model.outputNames);
  try {
    // Batches are read ahead, and a generator may fill the same array for the next one.
    const { fields, ids } = await rowsOf(tf, { x, y }, { isCopied: true, hasHead });
    const weighted = classWeight
      ? (await readTensors(tf, model, [x, y], { classWeight })).fields
      : [];
    return { fields: [...fields, ...weighted.slice(fields.length)], ids };
  } finally {
    tf.dispose([x, y]);
  }
}

/** Copies these ranges of the samples to `memory`, field by field, as WORK has them. */
export function gather(
  { fields, ids }: Rows,
  ranges: readonly Range[],
  memory: Uint8Array,
): Uint8Array {
  let end = 0;
  for (const { shape, values } of fields) {
    const bytes = new Uint8Array(values.buffer, values.byteOffset, values.byteLength);
    const size = 4 * elementCount(shape);
    for (const range of ranges)
      for (const id of ids.subarray(range.start, range.end)) {
        memory.set(bytes.subarray(id * size, (id + 1) * size), end);
        end += size;
      }
  }
  return memory.subarray(0, end);
}

/** Joins batches whose fields have the same forms. Their values are copied unless they share them. */
export function joinRows(batches: readonly Rows[]): Rows {
  const { fields } = batches[0]!;
  const ids = new Uint32Array(batches.reduce((sum, rows) => sum + rows.ids.length, 0));
  if (batches.every((rows) => rows.fields === fields)) {
    let end = 0;
    for (const rows of batches) ids.set(rows.ids, (end += rows.ids.length) - rows.ids.length);
    return { fields, ids };
  }
  const join = ({ name, shape, dtype }: Field, index: number): Field => {
    const values = new (dtype === 'int32' ? Int32Array : Float32Array)(
      ids.length * elementCount(shape),
    );
    let memory = new Uint8Array(values.buffer);
    for (const rows of batches) {
      const own = { ...rows, fields: [rows.fields[index]!] };
      memory = memory.subarray(gather(own, [{ start: 0, end: rows.ids.length }], memory).length);
    }
    return { name, shape, dtype, values };
  };
  return { fields: fields.map(join), ids: ids.map((_, id) => id) };
}

/** Makes a tensor of each field of these samples, by its name. */
export function tensorsOf(tf: Tf, rows: Rows): Record<string, Tensor> {
  const { length } = rows.ids;
  const tensorOf = (field: Field): Tensor => {
    const memory = new Uint8Array(length * sampleBytesOf([field]));
    gather({ ...rows, fields: [field] }, [{ start: 0, end: length }], memory);
    const values =
      field.dtype === 'int32' ? new Int32Array(memory.buffer) : new Float32Array(memory.buffer);
    return tf.tensor(values, [length, ...field.shape], field.dtype);
  };
  return Object.fromEntries(rows.fields.map((field) => [field.name, tensorOf(field)]));
}
