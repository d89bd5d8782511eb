/**
 * Reads the header of a GGUF file (https://github.com/ggml-org/ggml/blob/master/docs/gguf.md): its
 * metadata, and where its tensors lie.
 */
import { stat } from 'node:fs/promises';
import { elementCount, free, readAt, withFile } from '@lockstep/shared';
import { blockTypes } from './ggml-blocks.ts';
import type { StoredTensor } from './safetensors.ts';
import { invalid, sizeOf, unreadable } from './source-file.ts';

export type GgufEntry = string | number | boolean | readonly GgufEntry[];

export interface GgufHeader {
  readonly path: string;
  readonly metadata: ReadonlyMap<string, GgufEntry>;
  /** By their names in the file. Shapes have the contiguous axis last. */
  readonly tensors: readonly StoredTensor[];
}

/** The names of ggml's types, by their numbers. */
const typeNames = (
  'F32 F16 Q4_0 Q4_1 Q4_2 Q4_3 Q5_0 Q5_1 Q8_0 Q8_1 Q2_K Q3_K Q4_K Q5_K Q6_K Q8_K IQ2_XXS IQ2_XS IQ3_XXS IQ1_S IQ4_NL IQ3_S IQ2_S IQ4_XS ' +
  'I8 I16 I32 I64 F64 IQ1_M BF16 Q4_0_4_4 Q4_0_4_8 Q4_0_8_8 TQ1_0 TQ2_0 IQ4_NL_4_4 IQ4_NL_4_8 IQ4_NL_8_8 MXFP4'
).split(' ');
const floatBytes: Readonly<Record<string, number>> = { F32: 4, F16: 2, BF16: 2 };

/** The longest header that is read. With the largest vocabularies, it has 15 MB. */
const maximumHeaderBytes = 2 ** 26;

/**
 * Whether a path holds a GGUF file. Its first bytes tell: those in Ollama's store have no
 * extension.
 */
export async function isGguf(path: string): Promise<boolean> {
  // Opening a pipe would wait for its writer.
  if ((await stat(path).catch(() => undefined))?.isFile() !== true) return false;
  const magic = await withFile(path, 'r', (file) => readAt(file, 0, 4)).catch(() => undefined);
  return magic?.toString('latin1') === 'GGUF';
}

/**
 * Reads the header of a GGUF file. Throws `init-invalid` for a damaged file, and for one with a
 * type of numbers that is not read.
 */
export async function readGguf(path: string): Promise<GgufHeader> {
  const size = await sizeOf(path);
  const head = await withFile(path, 'r', (file) =>
    readAt(file, 0, Math.min(size, maximumHeaderBytes)),
  ).catch((error: Error) => unreadable(path, error));
  const damaged = (what: string): never =>
    invalid(path, `${what}: it is truncated or damaged, so fetch it again`);
  const reader = createReader(head, damaged);
  const [, version] = [reader.uint32(), reader.uint32()];
  if (version !== 2 && version !== 3)
    invalid(
      path,
      `it has GGUF version ${version}, and only little-endian files of version 2 and 3 are supported`,
    );
  const tensorCount = reader.count();
  const entryCount = reader.count();
  const metadata = new Map(
    Array.from(
      { length: entryCount },
      () => [reader.string(), reader.value(reader.uint32())] as const,
    ),
  );
  const described = Array.from({ length: tensorCount }, () => {
    const name = reader.string();
    const rank = reader.uint32();
    if (rank < 1 || rank > 4) damaged(`'${name}' has ${rank} axes`);
    return {
      name,
      shape: Array.from({ length: rank }, reader.uint64).toReversed(),
      type: reader.uint32(),
      offset: reader.uint64(),
    };
  });
  const alignment = Number(metadata.get('general.alignment') ?? 32);
  if (!Number.isInteger(alignment) || alignment < 1)
    damaged(`its tensors have the invalid alignment of ${alignment} bytes`);
  const dataStart = alignment * Math.ceil(reader.position() / alignment);
  const tensors = described.map(({ name, shape, type, offset }): StoredTensor => {
    const dtype = typeNames[type] ?? `number ${type}`;
    const { blockLength, blockBytes } = blockTypes[dtype] ?? {
      blockLength: 1,
      blockBytes: floatBytes[dtype] ?? refuseType(path, name, dtype),
    };
    if (shape.at(-1)! % blockLength !== 0)
      damaged(`the rows of '${name}' are not a whole number of ${dtype} blocks`);
    const start = dataStart + offset;
    const bytes = (elementCount(shape) / blockLength) * blockBytes;
    if (start + bytes > size)
      damaged(`the file has ${size} bytes, but the tensor '${name}' ends at byte ${start + bytes}`);
    return { name, path, dtype, shape, start, bytes };
  });
  free(head);
  return { path, metadata, tensors };
}

function refuseType(path: string, name: string, dtype: string): never {
  const known = [...Object.keys(floatBytes), ...Object.keys(blockTypes)].join(', ');
  return invalid(
    path,
    `'${name}' has the dtype ${dtype}, and only ${known} are supported. Use the model's file in Q4_K_M or Q8_0`,
  );
}

function createReader(head: Buffer, damaged: (what: string) => never) {
  let position = 0;
  /** Moves on by so many bytes, and returns where they begin. */
  const take = (bytes: number): number =>
    (position += bytes) > head.length ? damaged('its header is incomplete') : position - bytes;
  const uint32 = (): number => head.readUInt32LE(take(4));
  const uint64 = (): number => Number(head.readBigUInt64LE(take(8)));
  /** A number of things that follow, each of at least a byte. */
  const count = (): number => {
    const found = uint64();
    return found > head.length - position ? damaged('its header is incomplete') : found;
  };
  const string = (): string => head.toString('utf8', take(count()), position);
  const list = (): GgufEntry[] => {
    const type = uint32();
    return type === listType
      ? damaged('its metadata has a nested array, which is not supported')
      : Array.from({ length: count() }, () => value(type));
  };
  /** By the numbers of the types of values. */
  const readers: readonly (() => GgufEntry)[] = [
    () => head.readUInt8(take(1)),
    () => head.readInt8(take(1)),
    () => head.readUInt16LE(take(2)),
    () => head.readInt16LE(take(2)),
    uint32,
    () => head.readInt32LE(take(4)),
    () => head.readFloatLE(take(4)),
    () => head.readUInt8(take(1)) !== 0,
    string,
    list,
    uint64,
    () => Number(head.readBigInt64LE(take(8))),
    () => head.readDoubleLE(take(8)),
  ];
  const listType = readers.indexOf(list);
  const value = (type: number): GgufEntry =>
    readers[type]?.() ?? damaged(`its header has a value of the unknown type ${type}`);
  return { uint32, uint64, count, string, value, position: (): number => position };
}
