/**
 * The buffers in which a member sends and receives slices. They are reused in every round, and are
 * in shared memory if possible. Members on the same host then read them in place, and a GPU copies
 * to and from them directly.
 */
import {
  atOnce,
  createRegion,
  openRegion,
  type PeerId,
  type RegionOffer,
  type RegionReader,
} from '@lockstep/shared';

export type Buffers = ReturnType<typeof createBuffers>;

/**
 * Creates the buffers that slices are sent from, in shared memory if possible. `mayShare` is false
 * if the members run within one process.
 */
export function createBuffers(mayShare: boolean) {
  const region = mayShare ? createRegion() : undefined;
  const buffers = new Map<string, Float32Array>();
  const readers = new Map<
    PeerId,
    { readonly token: string; readonly reader: RegionReader | undefined }
  >();
  return {
    region,
    /** Returns the buffer with this name. It is not cleared between uses. */
    buffer(key: string, length: number): Float32Array {
      let buffer = buffers.get(key);
      if (buffer?.length !== length)
        buffers.set(
          key,
          (buffer =
            (region && atOnce(region.reserve(key, length))?.flat) ?? new Float32Array(length)),
        );
      return buffer;
    },
    /** Opens another member's buffers. Undefined if it is on another host, or is another user. */
    open(peer: PeerId, offer: RegionOffer): RegionReader | undefined {
      if (readers.get(peer)?.token !== offer.token) {
        readers.get(peer)?.reader?.close();
        // Opened for writing only because a GPU's driver cannot pin read-only memory. Nothing is
        // written there.
        readers.set(peer, { token: offer.token, reader: openRegion(offer, 'write') });
      }
      return readers.get(peer)!.reader;
    },
    close(): void {
      for (const { reader } of readers.values()) reader?.close();
      region?.close();
    },
  };
}
