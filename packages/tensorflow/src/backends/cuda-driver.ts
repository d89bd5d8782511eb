/**
 * Lockstep's own calls to NVIDIA's driver, past TensorFlow: whether it starts, its version, pinned
 * memory, and the calls of `accelerator/gpu.ts`.
 */
import { loadKoffi, LockstepError } from '@lockstep/shared';

const library = 'libcuda.so.1';
/** cuMemHostAlloc's flag for memory that is pinned for every context. */
const portable = 1;

/**
 * Returns the driver's function of a C prototype without its result, which is an error's number.
 */
export type Driver = (prototype: string) => (...given: unknown[]) => number;

export const nvidiaDriver: Driver = (prototype) =>
  openKoffi().load(library).func(`int ${prototype}`);

function openKoffi(): NonNullable<ReturnType<typeof loadKoffi>> {
  const koffi = loadKoffi();
  if (koffi === undefined) throw new Error('the package koffi has no binary for this system');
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

export function driverError(driver: Driver, prototype: string, result: number): Error {
  const name: (string | null)[] = [null];
  driver('cuGetErrorName(int, _Out_ const char **)')(result, name);
  return new Error(`${prototype.split('(')[0]} gives ${name[0] ?? `error ${result}`}`);
}

const call = (prototype: string, ...given: unknown[]): void =>
  checked(nvidiaDriver, prototype)(...given);

/**
 * Says why NVIDIA's driver cannot be used, such as 'cuInit gives CUDA_ERROR_NO_DEVICE'; undefined
 * if it starts.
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
export function isBeforeCuda12(): boolean {
  if (driverFault() !== undefined) return false;
  const version = [0];
  call('cuDriverGetVersion(_Out_ int *)', version);
  return version[0]! < 12_000;
}

/**
 * The compute capability of the one GPU that this process sees, such as 7.5. 0 if the driver cannot
 * be asked.
 */
export function computeCapability(): number {
  if (driverFault() !== undefined) return 0;
  const [major, minor] = [75, 76].map((attribute) => {
    const value = [0];
    call('cuDeviceGetAttribute(_Out_ int *, int, int)', value, attribute, 0);
    return value[0]!;
  });
  return major! + minor! / 10;
}

/** Returns memory of this many elements to upload from. It may be the same at each call. */
export type Staging = (length: number) => Float32Array;

/**
 * Returns pinned memory, which a GPU reads and writes by itself. From other memory the driver
 * copies piece by piece, through a buffer of its own. The memory grows to the largest request, and
 * is used again.
 */
export function pinnedStaging(): Staging {
  const address: unknown[] = [null];
  let memory = new Float32Array(0);
  const allocate = (length: number): Float32Array<ArrayBuffer> => {
    const context: unknown[] = [null];
    // TensorFlow's context, of the one GPU that this process sees.
    call('cuDevicePrimaryCtxRetain(_Out_ void **, int)', context, 0);
    call('cuCtxPushCurrent_v2(void *)', context[0]);
    try {
      if (memory.length > 0) call('cuMemFreeHost(void *)', address[0]);
      memory = new Float32Array(0);
      call('cuMemHostAlloc(_Out_ void **, size_t, unsigned int)', address, 4 * length, portable);
      return new Float32Array(openKoffi().view(address[0], 4 * length));
    } finally {
      call('cuCtxPopCurrent_v2(_Out_ void **)', context);
    }
  };
  return (length) => {
    try {
      if (length > memory.length) memory = allocate(length);
    } catch (cause) {
      const sentence = `${Math.ceil(length / 2 ** 18)} MiB of pinned memory, for the GPU's copies, are not to be had: ${(cause as Error).message}.`;
      throw new LockstepError('compute-failed', sentence, { cause });
    }
    return memory.subarray(0, length);
  };
}
