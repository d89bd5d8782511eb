/**
 * Lets kernels work in place on shared memory. WebAssembly reaches only its own memory, so the
 * system maps the shared pages a second time, into a window there. That saves copying each block in
 * and out, which is a fifth of a round's arithmetic.
 *
 * Only short arrays get a window. Long ones are shared among threads, which wait for memory anyway.
 */
import { partLength } from '../chunked.ts';

/**
 * Maps the pages of `source` over those of `target`; without it, private ones. Returns whether it
 * could.
 */
export type MapAgain = (target: Uint8Array, source?: Uint8Array) => boolean;

/** Windows begin and end at multiples of this: no system has larger pages. */
const pageBytes = 65_536;
const windowBytes = 4 * partLength + pageBytes;
/** One for the sums of each worker of a host, and one for weights. Further arrays are copied. */
const windowCount = 17;

/** The address space that the windows of one memory take. */
export const windowsBytes = windowCount * windowBytes;

const mappers = new WeakMap<ArrayBufferLike, MapAgain>();

/** Declares that a buffer is shared memory, which begins with a page. */
export function allowWindows(buffer: ArrayBufferLike, mapAgain: MapAgain): void {
  mappers.set(buffer, mapAgain);
}

export const fitsWindow = ({ buffer, length }: Float32Array): boolean =>
  length <= partLength && mappers.has(buffer);

interface Window {
  readonly source: WeakRef<ArrayBufferLike>;
  /** The bytes of `source` that it shows. */
  readonly start: number;
  readonly end: number;
}

/**
 * Uses the last `windowsBytes` of a WebAssembly memory as windows. The function returns an array as
 * it is seen through one, which is valid as long as the array; or else the array itself.
 */
export function createWindows(memory: ArrayBuffer): (flat: Float32Array) => Float32Array {
  const windows = Array<Window | undefined>(windowCount).fill(undefined);
  const addressOf = (index: number): number => memory.byteLength - (index + 1) * windowBytes;
  // A window would keep all the shared memory of a process that has ended.
  const closing = new FinalizationRegistry<[index: number, MapAgain]>(([index, mapAgain]) => {
    mapAgain(new Uint8Array(memory, addressOf(index), windowBytes));
    windows[index] = undefined;
  });

  /** Returns the index of a new window, or -1. */
  function open({ buffer, byteOffset }: Float32Array): number {
    const index = windows.indexOf(undefined);
    if (index < 0) return -1;
    const start = byteOffset - (byteOffset % pageBytes);
    const end = Math.min(buffer.byteLength, start + windowBytes);
    const target = new Uint8Array(memory, addressOf(index), end - start);
    const mapAgain = mappers.get(buffer)!;
    if (!mapAgain(target, new Uint8Array(buffer, start, end - start))) {
      mappers.delete(buffer);
      return -1;
    }
    windows[index] = { source: new WeakRef(buffer), start, end };
    closing.register(buffer, [index, mapAgain]);
    return index;
  }

  return (flat) => {
    const { buffer, byteOffset, byteLength, length } = flat;
    if (!fitsWindow(flat)) return flat;
    const found = windows.findIndex(
      (each) =>
        each?.source.deref() === buffer &&
        each.start <= byteOffset &&
        byteOffset + byteLength <= each.end,
    );
    const index = found < 0 ? open(flat) : found;
    if (index < 0) return flat;
    return new Float32Array(memory, addressOf(index) + byteOffset - windows[index]!.start, length);
  };
}
