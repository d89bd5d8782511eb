/**
 * The memory that a process shares with its coordinator, or with the worker whose team it is in.
 * Without it tensors travel in messages.
 */
import {
  atOnce,
  type Carrier,
  carrierBetween,
  createRegion,
  inlineCarrier,
  openRegion,
  type RegionOffer,
  type RegionReader,
} from '@lockstep/shared';

export interface MemorySharing {
  /** This process's shared memory, for the other one to open. Undefined if there is none. */
  readonly offer: RegionOffer | undefined;
  /**
   * Opens the shared memory from which the tensors of the other process are read, and closes what
   * it offered before.
   */
  open(region: RegionOffer | undefined): void;
  carrier(): Carrier;
  /**
   * The shared memory to which `carrier` would copy the array of this key, for one that is made
   * there instead; the other process must no longer need what it holds. Undefined if tensors travel
   * in messages.
   */
  memoryFor(key: string, length: number, room: number): Float32Array | undefined;
  close(): void;
}

export function createSharing(): MemorySharing {
  const own = createRegion();
  let theirs: RegionReader | undefined;
  return {
    offer: own?.offer,
    open(region) {
      theirs?.close();
      theirs = region === undefined ? undefined : openRegion(region);
    },
    carrier: () => carrierBetween(own, theirs),
    memoryFor(key, length, room) {
      const shared = own && theirs && atOnce(own.reserve(key, length, room));
      shared?.changes();
      return shared?.flat;
    },
    close() {
      theirs?.close();
      own?.close();
    },
  };
}

/** Stands for shared memory in a worker that has none: tensors travel in messages. */
export const noSharing: MemorySharing = {
  offer: undefined,
  open: () => {},
  carrier: () => inlineCarrier,
  memoryFor: () => undefined,
  close: () => {},
};
