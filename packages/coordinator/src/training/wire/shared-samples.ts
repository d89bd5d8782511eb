/**
 * Puts all training samples into shared memory, once. Workers of this host take their batches from
 * there, or keep a copy on their GPU, and messages only say where in the stream a batch begins.
 */
import type { Carriers, Chunked, Welcome } from '@lockstep/shared';
import type { SampleTable } from '../data/batches.ts';

/** Bytes that are read between two pauses. */
const partBytes = 2 ** 22;

/** Returns the field `samples` of a WELCOME. Undefined if memory ran out. */
export function* shareSamples(
  { count, inputs, read }: SampleTable,
  { publish }: Pick<Carriers, 'publish'>,
): Chunked<Welcome['samples']> {
  const slots = [];
  for (const input of inputs) {
    const { name, rowBytes } = input;
    const partRows = Math.ceil(partBytes / rowBytes);
    const length = Math.ceil((count * rowBytes) / 4);
    const slot = yield* publish(`all samples of ${name}`, length, function* (flat) {
      for (let first = 0; first < count; first += partRows) {
        const ids = new Uint32Array(Math.min(partRows, count - first));
        // `map` of a typed array is many times slower.
        for (let at = 0; at < ids.length; at += 1) ids[at] = first + at;
        const start = flat.byteOffset + first * rowBytes;
        read(input, ids, new Uint8Array(flat.buffer, start, ids.length * rowBytes));
        yield;
      }
    });
    if (slot === undefined) return undefined;
    slots.push({ name, slot });
  }
  return { count, inputs: slots };
}
