/**
 * Short messages between a worker and a coordinator on the same host. They bypass ZeroMQ, which
 * would have to wake its I/O threads on both sides. A message is written to the worker's shared
 * memory, where the mailbox has one half for each direction. A byte on a pipe, the doorbell, then
 * wakes the receiver.
 *
 * A futex would block the waiting thread. A pipe is just another event in Node's loop, so timers
 * and sockets keep working, and waiting takes no processor time. Its system calls also act as
 * memory barriers on processors that reorder loads and stores.
 *
 * Each half holds one message. That is enough, since START and RESULT alternate.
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
  // `onread` delivers the bytes without the overhead of a stream.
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
        // The other process has exited. Its ZeroMQ connection will report that.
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
    // The descriptor comes from the peer, so make sure that it is a pipe before writing to it.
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

/**
 * Copies the frames out. Reads stay within this half, whatever lengths the other process has
 * written.
 */
function read(half: Buffer): Frames {
  const frames: Buffer[] = [];
  const count = Math.min(maximumFrames, half.readUInt32LE(0));
  for (let start = headerBytes; frames.length < count; start += frames.at(-1)!.length)
    frames.push(
      Buffer.from(half.subarray(start, start + half.readUInt32LE(4 + 4 * frames.length))),
    );
  return frames;
}
