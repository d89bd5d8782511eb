/**
 * Flats in memory that two processes of one host share: writing them into slots of one's own
 * region, and lending views of a peer's.
 *
 * A peer opens a region as a file (`memory-file.ts`): nothing is left behind, kill -9 included, and
 * the system lets only the same user in. Before each flat lies a sequence number, odd while the
 * flat is written (a seqlock: Lameter, "Effective synchronization on Linux/NUMA systems", 2005). A
 * reader that finds another number than the one it was told knows that the flat has been or is
 * being replaced. The numbers are read and written by system calls, which keep them in order with
 * the flats even where a processor reorders loads and stores.
 */
import { randomBytes } from 'node:crypto';
import { closeSync, constants, openSync, readSync, statSync, writeSync } from 'node:fs';
import { atOnce, inParts, type Chunked } from '../../numbers/chunked.ts';
import type { LentFlat } from './carrier.ts';
import type { RegionOffer } from './memory-calls.ts';
import {
  type Access,
  createMemoryFile,
  growMemoryFile,
  memoryFilePath,
  type Views,
  viewMemoryFile,
} from './memory-file.ts';

export type { RegionOffer };

export interface SlotReference {
  /**
   * Position of an array's slot in the region of shared memory, in bytes. The slot begins with the
   * array's sequence number.
   */
  readonly offset: number;
  readonly sequence: number;
}

/** An array in this process's shared memory, which other processes read where it lies. */
export interface SharedFlat {
  readonly flat: Float32Array;
  /**
   * Marks the array as changed, so that processes which still read it notice. To be called before
   * it changes.
   */
  readonly changes: () => void;
}

interface Slot extends SlotReference {
  /** Size of the shared memory that is set aside for an array, in bytes. */
  readonly capacity: number;
  sequence: number;
  /**
   * Version of the array in this part of the shared memory. Undefined while the array is not
   * complete.
   */
  version: number | undefined;
  /** The array in shared memory itself, if `reserve` has given it out to be changed in place. */
  reserved: Float32Array | undefined;
}

const tokenBytes = 32;
/**
 * Slots of shared memory begin at multiples of this, so on pages of their own, whatever the size of
 * a page is on this machine: 4 to 64 KiB.
 */
const slotAlignmentBytes = 65_536;
/**
 * Bytes before each array in shared memory, a line of the processor's cache. They hold the array's
 * sequence number, a float64: whole numbers up to 2^53.
 */
const guardBytes = 64;

/** Where a region's first page has room for a mailbox, behind the token. */
const mailboxStart = 64;
const mailboxLength = (slotAlignmentBytes - mailboxStart) / 4;

export type RegionWriter = NonNullable<ReturnType<typeof createRegion>>;

/**
 * Creates a region of shared memory, which this process writes and others read. Undefined where
 * memory cannot be shared, as on macOS.
 */
export function createRegion() {
  const token = randomBytes(tokenBytes / 2).toString('hex');
  const descriptor = createMemoryFile(token);
  const views = descriptor === undefined ? undefined : viewMemoryFile(descriptor, 'write');
  if (descriptor === undefined || views === undefined) return undefined;
  let sequence = 0;
  const slotFor = createSlotAllocator();
  /** The file's known minimum size, cached to save a system call. The file never shrinks. */
  let grownBytes = 0;
  const grow = function* ({ offset, capacity }: Slot): Chunked<void> {
    const bytes = offset + guardBytes + capacity;
    if (bytes > grownBytes) yield* growMemoryFile(descriptor, bytes);
    grownBytes = Math.max(grownBytes, bytes);
  };
  const note = (slot: Slot, number: number): void =>
    void writeSync(descriptor, Float64Array.of(number), 0, 8, slot.offset);
  const beginWriting = (slot: Slot): void => {
    slot.version = undefined;
    sequence += 2;
    note(slot, sequence - 1);
  };

  return {
    offer: { pid: process.pid, descriptor, token } satisfies RegionOffer,
    /**
     * Returns the array of this `key` in shared memory, zeros at first, to be changed in place;
     * `put` then copies nothing. Undefined if memory ran out. `room`: as for `put`.
     */
    *reserve(key: string, length: number, room?: number): Chunked<SharedFlat | undefined> {
      const slot = slotFor(key, length * 4, room);
      try {
        yield* grow(slot);
      } catch {
        return undefined;
      }
      const flat = views(slot.offset + guardBytes, length)!;
      slot.reserved = flat;
      return { flat, changes: () => beginWriting(slot) };
    },
    /**
     * Writes an array into the shared memory for its `key`, over the version before it, unless this
     * version is there already. Undefined if memory ran out. `room`: elements of the longest array
     * that this key will have.
     */
    *put(
      key: string,
      version: number,
      flat: LentFlat,
      room?: number,
    ): Chunked<SlotReference | undefined> {
      const slot = slotFor(key, flat.byteLength, room);
      if (slot.version === version) return slot;
      try {
        yield* grow(slot);
        beginWriting(slot);
        const there = views(slot.offset + guardBytes, flat.length)!;
        if (flat !== slot.reserved)
          yield* inParts(flat.length, (start, end) => there.set(flat.subarray(start, end), start));
        note(slot, sequence);
      } catch {
        return undefined;
      }
      slot.sequence = sequence;
      slot.version = version;
      return slot;
    },
    /** Makes the memory for this process's mailbox. Undefined if memory ran out. */
    mailbox(): Float32Array | undefined {
      try {
        atOnce(growMemoryFile(descriptor, slotAlignmentBytes));
      } catch {
        return undefined;
      }
      return views(mailboxStart, mailboxLength);
    },
    close: () => closeSync(descriptor),
  };
}

/** Creates the function that finds the slot of a key, or sets one aside at the end of the region. */
function createSlotAllocator(): (key: string, bytes: number, room?: number) => Slot {
  let end = slotAlignmentBytes;
  const slots = new Map<string, Slot>();
  return (key, bytes, room = 0) => {
    let slot = slots.get(key);
    // An outgrown slot is never reused. That wastes little, since a run has only a few array
    // lengths.
    if (slot === undefined || slot.capacity < bytes) {
      slot = {
        offset: end,
        capacity: Math.max(room * 4, bytes),
        sequence: 0,
        version: undefined,
        reserved: undefined,
      };
      end += Math.ceil((guardBytes + slot.capacity) / slotAlignmentBytes) * slotAlignmentBytes;
      slots.set(key, slot);
    }
    return slot;
  };
}

/**
 * Opens another process's region of shared memory, to read, or also to write into the arrays of it
 * that one has been lent. Undefined if it cannot be opened here, or is not the one that was
 * offered: another host, namespace or user.
 */
export function openRegion(offer: RegionOffer, access: Access = 'read'): RegionReader | undefined {
  const path = memoryFilePath(offer);
  let descriptor: number | undefined;
  let views: Views | undefined;
  try {
    // The pid and the descriptor come from the peer. Check the file's type first, since opening a
    // device or a pipe has side effects.
    if (path === undefined || !statSync(path).isFile()) return undefined;
    descriptor = openSync(
      path,
      (access === 'read' ? constants.O_RDONLY : constants.O_RDWR) | constants.O_NONBLOCK,
    );
    const found = Buffer.alloc(tokenBytes);
    readSync(descriptor, found, 0, tokenBytes, 0);
    if (found.toString('latin1') === offer.token) views = viewMemoryFile(descriptor, access);
  } catch {
    // Treated like a file with the wrong token.
  }
  if (descriptor !== undefined && views !== undefined) return readerOf(descriptor, views);
  if (descriptor !== undefined) closeSync(descriptor);
  return undefined;
}

export type RegionReader = ReturnType<typeof readerOf>;

function readerOf(descriptor: number, views: Views) {
  const guard = new Float64Array(1);
  const holds = ({ offset, sequence }: SlotReference): boolean =>
    readSync(descriptor, guard, 0, 8, offset) === 8 && guard[0] === sequence;
  return {
    /**
     * Returns an array of `length` elements from another process's shared memory: a copy in what
     * `allocate` gives or, without it, the shared array itself. Undefined if it is not there (any
     * longer).
     */
    take(
      reference: SlotReference,
      length: number,
      allocate?: (length: number) => Float32Array,
    ): Float32Array | undefined {
      // Offset and length come from the peer, so check them against the region before allocating.
      const there = views(reference.offset + guardBytes, length);
      if (there === undefined || !holds(reference)) return undefined;
      if (allocate === undefined) return there;
      const flat = allocate(length);
      flat.set(there);
      return holds(reference) ? flat : undefined;
    },
    /** The memory of the other process's mailbox, if it has made one. */
    mailbox: (): Float32Array | undefined => views(mailboxStart, mailboxLength),
    close: () => closeSync(descriptor),
  };
}
