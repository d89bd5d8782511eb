/**
 * A file that exists only in memory and has no name, and views of such files: Linux's memfd_create and mmap.
 *
 * Touching a view beyond its file's end would kill the process (SIGBUS). So pages exist before they are viewed, and a file is viewed only if
 * it is sealed against shrinking, which Linux enforces for good: a peer cannot take away what is being read.
 */
import { closeSync, fstatSync, writeSync } from 'node:fs';
import { type Parts, partLength } from '../../numbers/parts.ts';
import { loadKoffi } from '../../program/koffi.ts';
import { system } from '../../program/system.ts';

/** Returns an array of a file in memory, from byte `offset` on. Undefined where the file ends before, or `offset` is no multiple of 4. */
export type Views = (offset: number, length: number) => Float32Array | undefined;

/** Constants of the C headers <sys/mman.h> and <fcntl.h>; the same on all of Linux's architectures that Node runs on. */
const [MFD_CLOEXEC, MFD_ALLOW_SEALING, MFD_NOEXEC_SEAL] = [1, 2, 8];
const [PROT_READ, PROT_WRITE, MAP_SHARED] = [1, 2, 1];
const [F_ADD_SEALS, F_GET_SEALS, F_SEAL_SHRINK] = [1033, 1034, 2];

/** The functions of the system's C library. Undefined on other systems than Linux, and where koffi, which calls them, has no binary. */
function loadLibC() {
  const koffi = system.isLinux ? loadKoffi() : undefined;
  if (koffi === undefined) return undefined;
  try {
    // The C library that Node runs on, whatever it is called on this system.
    const library = koffi.load(null);
    return {
      memfdCreate: library.func('int memfd_create(const char *, unsigned int)') as (name: string, flags: number) => number,
      fcntl: library.func('int fcntl(int, int, int)') as (descriptor: number, command: number, argument: number) => number,
      mmap: library.func('void *mmap(void *, size_t, int, int, int, long)') as (address: null, ...numbers: number[]) => bigint,
      /** What mmap returns on failure: (void *) -1. */
      mapFailed: 2n ** BigInt(8 * koffi.sizeof('void *')) - 1n,
      munmap: library.func('int munmap(void *, size_t)') as (address: bigint, bytes: number) => number,
      view: koffi.view,
    };
  } catch {
    // A C library without memfd_create: glibc before 2.27.
    return undefined;
  }
}

let loaded: { readonly functions: ReturnType<typeof loadLibC> } | undefined;
/** Loads the C library at the first call: a process that shares no memory needs no native code. */
const libC = () => (loaded ??= { functions: loadLibC() }).functions;

/** Creates a file in memory with this content. Returns its descriptor; undefined where the system has no such files, or no memory. */
export function createMemoryFile(content: string): number | undefined {
  const libc = libC();
  if (libc === undefined) return undefined;
  const create = (flags: number): number => libc.memfdCreate('lockstep', MFD_CLOEXEC | MFD_ALLOW_SEALING | flags);
  let descriptor = create(MFD_NOEXEC_SEAL);
  // Linux before 6.3 does not know that flag; a later one may insist on it.
  if (descriptor < 0) descriptor = create(0);
  if (descriptor < 0) return undefined;
  try {
    writeSync(descriptor, content, 0, 'latin1');
    if (libc.fcntl(descriptor, F_ADD_SEALS, F_SEAL_SHRINK) === 0) return descriptor;
  } catch {
    // The same as on a system without such files.
  }
  closeSync(descriptor);
  return undefined;
}

const zeros = new Uint8Array(2 ** 20);

/** Makes a file in memory at least `end` bytes long. Throws, as node:fs does, if there is not enough memory. */
export function* growMemoryFile(descriptor: number, end: number): Parts<void> {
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

/** Unmaps a file's memory when no view of it is left. */
const mapped = new FinalizationRegistry<{ address: bigint; bytes: number }>(({ address, bytes }) => libC()!.munmap(address, bytes));

/** Lets a file in memory be read as arrays, as long as `descriptor` is open. Undefined unless it is sealed against shrinking. */
export function viewMemoryFile(descriptor: number, access: 'read' | 'write'): Views | undefined {
  const libc = libC();
  if (libc === undefined) return undefined;
  // -1, every bit set, for a file that cannot be sealed.
  const seals = libc.fcntl(descriptor, F_GET_SEALS, 0);
  if (seals < 0 || (seals & F_SEAL_SHRINK) === 0) return undefined;
  const protection = access === 'read' ? PROT_READ : PROT_READ | PROT_WRITE;
  /** The whole file, mapped again whenever it has grown. */
  let memory = new ArrayBuffer(0);
  const mapAll = (): void => {
    const bytes = fstatSync(descriptor).size;
    if (bytes <= memory.byteLength) return;
    const address = libc.mmap(null, bytes, protection, MAP_SHARED, descriptor, 0);
    if (address === libc.mapFailed) return;
    memory = libc.view(address, bytes);
    mapped.register(memory, { address, bytes });
  };
  return (offset, length) => {
    const end = offset + length * 4;
    if (end > memory.byteLength) mapAll();
    return end <= memory.byteLength && offset % 4 === 0 ? new Float32Array(memory, offset, length) : undefined;
  };
}
