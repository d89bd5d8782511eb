/**
 * A data set that the user programs: a module given to `--data`. Its functions may block, since a
 * thread of its own calls them.
 */
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import { elementCount } from '@lockstep/shared';
import { type Dataset, type Field, idsInPortions, type Split } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { arrayTypes } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';

const whole = (maximum: number): z.ZodInt => z.int().min(1).max(maximum);
const splitSchema = z.strictObject({
  length: whole(2 ** 32 - 1),
  read: z.custom<(ids: Uint32Array) => unknown>(
    (value) => typeof value === 'function',
    'must be a function',
  ),
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits')
    .optional(),
});
const moduleSchema = z.strictObject({
  fields: z.record(
    z.string(),
    z.strictObject({
      shape: z.array(whole(2 ** 30)).max(6),
      dtype: z.enum(['uint8', 'int32', 'float32']),
    }),
  ),
  splits: z.strictObject({ train: splitSchema.optional(), test: splitSchema.optional() }),
});

/** The number of samples that are read at once to compute the SHA-256. */
const hashedSamples = 1024;

type Fail = (problem: string, cause?: unknown) => never;
/** Reads samples from the data module, as the bytes of each field by its name. */
type ReadFields = (ids: Uint32Array) => ReadonlyMap<string, Uint8Array>;

export async function openModule(path: string, split: Split): Promise<Dataset> {
  const fail: Fail = (problem, cause) => refuseData(`The data module ${path} ${problem}.`, cause);
  const loaded = await import(pathToFileURL(resolve(path)).href).catch((cause: unknown) =>
    fail(`cannot be loaded: ${(cause as Error).message.split('\n')[0]}`, cause),
  );
  const parsed = moduleSchema.safeParse((loaded as { default?: unknown }).default);
  if (!parsed.success) {
    const { path: where, message } = parsed.error.issues[0]!;
    return fail(`has a bad default export: ${where.join('.') || 'the export itself'}: ${message}`);
  }
  const own =
    parsed.data.splits[split] ??
    fail(`has no ${split} split: add splits.${split}, with length and read(ids)`);
  const fields = Object.entries(parsed.data.fields).map(([name, spec]): Field => ({
    name,
    ...spec,
  }));
  const readFields = checkedReader(fields, own.read, fail);
  return {
    source: `the data module ${path}`,
    count: own.length,
    fields,
    isResident: false,
    stamp: undefined,
    computeSha256: () => own.sha256 ?? hashAll(fields, own.length, readFields),
    read(name, ids, out) {
      checkedField({ fields, count: own.length }, name, ids, out);
      out.set(readFields(ids).get(name)!);
    },
    close() {},
  };
}

/**
 * Reads samples with the module's `read` and checks them. Keeps the last ones, since a batch reads
 * several fields of the same samples.
 */
function checkedReader(
  fields: readonly Field[],
  read: (ids: Uint32Array) => unknown,
  fail: Fail,
): ReadFields {
  let last: { readonly ids: Uint32Array; readonly bytes: ReturnType<ReadFields> } | undefined;
  return (ids) => {
    if (
      last !== undefined &&
      last.ids.length === ids.length &&
      last.ids.every((id, index) => id === ids[index])
    )
      return last.bytes;
    let returned: Readonly<Record<string, unknown>>;
    try {
      returned = (read(ids.slice()) ?? {}) as typeof returned;
    } catch (cause) {
      return fail(`failed in read: ${(cause as Error).message}`, cause);
    }
    const bytes = new Map<string, Uint8Array>();
    for (const field of fields) {
      const { name, dtype } = field;
      const value = returned[name];
      const Type = arrayTypes[dtype];
      const length = ids.length * elementCount(field.shape);
      if (!(value instanceof Type) || value.length !== length)
        return fail(
          `did not return a ${Type.name} of ${length} elements for field '${name}' of ${ids.length} samples`,
        );
      bytes.set(name, new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    }
    last = { ids: ids.slice(), bytes };
    return bytes;
  };
}

function hashAll(fields: readonly Field[], count: number, read: ReadFields): string {
  const hash = createHash('sha256').update(JSON.stringify(fields));
  for (const ids of idsInPortions(count, hashedSamples)) {
    const bytes = read(ids);
    for (const { name } of fields) hash.update(bytes.get(name)!);
  }
  return hash.digest('hex');
}
