/** What running generated code needs of the operating system: memory, and threads. An address is a number. */
import { loadKoffi, system } from '@lockstep/shared';

type Koffi = NonNullable<ReturnType<typeof loadKoffi>>;

interface OwnCalls {
  /** Maps memory that can be read and written. Undefined if the system has none. */
  readonly allocate: (bytes: number) => number | undefined;
  readonly release: (address: number, bytes: number) => void;
  /** Makes memory executable, and no longer writable. False if the system forbids that. */
  readonly makeExecutable: (address: number, bytes: number) => boolean;
  readonly copy: (to: number, from: number, bytes: number) => void;
  /** Calls a function on a new thread. Returns what waits for its end, or undefined if there is no thread. */
  readonly startThread: (entry: number, argument: number) => (() => void) | undefined;
  /** A function without arguments that offers the core to other threads. */
  readonly yieldAddress: number;
}

export interface SystemCalls extends OwnCalls {
  /** The address of an array whose memory lies outside of JavaScript's heap. */
  readonly addressOf: (array: ArrayBufferView) => number;
  /** The function at this address, which takes an address. */
  readonly functionAt: (address: number) => (argument: number) => void;
}

let loaded: SystemCalls | undefined;

/** Undefined if koffi has no binary for this system, or the system lacks a function. */
export function loadSystemCalls(): SystemCalls | undefined {
  const koffi = loaded === undefined ? loadKoffi() : undefined;
  if (koffi === undefined) return loaded;
  let own: OwnCalls;
  try {
    own = (system.api === 'win32' ? windowsCalls : posixCalls)(koffi);
  } catch {
    return undefined;
  }
  const type = koffi.proto('void', ['uintptr_t']);
  return (loaded = {
    ...own,
    addressOf: (array) => Number(koffi.address(array)),
    functionAt: (address) => koffi.decode(BigInt(address), type) as (argument: number) => void,
  });
}

/** Constants of <sys/mman.h>. */
const [PROT_READ, PROT_WRITE, PROT_EXEC, MAP_PRIVATE, MADV_HUGEPAGE] = [1, 2, 4, 2, 14];
const MAP_ANONYMOUS = system.isLinux ? 0x20 : 0x10_00;

function posixCalls(koffi: Koffi): OwnCalls {
  const library = koffi.load(null);
  const mmap = library.func('intptr_t mmap(void *, size_t, int, int, int, long)');
  const munmap = library.func('int munmap(uintptr_t, size_t)');
  const mprotect = library.func('int mprotect(uintptr_t, size_t, int)');
  const madvise = library.func('int madvise(uintptr_t, size_t, int)');
  const create = library.func('int pthread_create(void *, void *, uintptr_t, uintptr_t)');
  const join = library.func('int pthread_join(uintptr_t, void *)');
  // Linux clears the cache of instructions by itself when a page becomes executable.
  const clearCache = system.isLinux
    ? undefined
    : library.func('void sys_icache_invalidate(uintptr_t, size_t)');
  const thread = new BigUint64Array(1);
  const attributesNow = system.isLinux ? onOtherCores(library) : () => null;
  return {
    allocate(bytes) {
      const address = Number(
        mmap(null, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
      );
      if (address === -1) return undefined;
      // With small pages, a product misses the cache of addresses at every row.
      if (system.isLinux) madvise(address, bytes, MADV_HUGEPAGE);
      return address;
    },
    release: (address, bytes) => void munmap(address, bytes),
    makeExecutable(address, bytes) {
      if (mprotect(address, bytes, PROT_READ | PROT_EXEC) !== 0) return false;
      clearCache?.(address, bytes);
      return true;
    },
    copy: library.func('void memcpy(uintptr_t, uintptr_t, size_t)'),
    startThread(entry, argument) {
      if (create(thread, attributesNow(), entry, argument) !== 0) return undefined;
      const [started] = thread;
      return () => void join(started, null);
    },
    yieldAddress: Number(library.symbol('sched_yield')),
  };
}

/**
 * Returns the function that gives the attributes of a thread that may run on any core of this process
 * but the present one. Linux often starts a thread on its creator's core, and moves it only after the
 * few milliseconds for which it lives.
 */
function onOtherCores(library: ReturnType<Koffi['load']>): () => ArrayBufferView | null {
  const presentCore = library.func('int sched_getcpu()');
  const readCores = library.func('int sched_getaffinity(int, size_t, void *)');
  const initialize = library.func('int pthread_attr_init(void *)');
  let setCores: (...given: unknown[]) => number;
  try {
    setCores = library.func('int pthread_attr_setaffinity_np(void *, size_t, void *)');
  } catch {
    // musl has no such attribute.
    return () => null;
  }
  const [attributes, cores] = [new Uint8Array(256), new Uint8Array(128)];
  initialize(attributes);
  return () => {
    const core = presentCore() as number;
    if (core < 0 || readCores(0, cores.length, cores) !== 0) return null;
    cores[core >> 3]! &= ~(1 << (core & 7));
    return cores.some(Boolean) && setCores(attributes, cores.length, cores) === 0
      ? attributes
      : null;
  };
}

/** Constants of <memoryapi.h> and <winbase.h>. */
const [MEM_COMMIT_RESERVE, MEM_RELEASE] = [0x30_00, 0x80_00];
const [PAGE_READWRITE, PAGE_EXECUTE_READ, INFINITE] = [4, 0x20, 0xff_ff_ff_ff];

function windowsCalls(koffi: Koffi): OwnCalls {
  const kernel = koffi.load('kernel32.dll');
  const allocate = kernel.func('uintptr_t VirtualAlloc(void *, size_t, uint32_t, uint32_t)');
  const release = kernel.func('int VirtualFree(uintptr_t, size_t, uint32_t)');
  const protect = kernel.func('int VirtualProtect(uintptr_t, size_t, uint32_t, void *)');
  const clearCache = kernel.func('int FlushInstructionCache(intptr_t, uintptr_t, size_t)');
  const create = kernel.func(
    'uintptr_t CreateThread(void *, size_t, uintptr_t, uintptr_t, uint32_t, void *)',
  );
  const wait = kernel.func('uint32_t WaitForSingleObject(uintptr_t, uint32_t)');
  const closeHandle = kernel.func('int CloseHandle(uintptr_t)');
  const thisProcess = -1;
  return {
    allocate: (bytes) =>
      Number(allocate(null, bytes, MEM_COMMIT_RESERVE, PAGE_READWRITE)) || undefined,
    release: (address) => void release(address, 0, MEM_RELEASE),
    makeExecutable: (address, bytes) =>
      protect(address, bytes, PAGE_EXECUTE_READ, new Uint32Array(1)) !== 0 &&
      clearCache(thisProcess, address, bytes) !== 0,
    copy: koffi.load('ntdll.dll').func('void RtlMoveMemory(uintptr_t, uintptr_t, size_t)'),
    startThread(entry, argument) {
      const thread = Number(create(null, 0, entry, argument, 0, null));
      if (thread === 0) return undefined;
      return () => {
        wait(thread, INFINITE);
        closeHandle(thread);
      };
    },
    yieldAddress: Number(kernel.symbol('SwitchToThread')),
  };
}
