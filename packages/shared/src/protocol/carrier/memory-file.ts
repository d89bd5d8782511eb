/**
 * A file in memory that processes share, and views of it: on Linux and on Windows. macOS has no
 * such file that can grow and is gone after a kill.
 *
 * Touching a view beyond its file's end would kill the process (SIGBUS). So pages exist before they
 * are viewed, and a file is viewed only if it cannot shrink: a peer cannot take away what is being
 * read.
 */
import { closeSync, fstatSync, writeSync } from 'node:fs';
import { type Chunked, partLength } from '../../numbers/chunked.ts';
import { loadKoffi } from '../../program/koffi.ts';
import { system } from '../../program/system.ts';
import type { MemoryCalls, Pipe, RegionOffer } from './memory-calls.ts';
import { linuxCalls } from './memory-file-linux.ts';
import { windowsCalls } from './memory-file-windows.ts';

/**
 * Returns an array of a file in memory, from byte `offset` on. Undefined where the file ends
 * before, or `offset` is no multiple of 4.
 */
export type Views = (offset: number, length: number) => Float32Array | undefined;

export interface SystemCalls extends MemoryCalls {
  /** Returns the memory that `map` has mapped at an address. */
  readonly view: (address: bigint, bytes: number) => ArrayBufferLike;
}

/** Undefined on other systems, and where koffi, which makes the calls, has no binary. */
function loadCalls(): SystemCalls | undefined {
  const callsOf = system.isLinux ? linuxCalls : system.api === 'win32' ? windowsCalls : undefined;
  const koffi = callsOf && loadKoffi();
  try {
    return koffi && { ...callsOf(koffi), view: koffi.view };
  } catch {
    // The system is too old.
    return undefined;
  }
}

let loaded: { readonly calls: SystemCalls | undefined } | undefined;
/** Loads native code at the first call: a process that shares no memory needs none. */
const systemCalls = () => (loaded ??= { calls: loadCalls() }).calls;

/** Whether this system and installation can share memory between processes. */
export const canShareMemory = (): boolean => systemCalls() !== undefined;

/** Has the simulator's calls used in place of the system's, or with undefined those again. */
export function useSystemCalls(calls: SystemCalls | undefined): void {
  loaded = calls && { calls };
}

/**
 * Creates a file in memory that holds this token. Returns its descriptor; undefined where the
 * system has no such files, or no memory.
 */
export function createMemoryFile(token: string): number | undefined {
  let descriptor: number | undefined;
  try {
    descriptor = systemCalls()?.create(token);
    if (descriptor !== undefined) writeSync(descriptor, token, 0, 'latin1');
    return descriptor;
  } catch {
    // A failure counts as a system without files in memory.
    if (descriptor !== undefined) closeSync(descriptor);
    return undefined;
  }
}

/**
 * The path at which another process's file in memory is opened. Undefined where the system has no
 * such files.
 */
export function memoryFilePath(offer: RegionOffer): string | undefined {
  return systemCalls()?.pathOf(offer);
}

/** Creates a pipe that other processes open as they do a file in memory. Only Linux has such. */
export function createPipe(): Pipe | undefined {
  return systemCalls()?.createPipe?.();
}

const zeros = new Uint8Array(2 ** 20);

/**
 * Makes a file in memory at least `end` bytes long. Throws, as node:fs does, if there is not enough
 * memory.
 */
export function* growMemoryFile(descriptor: number, end: number): Chunked<void> {
  let grownBytes = 0;
  for (let size = fstatSync(descriptor).size; size < end;) {
    if (grownBytes >= partLength * 4) {
      yield;
      grownBytes = 0;
    }
    const written = writeSync(descriptor, zeros, 0, Math.min(zeros.length, end - size), size);
    size += written;
    grownBytes += written;
  }
}

/**
 * With `pin`, the memory is only read, but is mapped writable, since some GPUs cannot pin read-only
 * memory.
 */
export type Access = 'read' | 'write' | 'pin';

/** The mappings of files in memory, and what this process may do with each. */
const accessOfBuffers = new WeakMap<ArrayBufferLike, Access>();

/** Whether an array lies in a file in memory; with `write`, in one that this process may change. */
export function isSharedMemory(view: ArrayBufferView, access: 'read' | 'write' = 'read'): boolean {
  const granted = accessOfBuffers.get(view.buffer);
  return access === 'read' ? granted !== undefined : granted === 'write';
}

/** Unmaps a file's memory when no view of it is left. */
const mapped = new FinalizationRegistry<{ calls: MemoryCalls; address: bigint; bytes: number }>(
  ({ calls, address, bytes }) => calls.unmap(address, bytes),
);

/**
 * Lets a file in memory be read as arrays, as long as `descriptor` is open. Undefined if it could
 * shrink.
 */
export function viewMemoryFile(descriptor: number, access: Access): Views | undefined {
  const calls = systemCalls();
  if (calls?.cannotShrink(descriptor) !== true) return undefined;
  /** The whole file, mapped again whenever it has grown. */
  let memory: ArrayBufferLike = new ArrayBuffer(0);
  const mapAll = (): void => {
    const bytes = fstatSync(descriptor).size;
    if (bytes <= memory.byteLength) return;
    const address = calls.map(descriptor, bytes, access !== 'read');
    if (address === undefined) return;
    memory = calls.view(address, bytes);
    accessOfBuffers.set(memory, access);
    mapped.register(memory, { calls, address, bytes });
  };
  return (offset, length) => {
    const end = offset + length * 4;
    if (end > memory.byteLength) mapAll();
    return end <= memory.byteLength && offset % 4 === 0
      ? new Float32Array(memory, offset, length)
      : undefined;
  };
}
