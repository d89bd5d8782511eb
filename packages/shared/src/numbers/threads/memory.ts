/**
 * Flats by their address, since a message between threads copies views. Valid while the thread that
 * owns the flat keeps it.
 */
import { loadKoffi } from '../../program/koffi.ts';

let koffi: ReturnType<typeof loadKoffi>;

/** Loads koffi, which finds arrays by their address. Returns false if it does not work here. */
export function canFindFlats(): boolean {
  koffi ??= loadKoffi();
  return koffi !== undefined;
}

export interface Place {
  readonly address: bigint;
  readonly length: number;
}

export function placeOf(flat: Float32Array): Place {
  return { address: koffi!.address(flat), length: flat.length };
}

/** Most arrays that are remembered by their address. A run uses a handful again and again. */
const maximumViews = 256;
const views = new Map<string, Float32Array>();

/** Returns the array at an address: the same object for the same place. */
export function flatAt({ address, length }: Place): Float32Array {
  const key = `${address} ${length}`;
  let flat = views.get(key);
  if (flat === undefined) {
    if (views.size >= maximumViews) views.clear();
    flat = new Float32Array(koffi!.view(address, length * Float32Array.BYTES_PER_ELEMENT));
    views.set(key, flat);
  }
  return flat;
}
