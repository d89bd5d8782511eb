import type { FileHandle } from 'node:fs/promises';
import {
  elementCount,
  explain,
  flatFromLittleEndian,
  float16Table,
  readAt,
  valueIn,
  withFile,
} from '@lockstep/shared';
import { z } from 'zod';
import type { NamedWeight } from './named-weight.ts';
import { invalid, sizeOf, unreadable } from './source-file.ts';

const offset = z.int().min(0);
const tensor = z.object({
  dtype: z.string().max(16),
  shape: z.array(offset).max(16),
  data_offsets: z.tuple([offset, offset]),
});
const header = z.record(z.string().max(1024), tensor);
type Header = z.infer<typeof header>;

const lengthBytes = 8;
/** The longest header that the format allows. */
const maximumHeaderBytes = 100_000_000;

/**
 * The size of a number in each type in which weights are read. Tensors of other types may be in the
 * file if they are not asked for.
 */
const numberBytes: Readonly<Record<string, number>> = { F32: 4, F16: 2, BF16: 2 };

/** Where a tensor lies in a safetensors file. */
export interface StoredTensor {
  readonly name: string;
  readonly path: string;
  /** Its type as the format names it: `F32`, `BF16`, `I64`. */
  readonly dtype: string;
  readonly shape: readonly number[];
  /** Position of its first byte in the file. */
  readonly start: number;
  readonly bytes: number;
}

/**
 * Lists the tensors of a file, which holds the length of a header, the header in JSON, then the
 * numbers of all tensors, without gaps (https://github.com/huggingface/safetensors). Reads only the
 * header.
 *
 * @example
 * const names = (await listTensors('model.safetensors')).map(({ name }) => name);
 */
export async function listTensors(path: string): Promise<StoredTensor[]> {
  const size = await sizeOf(path);
  const { tensors, start } = await withFile(path, 'r', (file) =>
    readHeader(path, file, size),
  ).catch((error: Error) => unreadable(path, error));
  return Object.entries(tensors).map(
    ([
      name,
      {
        dtype,
        shape,
        data_offsets: [begin, end],
      },
    ]) => ({ name, path, dtype, shape, start: start + begin, bytes: end - begin }),
  );
}

/**
 * Throws `init-invalid` unless a tensor holds floats of a type that weights are read from, as many
 * as its shape says.
 */
export function checkTensor({ name, path, dtype, shape, bytes }: StoredTensor): void {
  const bytesEach = numberBytes[dtype];
  if (bytesEach === undefined)
    invalid(path, `'${name}' has the dtype ${dtype}, and only F32, F16 and BF16 are supported`);
  if (bytes !== bytesEach * elementCount(shape))
    invalid(
      path,
      `'${name}' has ${bytes} bytes, which does not match the dtype ${dtype} and the shape [${shape.join(', ')}]`,
    );
}

/** Reads the bytes of a tensor of floats, as they are stored, into a buffer of their own. */
function readTensor(stored: StoredTensor): Promise<Buffer> {
  checkTensor(stored);
  return readRange(stored.path, stored.start, stored.bytes);
}

/** Reads so many bytes of a file. Throws `init-invalid`. */
export function readRange(path: string, start: number, length: number): Promise<Buffer> {
  return withFile(path, 'r', (file) => readBytes(path, file, start, length)).catch((error: Error) =>
    unreadable(path, error),
  );
}

/**
 * Reads weights as float32. `nameOf`: the name of the weight that a tensor holds; undefined for one
 * that is not wanted.
 */
export async function readSafetensors(
  path: string,
  nameOf: (tensor: string) => string | undefined,
): Promise<NamedWeight[]> {
  const weights: NamedWeight[] = [];
  for (const stored of await listTensors(path)) {
    const name = nameOf(stored.name);
    if (name !== undefined)
      weights.push({
        name,
        shape: stored.shape,
        values: float32Of(stored.dtype, await readTensor(stored)),
      });
  }
  return weights;
}

/**
 * Converts the bytes of a tensor to float32, which is exact. For `F32` the result shares their
 * memory.
 *
 * @example
 * float32Of('BF16', Buffer.of(0x80, 0x3f)); // [1]
 */
export function float32Of(dtype: string, bytes: Buffer): Float32Array {
  if (dtype === 'F32') return flatFromLittleEndian(bytes);
  const halves = new Uint16Array(bytes.buffer, bytes.byteOffset, bytes.length / 2);
  // A bfloat16 is the upper half of a float32.
  if (dtype === 'BF16') {
    const words = new Int32Array(halves.length);
    for (let index = 0; index < words.length; index += 1) words[index] = halves[index]! << 16;
    return new Float32Array(words.buffer);
  }
  // Without TF.js, which also decodes float16 but takes twice the memory, and which the coordinator
  // does not load otherwise.
  const values = float16Table();
  const numbers = new Float32Array(halves.length);
  for (let index = 0; index < halves.length; index += 1) numbers[index] = values[halves[index]!]!;
  return numbers;
}

/**
 * Reads and checks the header. `start`: where the numbers begin. The tensors must fill the rest of
 * the file.
 */
async function readHeader(
  path: string,
  file: FileHandle,
  size: number,
): Promise<{ readonly tensors: Header; readonly start: number }> {
  if (size < lengthBytes) invalid(path, `it has ${size} bytes, too few for a safetensors file`);
  const length = Number((await readBytes(path, file, 0, lengthBytes)).readBigUInt64LE());
  const start = lengthBytes + length;
  if (length > maximumHeaderBytes || start > size)
    invalid(
      path,
      `it is truncated, or not a safetensors file: its header would have ${length} bytes, and the file has ${size}`,
    );
  const tensors = parseHeader(path, await readBytes(path, file, lengthBytes, length));
  const inOrder = Object.entries(tensors)
    .map(([name, { data_offsets: offsets }]) => [name, ...offsets] as const)
    .toSorted((one, other) => one[1] - other[1] || one[2] - other[2]);
  let previousEnd = 0;
  for (const [name, begin, end] of inOrder) {
    if (begin !== previousEnd || end < begin)
      invalid(
        path,
        `its header is damaged: the tensor '${name}' takes the bytes ${begin} to ${end}, but the previous tensor ends at ${previousEnd}`,
      );
    previousEnd = end;
  }
  if (start + previousEnd !== size)
    invalid(
      path,
      `it has ${size} bytes, but its header says ${start + previousEnd}: it is truncated or damaged, so fetch it again`,
    );
  return { tensors, start };
}

function parseHeader(path: string, bytes: Buffer): Header {
  // `__metadata__` holds notes of the program that wrote the file.
  const value = valueIn(bytes.toString(), (key, field) =>
    key === '__metadata__' ? undefined : field,
  );
  if (value === undefined)
    invalid(path, 'it is damaged, or not a safetensors file: its header is not JSON');
  const checked = header.safeParse(value);
  return checked.success
    ? checked.data
    : invalid(path, `its header is damaged: ${explain(checked.error)}`);
}

async function readBytes(
  path: string,
  file: FileHandle,
  start: number,
  length: number,
): Promise<Buffer> {
  const bytes = await readAt(file, start, start + length);
  return bytes.length === length
    ? bytes
    : invalid(path, 'the file became shorter while it was read');
}
