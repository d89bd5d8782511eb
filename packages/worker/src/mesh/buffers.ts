/**
 * The memory from which a member sends slices, and into which it receives them: the same in every
 * round, and shared memory where there is any. Members of its host read slices where they lie, and
 * a GPU copies to and from there by itself.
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
 * Creates the buffers that slices are sent from, in shared memory if possible. `mayShare`: false
 * where members are no processes of their own.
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
    /** The memory of this name. Its content is that of its last use. */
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
        // To write, since a GPU's driver registers no other memory. Nothing is written there.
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
