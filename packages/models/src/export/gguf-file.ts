/**
 * The layout of a GGUF file, version 3 (https://github.com/ggml-org/ggml/blob/master/docs/gguf.md).
 * Pure.
 */
import type { Dtype } from './dtypes.ts';
import { offsetsOf, type OutputTensor, roundUp, type TensorFile } from './tensor-file.ts';

/**
 * A value of the metadata. llama.cpp refuses a number of another type than it expects; a bare
 * number is a uint32.
 */
export type GgufValue =
  | string
  | boolean
  | number
  | readonly string[]
  | { readonly float32: number | readonly number[] }
  | { readonly int32: readonly number[] };

/** Keys whose value is undefined are left out. */
export type GgufMetadata = Readonly<Record<string, GgufValue | undefined>>;

const version = 3;
const alignment = 32;
const valueTypes = { uint32: 4, int32: 5, float32: 6, boolean: 7, string: 8, array: 9 } as const;
/**
 * The numbers of a type as that of a tensor (`ggml_type`), and as that of most of a file
 * (`llama_ftype`).
 */
const typeNumbers: Readonly<Record<Dtype, { readonly tensor: number; readonly file: number }>> = {
  float32: { tensor: 0, file: 0 },
  float16: { tensor: 1, file: 1 },
  q8_0: { tensor: 8, file: 7 },
  bfloat16: { tensor: 30, file: 32 },
};

/** Lays out a GGUF file with this metadata and these tensors. `dtype`: the type of most tensors. */
export function ggufFile(
  metadata: GgufMetadata,
  tensors: readonly OutputTensor[],
  dtype: Dtype,
): TensorFile {
  const all = {
    ...metadata,
    'general.file_type': typeNumbers[dtype].file,
    'general.quantization_version': 2,
  };
  const entries = Object.entries<GgufValue | undefined>(all).flatMap(([key, value]) =>
    value === undefined ? [] : [Buffer.concat([string(key), valueOf(value)])],
  );
  const offsets = offsetsOf(tensors, alignment);
  const descriptions = tensors.flatMap(({ name, shape, dtype: own }, index) => {
    // GGUF names the contiguous axis first.
    const axes = shape.toReversed().map(uint64);
    return [
      string(name),
      uint32(shape.length),
      ...axes,
      uint32(typeNumbers[own].tensor),
      uint64(offsets[index]!),
    ];
  });
  const header = Buffer.concat([
    Buffer.from('GGUF'),
    uint32(version),
    uint64(tensors.length),
    uint64(entries.length),
    ...entries,
    ...descriptions,
  ]);
  return { header: Buffer.concat([header], roundUp(header.length, alignment)), tensors, offsets };
}

function valueOf(value: GgufValue): Buffer {
  const one = (type: keyof typeof valueTypes, bytes: Buffer): Buffer =>
    Buffer.concat([uint32(valueTypes[type]), bytes]);
  const list = (type: keyof typeof valueTypes, length: number, bytes: Buffer): Buffer =>
    one('array', one(type, Buffer.concat([uint64(length), bytes])));
  if (typeof value === 'string') return one('string', string(value));
  if (typeof value === 'boolean') return one('boolean', Buffer.of(Number(value)));
  if (typeof value === 'number') return one('uint32', uint32(value));
  if ('int32' in value)
    return list('int32', value.int32.length, Buffer.from(Int32Array.from(value.int32).buffer));
  if (!('float32' in value)) return list('string', value.length, Buffer.concat(value.map(string)));
  const floats = Buffer.from(Float32Array.from([value.float32].flat()).buffer);
  return typeof value.float32 === 'number'
    ? one('float32', floats)
    : list('float32', value.float32.length, floats);
}

const uint32 = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer);
const uint64 = (value: number): Buffer => Buffer.from(BigUint64Array.of(BigInt(value)).buffer);

function string(text: string): Buffer {
  const bytes = Buffer.allocUnsafe(8 + Buffer.byteLength(text));
  bytes.writeBigUInt64LE(BigInt(bytes.write(text, 8)));
  return bytes;
}
