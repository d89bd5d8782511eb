/** The files of NVIDIA's wheels that TensorFlow needs on a GPU. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

export const cudnnWheel = 'nvidia-cudnn-cu12';

/** The libraries that TensorFlow opens, and cuDNN after it: each below those that it needs. */
const libraries = [
  'cuda_runtime/lib/libcudart.so.12',
  'nvjitlink/lib/libnvJitLink.so.12',
  'cuda_nvrtc/lib/libnvrtc-builtins.so.12.9',
  'cuda_nvrtc/lib/libnvrtc.so.12',
  'cublas/lib/libcublasLt.so.12',
  'cublas/lib/libcublas.so.12',
  'cufft/lib/libcufft.so.11',
  'cusparse/lib/libcusparse.so.12',
  'cusolver/lib/libcusolver.so.11',
  'cudnn/lib/libcudnn.so.9',
  ...['graph', 'ops', 'cnn', 'heuristic', 'engines_precompiled', 'engines_runtime_compiled'].map(
    (part) => `cudnn/lib/libcudnn_${part}.so.9`,
  ),
];
/**
 * The files with which TensorFlow compiles kernels when a worker starts, even ReLU. Another version
 * may give other bits.
 */
const compilers = ['cuda_nvcc/bin/ptxas', 'cuda_nvcc/nvvm/libdevice/libdevice.10.bc'];

/**
 * Their paths in a build, libraries first. None for the CPU, or for a TensorFlow of the user's own,
 * which comes without CUDA.
 */
export function cudaFiles(build: string): string[] {
  const nvidia = join(build, 'nvidia');
  if (!existsSync(nvidia)) return [];
  // Each version of cuDNN has further parts of its own, which it opens by name.
  const folder = join(nvidia, 'cudnn/lib');
  const parts = existsSync(folder)
    ? readdirSync(folder).filter((name) => name.endsWith('.so.9'))
    : [];
  const files = [
    ...libraries,
    ...parts.toSorted().map((name) => `cudnn/lib/${name}`),
    ...compilers,
  ];
  return [...new Set(files)].map((file) => join(nvidia, file));
}
