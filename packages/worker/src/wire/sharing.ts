/**
 * The memory that a process shares with its coordinator, or with the worker whose team it is in.
 * Without it tensors travel in messages.
 */
import {
  atOnce,
  type Carrier,
  carrierBetween,
  createRegion,
  type Frames,
  type Mailbox,
  openMailbox,
  openRegion,
  type RegionOffer,
  type RegionReader,
  type Welcome,
} from '@lockstep/shared';
import type { SampleTable } from '../core/events.ts';

export interface MemorySharing {
  /** This process's shared memory, for the other one to open. Undefined if there is none. */
  readonly offer: RegionOffer | undefined;
  /**
   * Opens the shared memory from which the tensors of the other process are read, and closes what
   * it offered before. `samples`: the training data, if that lies there.
   */
  open(region: RegionOffer | undefined, samples?: Welcome['samples']): void;
  /** The `samples` of the last `open`. Undefined if there were none, or they cannot be read. */
  table(): SampleTable | undefined;
  /**
   * Opens a mailbox, which `offer` names from now on, and has `receive` called with each message
   * that the coordinator puts there.
   */
  listen(receive: (frames: Frames) => void): void;
  /** Whether the coordinator of the last `open` has the other side of the mailbox. */
  hasMailbox(): boolean;
  /** Puts a message into the mailbox. False if it has to go over ZeroMQ. */
  post(frames: Frames): boolean;
  carrier(): Carrier;
  /**
   * The shared memory to which `carrier` would copy the array of this key, for one that is made
   * there instead; the other process must no longer need what it holds. Undefined if tensors travel
   * in messages.
   */
  memoryFor(key: string, length: number, room: number): Float32Array | undefined;
  close(): void;
}

/** `pinsOnlyWritable` returns that property of the backend, once one is loaded. */
export function createSharing(pinsOnlyWritable = (): boolean => false): MemorySharing {
  const own = createRegion();
  let theirs: RegionReader | undefined;
  let theirToken: string | undefined;
  let table: SampleTable | undefined;
  let mailbox: Mailbox | undefined;
  let hasMailbox = false;
  return {
    get offer() {
      return own && { ...own.offer, ...(mailbox && { doorbell: mailbox.doorbell }) };
    },
    open(region, samples) {
      // Each variant of a pool comes with the same region, whose pages stay mapped.
      if (theirs === undefined || region?.token !== theirToken) {
        theirs?.close();
        theirs =
          region === undefined
            ? undefined
            : openRegion(region, pinsOnlyWritable() ? 'pin' : 'read');
        theirToken = region?.token;
      }
      table = theirs && samples && tableIn(theirs, samples);
      hasMailbox = mailbox?.connect(theirs && region) === true;
    },
    table: () => table,
    listen: (receive) => void (mailbox = openMailbox(own?.mailbox(), 'worker', receive)),
    hasMailbox: () => hasMailbox,
    post: (frames) => mailbox?.post(frames) === true,
    carrier: () => carrierBetween(own, theirs),
    memoryFor(key, length, room) {
      const shared = own && theirs && atOnce(own.reserve(key, length, room));
      shared?.changes();
      return shared?.flat;
    },
    close() {
      mailbox?.close();
      theirs?.close();
      own?.close();
    },
  };
}

function tableIn(
  region: RegionReader,
  { count, inputs }: NonNullable<Welcome['samples']>,
): SampleTable | undefined {
  const rows = new Map<string, Uint8Array>();
  for (const { name, slot } of inputs) {
    const flat = region.take(slot, slot.length);
    if (flat === undefined) return undefined;
    rows.set(name, new Uint8Array(flat.buffer, flat.byteOffset, flat.byteLength));
  }
  return { count, rows };
}
