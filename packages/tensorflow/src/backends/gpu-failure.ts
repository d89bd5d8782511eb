/** Errors of TensorFlow that come from a GPU, and say nothing against the recipe. */
import { LockstepError, msg, option } from '@lockstep/shared';
import type { Backend } from './backend.ts';

/** The second is what element-wise kernels say, which only GPUs have. */
const outOfMemory =
  /OOM when allocating tensor[^\n]*GPU|TF_Status: 8\nMessage: [^]*failed to allocate memory/;
const brokenGpu = /CUDA_ERROR_\w+/;
/** All that many kernels say when their launch fails, whatever the driver has told them. */
const internalError = /TF_Status: 13\b|\bINTERNAL: /;

const checkGpu = "Check it with 'nvidia-smi -q', and start this worker again.";
const fullMemory = msg`The GPU's memory is full. Start a new run with more ${option('shards')}, which a GPU computes one after the other, or end other processes on it (nvidia-smi lists them).`;

/** Returns an error for people if a GPU has failed or is full; undefined for other errors. */
export function gpuFailure(
  cause: unknown,
  backend: Pick<Backend, 'name'>,
): LockstepError | undefined {
  if (backend.name !== 'cuda') return undefined;
  const message = cause instanceof Error ? cause.message : '';
  if (outOfMemory.test(message)) return new LockstepError('gpu-unavailable', fullMemory, { cause });
  const code = brokenGpu.exec(message)?.[0];
  if (code !== undefined)
    return new LockstepError('compute-failed', `The GPU has failed (${code}). ${checkGpu}`, {
      cause,
    });
  if (!internalError.test(message)) return undefined;
  const detail = message.replaceAll(/\s+/g, ' ').trim().slice(0, 300);
  return new LockstepError(
    'compute-failed',
    `The GPU may have failed (TensorFlow says: ${detail}). ${checkGpu}`,
    { cause },
  );
}
