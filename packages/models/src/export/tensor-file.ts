/** Writes a file of tensors piece by piece, so that a model need not fit into memory. */
import { basename } from 'node:path';
import { elementCount, LockstepError, type Logger, writeFileAtomically } from '@lockstep/shared';
import { byteCount, type Dtype, encode, limits } from './dtypes.ts';

export interface OutputTensor {
  readonly name: string;
  /** As in PyTorch: the last axis is contiguous. */
  readonly shape: readonly number[];
  readonly dtype: Dtype;
  /** Its values, in pieces of whole rows. */
  pieces(): AsyncIterable<Float32Array> | Iterable<Float32Array>;
}

/** A file whose layout is known before any value is computed. */
export interface TensorFile {
  readonly header: Uint8Array;
  readonly tensors: readonly OutputTensor[];
  /** Where each tensor begins after the header, and last where the file ends. */
  readonly offsets: readonly number[];
}

const progressEveryMs = 10_000;

/** The offsets of tensors that follow one another, each at a multiple of `alignment`. */
export function offsetsOf(tensors: readonly OutputTensor[], alignment: number): number[] {
  const offsets = [0];
  for (const { dtype, shape } of tensors)
    offsets.push(roundUp(offsets.at(-1)! + byteCount(dtype, elementCount(shape)), alignment));
  return offsets;
}

export function roundUp(bytes: number, alignment: number): number {
  return Math.ceil(bytes / alignment) * alignment;
}

/** Writes a file, which is at `path` only when it is whole. Resolves with its size. */
export async function writeTensorFile(
  path: string,
  { header, tensors, offsets }: TensorFile,
  log: Logger,
): Promise<number> {
  const size = header.length + offsets.at(-1)!;
  let loggedMs = performance.now();
  async function* content(): AsyncIterable<Uint8Array> {
    yield header;
    for (const [index, tensor] of tensors.entries()) {
      let offset = offsets[index]!;
      for await (const piece of tensor.pieces()) {
        checkRange(tensor, piece);
        const bytes = encode(tensor.dtype, piece);
        yield bytes;
        offset += bytes.length;
      }
      // Zeros fill the gap up to the next tensor, or to the end.
      yield new Uint8Array(offsets[index + 1]! - offset);
      if (performance.now() - loggedMs < progressEveryMs) continue;
      loggedMs = performance.now();
      log.info(`Written ${Math.floor((100 * offset) / size)} % of ${basename(path)}.`);
    }
  }
  await writeFileAtomically(path, content());
  return size;
}

function checkRange({ name, dtype }: OutputTensor, values: Float32Array): void {
  const limit = limits[dtype];
  let index = 0;
  while (index < values.length && Math.abs(values[index]!) < limit) index += 1;
  const value = values[index];
  if (value === undefined) return;
  if (Number.isFinite(value))
    throw new LockstepError(
      'usage',
      `${name} holds ${value}, which ${dtype} cannot store. Add --dtype float32.`,
    );
  throw new LockstepError(
    'diverged',
    `${name} holds ${value}, so the model cannot be used. Export an earlier checkpoint with --step.`,
  );
}
