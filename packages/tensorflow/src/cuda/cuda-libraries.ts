/**
 * Makes TensorFlow use the CUDA that `lockstep-native --cuda` has installed, whatever the system
 * has.
 *
 * TensorFlow opens libraries by their names. Its search path lacks cuSOLVER's folder, without which
 * it takes no GPU, and LD_LIBRARY_PATH comes before that path. But a library that is loaded already
 * is found first: so each is loaded here, by its path.
 */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { loadAliases } from '../native/binding/library-alias.ts';
import { loadLibrary } from '../native/binding/load-library.ts';
import { cudaFiles, cudnnWheel } from '../native/store/cuda-files.ts';
import { nativeCommand, readRecord } from '../native/store/installation.ts';
import { addXlaFlags } from '../native/graph/xla.ts';
import { driverFault } from './cuda-driver.ts';

/**
 * Loads the CUDA libraries of a build, before TensorFlow is, and returns whether it did. Throws
 * `backend-unavailable` with the one that is missing or does not load.
 */
export function useCudaLibraries(build: string): boolean {
  const files = cudaFiles(build);
  const refuse = (problem: string): never => {
    throw new LockstepError(
      'backend-unavailable',
      `Backend cuda: ${problem}. Run '${nativeCommand('cuda')}'.`,
    );
  };
  const missing = files.filter((file) => !existsSync(file));
  if (missing.length > 0)
    refuse(
      `TensorFlow needs ${missing.join(', ')}, which ${missing.length === 1 ? 'is' : 'are'} missing`,
    );
  // Images are built on machines without a driver, which cuDNN needs to load.
  if (files.length === 0 || driverFault() !== undefined) return false;
  addXlaFlags([`--xla_gpu_cuda_data_dir="${join(build, 'nvidia/cuda_nvcc')}"`]);
  for (const file of files.filter((each) => basename(each).includes('.so.'))) {
    try {
      loadLibrary(file);
    } catch (error) {
      refuse(`${file} does not load (${(error as Error).message})`);
    }
  }
  reserveCudnnNames(build, files);
  return true;
}

/**
 * cuDNN looks for a part as libcudnn_ops.so.9.28.0 and as libcudnn_ops.so.9.28, before it takes the
 * loaded libcudnn_ops.so.9. The wheel has neither name, so another cuDNN on the system would win.
 */
function reserveCudnnNames(build: string, files: readonly string[]): void {
  const version = readRecord(build)?.wheels?.find(({ name }) => name === cudnnWheel)?.version;
  if (version === undefined) return;
  const [, minor, patch] = version.split('.');
  const parts = files.map((file) => basename(file)).filter((name) => name.startsWith('libcudnn_'));
  loadAliases(
    parts.flatMap((library) =>
      [`${library}.${minor}`, `${library}.${minor}.${patch}`].map((alias) => ({ alias, library })),
    ),
  );
}
