/**
 * Kernels and copies on streams of our own, beside any of TensorFlow's. Kernels and uploads run in one, in
 * order. Downloads run in another, each after the kernels before it, so that the bus carries both
 * directions at once.
 */
import { isSharedMemory, loadKoffi } from '@lockstep/shared';
import type { CopiedBytes } from '../backend/gpu.ts';
import { checked, type Driver, driverError, maker, pinsReadOnlyMemory } from './cuda-driver.ts';

/**
 * Flags of cuStreamCreate, cuEventCreate and cuMemHostRegister; and cuEventQuery's answer for an
 * event that has not happened (cuda.h).
 */
const nonBlocking = 1;
const withoutTiming = 2;
const portable = 1;
const readOnly = 8;
const notReady = 600;
export const threadsOfBlock = 256;

export type Streams = ReturnType<typeof openStreams>;

/**
 * Opens the streams in the primary context of the one GPU that this process sees. Its methods, and it,
 * throw the driver's errors.
 */
export function openStreams(driver: Driver, copied: CopiedBytes, warn: (sentence: string) => void) {
  const { address } = loadKoffi()!;
  const { setContext, retainContext, loadModule, newStream, functionOf, newEvent, ...calls } =
    callsOf(driver);
  const { launch, toDevice, toHost, record, waitFor, synchronize, query } = calls;
  setContext(retainContext(0));
  const work = newStream(nonBlocking);
  const downloads = newStream(nonBlocking);
  const { pin, pinForUploads, unpinUnused } = createPins(driver, wait, warn);
  const afterKernels = newEvent(withoutTiming);
  const parameters = new BigUint64Array(new ArrayBuffer(8));
  const spareEvents: unknown[] = [];
  /** Whether `work` has got anything since the last download or wait. */
  let hasLaunched = false;
  let downloaded = Promise.resolve();
  /** Waits for all kernels and copies. TensorFlow may use their memory only after that. */
  function wait(): void {
    // Otherwise the last download has waited for all of `work`.
    if (hasLaunched) synchronize(work);
    synchronize(downloads);
    hasLaunched = false;
  }
  return {
    /** Loads a module for as long as the process lasts. Returns the function that finds its kernels. */
    load(ptx: string): (name: string) => unknown {
      const [module, kernels] = [loadModule(ptx), new Map<string, unknown>()];
      return (name) => kernels.get(name) ?? kernels.set(name, functionOf(module, name)).get(name);
    },
    /** The driver copies `argument` before this returns. */
    launch(kernel: unknown, blocks: number, argument: Uint8Array): void {
      parameters[0] = address(argument);
      launch(kernel, blocks, 1, 1, threadsOfBlock, 1, 1, 0, work, parameters, null);
      hasLaunched = true;
    },
    /** Has `add` put other work behind the kernels and uploads so far. It gets their stream. */
    enqueue(add: (stream: unknown) => void): void {
      add(work);
      hasLaunched = true;
    },
    /** If `from` is pinned, it must stay as it is until `wait`. Shared memory is, unless it is used `once`. */
    upload(to: number, from: ArrayBufferView, once = false): void {
      if (from.byteLength === 0) return;
      if (!once) pin(from);
      toDevice(to, from, from.byteLength, work);
      copied.toDevice += from.byteLength;
      hasLaunched = true;
    },
    download(into: ArrayBufferView, from: number): void {
      if (into.byteLength === 0) return;
      pin(into);
      if (hasLaunched) {
        record(afterKernels, work);
        waitFor(downloads, afterKernels, 0);
        hasLaunched = false;
      }
      toHost(into, from, into.byteLength, downloads);
      copied.fromDevice += into.byteLength;
    },
    /**
     * Resolves when the downloads so far are there. It asks again and again, as the driver itself
     * does, so that messages are read meanwhile.
     */
    downloaded(): Promise<void> {
      const event = spareEvents.pop() ?? newEvent(withoutTiming);
      record(event, downloads);
      return (downloaded = downloaded.then(async () => {
        for (let result = query(event); result !== 0; result = query(event)) {
          if (result !== notReady) throw driverError(driver, 'cuEventQuery', result);
          await new Promise(setImmediate);
        }
        spareEvents.push(event);
      }));
    },
    wait,
    pinForUploads,
    unpinUnused,
  };
}

function callsOf(driver: Driver) {
  const bind = (prototype: string): ((...given: unknown[]) => void) => checked(driver, prototype);
  return {
    setContext: bind('cuCtxSetCurrent(void *)'),
    retainContext: maker(driver, 'cuDevicePrimaryCtxRetain(_Out_ void **, int)'),
    loadModule: maker(driver, 'cuModuleLoadData(_Out_ void **, str)'),
    functionOf: maker(driver, 'cuModuleGetFunction(_Out_ void **, void *, str)'),
    newStream: maker(driver, 'cuStreamCreate(_Out_ void **, unsigned int)'),
    newEvent: maker(driver, 'cuEventCreate(_Out_ void **, unsigned int)'),
    launch: bind(
      'cuLaunchKernel(void *, int, int, int, int, int, int, int, void *, void *, void *)',
    ),
    toDevice: bind('cuMemcpyHtoDAsync_v2(uint64_t, void *, size_t, void *)'),
    toHost: bind('cuMemcpyDtoHAsync_v2(void *, uint64_t, size_t, void *)'),
    record: bind('cuEventRecord(void *, void *)'),
    waitFor: bind('cuStreamWaitEvent(void *, void *, unsigned int)'),
    synchronize: bind('cuStreamSynchronize(void *)'),
    query: driver('cuEventQuery(void *)'),
  };
}

/**
 * Registers shared memory with the driver at its first use. The GPU then copies by itself, and the
 * host need not wait.
 */
function createPins(driver: Driver, wait: () => void, warn: (sentence: string) => void) {
  const { address } = loadKoffi()!;
  const register = driver('cuMemHostRegister_v2(void *, size_t, unsigned int)');
  const unregister = driver('cuMemHostUnregister(void *)');
  /** A copy may still use the memory. */
  const unpin = (view: ArrayBufferView): void => (wait(), void unregister(view));
  /** By address. `view` keeps the memory mapped. */
  const pins = new Map<
    bigint,
    { readonly view: ArrayBufferView; readonly isPinned: boolean; isUsed: boolean }
  >();
  /** The addresses that have ever been pinned for uploads. */
  const seen = new Set<bigint>();
  // Otherwise the worker has mapped that memory writable (`Backend.pinsOnlyWritable`).
  const forUploads = pinsReadOnlyMemory() ? portable | readOnly : portable;
  let hasWarned = false;

  function pinWith(view: ArrayBufferView, flags: number): void {
    const known = pins.get(address(view));
    if (known !== undefined && known.view.byteLength >= view.byteLength)
      return void (known.isUsed = true);
    if (known?.isPinned) unpin(view);
    const result = register(view, view.byteLength, flags);
    pins.set(address(view), { view, isPinned: result === 0, isUsed: true });
    if (result === 0 || hasWarned) return;
    hasWarned = true;
    warn(
      `The GPU cannot copy to and from shared memory directly (${driverError(driver, 'cuMemHostRegister', result).message}), so training steps are slower.`,
    );
  }

  /** Lets go of the memory that no copy has used since the last call. */
  function unpinUnused(): void {
    for (const [key, pin] of pins) {
      if (!pin.isUsed && pin.isPinned) unpin(pin.view);
      if (!pin.isUsed) pins.delete(key);
      pin.isUsed = false;
    }
  }

  return {
    /** Pins memory that this process may write. What it only reads is mostly uploaded once. */
    pin(view: ArrayBufferView): void {
      if (isSharedMemory(view, 'write')) pinWith(view, portable);
    },
    /** Pins another process's memory, parts of which are uploaded in round after round. */
    pinForUploads(view: ArrayBufferView): void {
      if (!isSharedMemory(view) || isSharedMemory(view, 'write') || view.byteLength === 0) return;
      // Memory that has grown is mapped anew, and so is that of the next coordinator.
      if (!seen.has(address(view))) unpinUnused();
      seen.add(address(view));
      pinWith(view, forUploads);
    },
    unpinUnused,
  };
}
