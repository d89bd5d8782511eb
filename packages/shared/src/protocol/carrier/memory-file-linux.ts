/**
 * Linux's files that exist only in memory and have no name (memfd_create), and views of them
 * (mmap).
 */
import { closeSync } from 'node:fs';
import type koffi from 'koffi';
import type { MemoryCalls } from './memory-calls.ts';

/**
 * Constants of the C headers <sys/mman.h> and <fcntl.h>; the same on all of Linux's architectures
 * that Node runs on.
 */
const MFD_CLOEXEC = 1;
const MFD_ALLOW_SEALING = 2;
const MFD_NOEXEC_SEAL = 8;
const PROT_READ = 1;
const PROT_WRITE = 2;
const MAP_SHARED = 1;
const F_ADD_SEALS = 1033;
const F_GET_SEALS = 1034;
const F_SEAL_SHRINK = 2;
const O_NONBLOCK = 0o4000;
const O_CLOEXEC = 0o2000000;

/** Throws for a C library without memfd_create: glibc before 2.27. */
export function linuxCalls(ffi: typeof koffi): MemoryCalls {
  // The C library that Node runs on, whatever it is called on this system.
  const library = ffi.load(null);
  const memfdCreate = library.func('int memfd_create(const char *, unsigned int)') as (
    name: string,
    flags: number,
  ) => number;
  const fcntl = library.func('int fcntl(int, int, ...)') as (
    descriptor: number,
    command: number,
    ...argument: ['int', number] | []
  ) => number;
  const mmap = library.func('void *mmap(void *, size_t, int, int, int, long)') as (
    address: null,
    ...numbers: number[]
  ) => bigint;
  const munmap = library.func('int munmap(void *, size_t)');
  const pipe2 = library.func('int pipe2(int *, int)');
  /** The result of mmap on failure: (void *) -1. */
  const mapFailed = 2n ** BigInt(8 * ffi.sizeof('void *')) - 1n;
  return {
    create() {
      const create = (flags: number): number =>
        memfdCreate('lockstep', MFD_CLOEXEC | MFD_ALLOW_SEALING | flags);
      let descriptor = create(MFD_NOEXEC_SEAL);
      // Linux before 6.3 does not know that flag; a later one may insist on it.
      if (descriptor < 0) descriptor = create(0);
      if (descriptor < 0) return undefined;
      // A seal cannot be removed, so the file can never shrink.
      if (fcntl(descriptor, F_ADD_SEALS, 'int', F_SEAL_SHRINK) === 0) return descriptor;
      closeSync(descriptor);
      return undefined;
    },
    pathOf: ({ pid, descriptor }) => `/proc/${pid}/fd/${descriptor}`,
    cannotShrink(descriptor) {
      // -1, every bit set, for a file that cannot be sealed.
      const seals = fcntl(descriptor, F_GET_SEALS);
      return seals >= 0 && (seals & F_SEAL_SHRINK) !== 0;
    },
    map(descriptor, bytes, isWritable) {
      const address = mmap(
        null,
        bytes,
        isWritable ? PROT_READ | PROT_WRITE : PROT_READ,
        MAP_SHARED,
        descriptor,
        0,
      );
      return address === mapFailed ? undefined : address;
    },
    unmap: (address, bytes) => void munmap(address, bytes),
    createPipe() {
      const ends = new Int32Array(2);
      if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) !== 0) return undefined;
      return { readEnd: ends[0]!, writeEnd: ends[1]! };
    },
  };
}
