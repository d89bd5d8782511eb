/** Errors of TensorFlow that come from a GPU, and say nothing against the recipe. */
import { LockstepError } from '@lockstep/shared';

const outOfMemory = /OOM when allocating tensor with shape\[([\d,]*)\][^\n]*GPU/;
const brokenGpu = /CUDA_ERROR_\w+[^\n]*/;

/** Returns an error for people if a GPU has failed or is full; undefined for other errors. */
export function gpuFailure(cause: unknown): LockstepError | undefined {
  const message = cause instanceof Error ? cause.message : '';
  const [full, broken] = [outOfMemory.exec(message), brokenGpu.exec(message)];
  const sentence = full
    ? `The GPU's memory is full (no room for a tensor of shape [${full[1]}]). Start a new run with more --shards, which a GPU computes one after the other, or end other processes on it (nvidia-smi lists them).`
    : broken && `The GPU has failed (${broken[0].slice(0, 200)}). Check it with 'nvidia-smi -q', and start this worker again.`;
  return sentence ? new LockstepError('compute-failed', sentence, { cause }) : undefined;
}
