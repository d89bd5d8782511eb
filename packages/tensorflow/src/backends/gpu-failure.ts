/** Errors of TensorFlow that come from a GPU, and say nothing against the recipe. */
import { LockstepError } from '@lockstep/shared';

/** The second is what element-wise kernels say, which only GPUs have. */
const outOfMemory = /OOM when allocating tensor[^\n]*GPU|TF_Status: 8\nMessage: [^]*failed to allocate memory/;
const brokenGpu = /CUDA_ERROR_\w+[^\n]*/;

const fullMemory =
  "The GPU's memory is full. Start a new run with more --shards, which a GPU computes one after the other, or end other processes on it (nvidia-smi lists them).";

/** Returns an error for people if a GPU has failed or is full; undefined for other errors. */
export function gpuFailure(cause: unknown): LockstepError | undefined {
  const message = cause instanceof Error ? cause.message : '';
  if (outOfMemory.test(message)) return new LockstepError('gpu-unavailable', fullMemory, { cause });
  const broken = brokenGpu.exec(message)?.[0].slice(0, 200);
  if (broken === undefined) return undefined;
  const sentence = `The GPU has failed (${broken}). Check it with 'nvidia-smi -q', and start this worker again.`;
  return new LockstepError('compute-failed', sentence, { cause });
}
