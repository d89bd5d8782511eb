/**
 * Short messages between a worker and the coordinator of its host, without ZeroMQ, whose threads
 * each message would have to wake on both sides.
 *
 * A message lies in the worker's shared memory, in one half of its mailbox for each direction, and
 * a byte on a pipe, the doorbell, wakes the receiver. A futex would block the thread that waits; a
 * pipe is an event among the others of Node's loop, so timers and sockets are served, and waiting
 * takes no processor time. Its system calls also keep the reader behind the writer where a
 * processor reorders loads and stores.
 *
 * Each half holds one message. That suffices, since START and RESULT take turns.
 */
import { closeSync, constants, openSync, statSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Frames } from '../transport/transport.ts';
import type { RegionOffer } from './memory-calls.ts';
import { createPipe, memoryFilePath } from './memory-file.ts';

export interface Mailbox {
  /** The number for `RegionOffer.doorbell`, by which the other process wakes this one. */
  readonly doorbell: number;
  /** Opens the other process's doorbell in place of an earlier one. Returns whether it could. */
  connect(offer: RegionOffer | undefined): boolean;
  /** Sends a message. False if it is too long, or nobody is connected: it has to go another way. */
  post(frames: Frames): boolean;
  close(): void;
}

/** A half begins with the number of frames, and the length of each, as uint32. */
const maximumFrames = 7;
const headerBytes = 4 * (1 + maximumFrames);
const ring = Uint8Array.of(1);

/**
 * Opens one side of the mailbox in `memory`, and calls `receive` with each message of the other
 * side. Undefined where the system has no doorbells.
 */
export function openMailbox(
  memory: Float32Array | undefined,
  side: 'coordinator' | 'worker',
  receive: (frames: Frames) => void,
): Mailbox | undefined {
  const pipe = memory && createPipe();
  if (memory === undefined || pipe === undefined) return undefined;
  const half = (index: number): Buffer =>
    Buffer.from(memory.buffer, memory.byteOffset + index * 2 * memory.length, 2 * memory.length);
  const incoming = half(side === 'worker' ? 0 : 1);
  const outgoing = half(side === 'worker' ? 1 : 0);
  // `onread` hands the bytes over without a stream between.
  const onread = { buffer: Buffer.alloc(64), callback: (): void => receive(read(incoming)) };
  const options = { fd: pipe.readEnd, readable: true, writable: false, onread };
  const listener = new Socket(options).unref();
  let theirs: number | undefined;

  function connect(offer: RegionOffer | undefined): boolean {
    if (theirs !== undefined) closeSync(theirs);
    theirs = offer && openDoorbell(offer);
    return theirs !== undefined;
  }

  return {
    doorbell: pipe.writeEnd,
    connect,
    post(frames) {
      if (theirs === undefined || !write(outgoing, frames)) return false;
      try {
        writeSync(theirs, ring);
        return true;
      } catch {
        // The other process has ended, which its connection will tell.
        return false;
      }
    },
    close() {
      connect(undefined);
      listener.destroy();
      closeSync(pipe.writeEnd);
    },
  };
}

function openDoorbell({ doorbell, ...region }: RegionOffer): number | undefined {
  const path =
    doorbell === undefined ? undefined : memoryFilePath({ ...region, descriptor: doorbell });
  try {
    // The number comes from outside: nothing but a pipe is written to.
    if (path === undefined || !statSync(path).isFIFO()) return undefined;
    return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  } catch {
    return undefined;
  }
}

/** Returns false, and writes nothing, if the frames do not fit. */
function write(half: Buffer, frames: Frames): boolean {
  const bytes = frames.reduce((sum, { length }) => sum + length, headerBytes);
  if (frames.length > maximumFrames || bytes > half.length) return false;
  half.writeUInt32LE(frames.length, 0);
  let end = headerBytes;
  for (const [index, frame] of frames.entries()) {
    half.writeUInt32LE(frame.length, 4 + 4 * index);
    half.set(frame, end);
    end += frame.length;
  }
  return true;
}

/** Copies the frames out. Whatever the other process has written, they lie within the half. */
function read(half: Buffer): Frames {
  const frames: Buffer[] = [];
  const count = Math.min(maximumFrames, half.readUInt32LE(0));
  for (let start = headerBytes; frames.length < count; start += frames.at(-1)!.length)
    frames.push(
      Buffer.from(half.subarray(start, start + half.readUInt32LE(4 + 4 * frames.length))),
    );
  return frames;
}
