/**
 * GPUs and drivers on which the libraries of `lockstep-native --cuda` run. A GPU runs machine code
 * of its own major version, up to its own minor version. For newer GPUs the driver compiles
 * TensorFlow's intermediate code (PTX) at its first use.
 *
 * Sources: tensorflow/python/platform/build_info.py of TensorFlow's wheel 2.21.0, NVIDIA's support
 * matrix of cuDNN, and CUDA's release notes.
 */

/** Compute capabilities of GPUs for which TensorFlow's wheel has machine code. */
const machineCodeOf = ['6.0', '7.0', '8.0', '8.9', '9.0'] as const;
/** First version of cuDNN that does not support GPUs older than `oldestForNewCudnn`. */
const newCudnn = '9.11';
const oldestForNewCudnn = '7.5';

/** Oldest driver that supports CUDA 12. */
const oldestDriver = '525.60';
/**
 * Oldest drivers for newer GPUs. From 9.0 on, TensorFlow's element-wise kernels are intermediate
 * code of CUDA 12.5, which older drivers cannot read. Drivers before 570 support no GPU from 10.0
 * on.
 */
const oldestDriverFrom = [
  { computeCapability: '10.0', driver: '570' },
  { computeCapability: '9.0', driver: '555' },
] as const;

/**
 * Makes the driver's cache of compiled kernels as large as it can be. The default is too small for
 * TensorFlow and cuDNN.
 */
export const cudaCacheEnvironment = { CUDA_CACHE_MAXSIZE: String(2 ** 32) } as const;

/**
 * Whether TensorFlow runs on a GPU with this compute capability; `compiles`: after up to half an
 * hour of compiling.
 */
export function tensorflowFit(computeCapability: string): 'ready' | 'compiles' | 'none' {
  const [major] = computeCapability.split('.');
  const isReady = machineCodeOf.some(
    (code) => code.split('.')[0] === major && !isOlder(computeCapability, code),
  );
  if (isReady) return 'ready';
  return isOlder(computeCapability, machineCodeOf.at(-1)!) ? 'none' : 'compiles';
}

export function cudnnFits(cudnnVersion: string, computeCapability: string): boolean {
  return isOlder(cudnnVersion, newCudnn) || !isOlder(computeCapability, oldestForNewCudnn);
}

/**
 * Returns the oldest driver that supports a GPU, if `driver` is older. One that does not report the
 * compute capability is too old.
 */
export function newerDriverNeeded(driver: string, computeCapability = '0'): string | undefined {
  const oldest =
    oldestDriverFrom.find((from) => !isOlder(computeCapability, from.computeCapability))?.driver ??
    oldestDriver;
  return isOlder(driver, oldest) ? oldest : undefined;
}

/** Whether a version such as 9.28.0.42 is older than another, by their first two numbers. */
export function isOlder(version: string, than: string): boolean {
  const [left, right] = [version, than].map((each) => each.split('.').map(Number));
  const [major = 0, minor = 0] = left!;
  const [thanMajor = 0, thanMinor = 0] = right!;
  return major < thanMajor || (major === thanMajor && minor < thanMinor);
}
