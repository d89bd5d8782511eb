/** Backend `cuda`: TensorFlow's C library on one NVIDIA GPU through @tensorflow/tfjs-node-gpu. */
import {
  cudaCacheEnvironment,
  type Gpu,
  gpuEnvironment,
  installedGpus,
  LockstepError,
  newerDriverNeeded,
  type Tf,
} from '@lockstep/shared';
import { openAccelerator } from './accelerator/accelerator.ts';
import { tunesXla } from './arithmetic.ts';
import type { Backend } from './backend.ts';
import { tfjsNodeBackend } from './compile/backend.ts';
import { addXlaFlags } from './compile/xla.ts';
import {
  computeCapability,
  driverFault,
  isBeforeCuda12,
  nvidiaDriver,
  pinnedStaging,
} from './cuda-driver.ts';
import { useCudaLibraries } from './cuda-libraries.ts';
import { findInstallation, nativeCommand } from '../store/installation.ts';
import { loadNativePackage } from './native-library.ts';
import { allowTf32 } from './tf32.ts';

const packageName = '@tensorflow/tfjs-node-gpu';

/**
 * Environment variables for TensorFlow on a GPU: it takes memory as needed, and cuDNN uses
 * repeatable algorithms.
 */
const cudaEnvironment = {
  TF_FORCE_GPU_ALLOW_GROWTH: 'true',
  TF_CUDNN_DETERMINISTIC: '1',
  ...cudaCacheEnvironment,
};

/** TF_DETERMINISTIC_OPS already stops XLA's autotuning. */
const xlaFlags = [
  // Products are left to cuBLAS: without tuning, XLA's own are slow.
  '--xla_gpu_enable_triton_gemm=false',
  // It would copy a frozen matrix and LoRA's into one, for each product.
  '--xla_gpu_dot_merger_threshold_mb=0',
  // The gradient of an embedding would be a loop with launches for each token.
  '--xla_gpu_enable_scatter_determinism_expander=true',
];

const slowAddon = (): string =>
  `This addon of TensorFlow copies the weights to the GPU for every shard. Run '${nativeCommand('cuda')}' for one that keeps them there.`;

/**
 * Loads TensorFlow for an NVIDIA GPU. Throws `backend-unavailable` without its libraries,
 * `gpu-unavailable` if it does not use the GPU.
 */
export async function loadCuda(gpu: Gpu): Promise<Backend> {
  // It would override the run's decision about TF32 (`tf32.ts`).
  delete process.env['NVIDIA_TF32_OVERRIDE'];
  // The driver reads them when it starts.
  Object.assign(process.env, cudaEnvironment, gpuEnvironment(gpu));
  const installation = findInstallation('cuda');
  const refuse = async (problem: string): Promise<never> => {
    throw new LockstepError(
      'gpu-unavailable',
      `Backend cuda cannot use GPU ${gpu.index} (${gpu.name}): ${problem}. ${await remedyFor(gpu)}`,
    );
  };
  const hasOwnCuda = installation !== undefined && useCudaLibraries(installation.directory);
  if (hasOwnCuda && isBeforeCuda12()) await refuse('the driver does not support CUDA 12');
  // Another TensorFlow than that of `lockstep-native` may end the process for a flag that it does
  // not know.
  if (hasOwnCuda && tunesXla) addXlaFlags(xlaFlags);
  const tf = await loadNativePackage('cuda', packageName);
  // Earlier runs set the first flag when some versions of TensorFlow have read theirs already.
  if (installation !== undefined) addXlaFlags(xlaFlags.slice(0, 1));
  const problem = gpuProblem(tf);
  if (problem !== undefined) await refuse(problem);
  const accelerator =
    installation &&
    openAccelerator(tf, pinnedStaging(), { driver: nvidiaDriver, staging: pinnedStaging });
  const backend = tfjsNodeBackend('cuda', `${gpu.name} (GPU ${gpu.index})`, tf, {
    computeCapability: computeCapability(),
    allowTf32,
    accelerator,
  });
  return accelerator === undefined ? { ...backend, remark: slowAddon() } : backend;
}

/**
 * Says what keeps TensorFlow from computing on the GPU, if anything. Without a library or a fitting
 * driver it only logs a line, and takes the CPU. With a driver that cannot read its code it loads,
 * and kernels fail.
 */
export function gpuProblem(tf: Tf): string | undefined {
  const { isUsingGpuDevice } = tf.backend() as { isUsingGpuDevice?: boolean };
  if (isUsingGpuDevice !== true) return 'TensorFlow loaded, but computes on the CPU';
  try {
    // The library has the code of the first kernel. The second it compiles now, with ptxas and
    // libdevice.
    tf.tidy(() => tf.relu(tf.add(tf.scalar(1), tf.scalar(2))).dataSync());
    return undefined;
  } catch (error) {
    const reason = (error as Error).message.split('\n').at(-1)!;
    return `TensorFlow's kernels do not run (${reason.replace(/^Message: /, '')})`;
  }
}

async function remedyFor({ uuid }: Gpu): Promise<string> {
  const installed = await installedGpus(process.env).catch(() => []);
  // A MIG instance has a UUID of its own.
  const { driver, computeCapability } =
    installed.find((each) => each.uuid === uuid) ?? installed[0] ?? {};
  const needed = driver && newerDriverNeeded(driver, computeCapability);
  if (needed)
    return `It needs NVIDIA's driver ${needed} or newer, and this machine has ${driver}: update it.`;
  const fault = driverFault();
  if (fault !== undefined)
    return `NVIDIA's driver does not start (${fault}): repair it, or give the container its GPUs.`;
  return 'With TF_CPP_MIN_LOG_LEVEL=0, TensorFlow logs what it misses.';
}
