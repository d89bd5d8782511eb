/**
 * Lockstep's own calls to NVIDIA's driver, past TensorFlow: whether it starts, its version, pinned
 * memory, and the calls of `gpu.ts`.
 */
import type { Card } from '@lockstep/compiler';
import { chooseLibcuda, loadKoffi } from '@lockstep/shared';
import type { GpuMemory, Staging } from '../backend/gpu.ts';
import { loadLibrary } from '../native/binding/load-library.ts';

let library = 'libcuda.so.1';
/** cuMemHostAlloc's flag for memory that is pinned for every context. */
const portable = 1;

/**
 * Returns the driver's function of a C prototype without its result, which is an error's number.
 */
export type Driver = (prototype: string) => (...given: unknown[]) => number;

export const driverIn =
  (path: string): Driver =>
  (prototype) =>
    openKoffi().load(path).func(`int ${prototype}`);

export const nvidiaDriver: Driver = (prototype) => driverIn(library)(prototype);

/** The file of `nvidiaDriver`, for other threads. */
export const driverPath = (): string => library;

/**
 * Loads the copy of the driver that works, by its path. TensorFlow and NVIDIA's libraries ask for it
 * by its name, and then get this one, whichever the loader would have found.
 */
export async function loadDriver(): Promise<void> {
  library = await chooseLibcuda(process.env);
  try {
    loadLibrary(library);
  } catch {
    // `driverFault` says why.
  }
}

function openKoffi(): NonNullable<ReturnType<typeof loadKoffi>> {
  const koffi = loadKoffi();
  if (koffi === undefined)
    throw new Error(
      'the package koffi, which calls the CUDA driver, has no binary for this system',
    );
  return koffi;
}

/** Returns a function of the driver that throws the name of its error. */
export function checked(driver: Driver, prototype: string): (...given: unknown[]) => void {
  const bound = driver(prototype);
  return (...given) => {
    const result = bound(...given);
    if (result !== 0) throw driverError(driver, prototype, result);
  };
}

/** The same for a function whose first parameter is its result: a number, or an address. */
export function maker(driver: Driver, prototype: string): (...given: unknown[]) => number | bigint {
  const make = checked(driver, prototype);
  return (...given) => {
    const made = [prototype.includes('(_Out_ void **') ? null : 0];
    make(made, ...given);
    return made[0]!;
  };
}

/** A call that the driver has answered with an error. `result` is that error's number in cuda.h. */
export class CudaError extends Error {
  readonly result: number;
  constructor(message: string, result: number) {
    super(message);
    this.result = result;
  }
}

export function driverError(driver: Driver, prototype: string, result: number): Error {
  const name: (string | null)[] = [null];
  driver('cuGetErrorName(int, _Out_ const char **)')(result, name);
  return new CudaError(
    `${prototype.split('(')[0]} failed with ${name[0] ?? `error ${result}`}`,
    result,
  );
}

const call = (prototype: string, ...given: unknown[]): void =>
  checked(nvidiaDriver, prototype)(...given);

/**
 * Says why NVIDIA's driver cannot be used, such as 'cuInit failed with CUDA_ERROR_NO_DEVICE';
 * undefined if it starts.
 */
export function driverFault(): string | undefined {
  try {
    call('cuInit(unsigned int)', 0);
    return undefined;
  } catch (error) {
    return (error as Error).message.replace(/^Failed to load shared library/, library);
  }
}

/**
 * Whether the driver starts, and supports no CUDA 12. TensorFlow for CUDA 12 would end the process
 * while it loads.
 */
export const isBeforeCuda12 = (): boolean => driverFault() === undefined && cudaVersion() < 12_000;

/** The newest CUDA that the driver supports, such as 12040. */
export const cudaVersion = (): number =>
  Number(maker(nvidiaDriver, 'cuDriverGetVersion(_Out_ int *)')());

/** Returns a CUdevice_attribute of the one GPU that this process sees; 0 without a driver. */
function readAttribute(attribute: number): number {
  const value = [0];
  if (driverFault() === undefined)
    call('cuDeviceGetAttribute(_Out_ int *, int, int)', value, attribute, 0);
  return value[0]!;
}

/** The compute capability of that GPU, such as 7.5. */
export const computeCapability = (): number => readAttribute(75) + readAttribute(76) / 10;

/** What the compiler has to know of it. */
export const describeCard = (): Card => ({
  capability: computeCapability(),
  multiprocessors: readAttribute(16),
  sharedBytes: readAttribute(97),
});

/** Whether it can pin memory that this process may only read. */
export const pinsReadOnlyMemory = (): boolean => readAttribute(113) !== 0;

/** Calls the driver within that GPU's primary context, which TensorFlow uses too. */
function inContext<T>(work: () => T): T {
  const context: unknown[] = [null];
  call('cuDevicePrimaryCtxRetain(_Out_ void **, int)', context, 0);
  call('cuCtxPushCurrent_v2(void *)', context[0]);
  try {
    return work();
  } finally {
    call('cuCtxPopCurrent_v2(_Out_ void **)', context);
  }
}

/**
 * Creates the context of that GPU, and returns its memory. Throws a `CudaError`, or another error if
 * there is no driver.
 */
export function openContext(): GpuMemory {
  call('cuInit(unsigned int)', 0);
  const [free, total] = [[0], [0]];
  inContext(() => call('cuMemGetInfo_v2(_Out_ size_t *, _Out_ size_t *)', free, total));
  return {
    freeMebibytes: Math.floor(free[0]! / 2 ** 20),
    totalMebibytes: Math.floor(total[0]! / 2 ** 20),
  };
}

/**
 * Returns pinned memory, which a GPU reads and writes by itself. The memory grows to the largest
 * request, and is used again. Where the driver pins no more, as under WSL, it is ordinary memory,
 * from which the driver copies piece by piece, through a buffer of its own.
 */
export function pinnedStaging(): Staging {
  let address: unknown;
  let memory = new Float32Array(0);
  const allocate = (bytes: number): ArrayBuffer => {
    if (address !== undefined) call('cuMemFreeHost(void *)', address);
    memory = new Float32Array(0);
    address = allocatePinned(bytes);
    return address === undefined ? new ArrayBuffer(bytes) : openKoffi().view(address, bytes);
  };
  return (length) => {
    if (length > memory.length) memory = new Float32Array(inContext(() => allocate(4 * length)));
    return memory.subarray(0, length);
  };
}

/** Whether the driver pins so much more of the host's memory. */
export function canPin(bytes: number): boolean {
  return inContext(() => {
    const address = allocatePinned(bytes);
    if (address !== undefined) call('cuMemFreeHost(void *)', address);
    return address !== undefined;
  });
}

/** Undefined if the driver refuses. A GPU that has failed does so again at the next copy. */
function allocatePinned(bytes: number): unknown {
  const address: unknown[] = [null];
  const allocate = nvidiaDriver('cuMemHostAlloc(_Out_ void **, size_t, unsigned int)');
  return allocate(address, bytes, portable) === 0 ? address[0] : undefined;
}
