/**
 * Processor time for each byte of a model, as `npm run bench -- kernels --constants FILE` measures
 * it.
 */
import { readFile } from 'node:fs/promises';
import { LockstepError } from '@lockstep/shared';
import { z } from 'zod';

const seconds = z.number().positive().max(1e-6);
const costsSchema = z.object({
  /** Threads of the coordinator, including its main one. */
  threads: z.int().min(1).max(1024),
  /** Seconds to add a byte of a gradient to another gradient, in shared memory. */
  added: seconds,
  /** Seconds to update a byte of the weights: the gradient's norm, and Adam. */
  updated: seconds,
  /** Seconds of one processor to send or receive a byte of a tensor in a message. */
  message: seconds,
});
export type Costs = z.infer<typeof costsSchema>;

const fileSchema = z.object({
  machine: z.string().max(500),
  date: z.string().max(100),
  secondsPerByte: z
    .array(costsSchema)
    .max(1024)
    .refine(
      (all) =>
        all[0]?.threads === 1 &&
        all.every(({ threads }, index) => index === 0 || threads > all[index - 1]!.threads),
      {
        error: 'expected ascending threads, from 1',
      },
    ),
});

export type MeasuredCosts = z.infer<typeof fileSchema>;

/**
 * Processor times of this project's test machine: medians of three runs of `npm run bench --
 * kernels --threads 1,2 --constants FILE`.
 */
export const defaultCosts: MeasuredCosts = {
  machine: 'AMD EPYC, 2 cores',
  date: '2026-12-26',
  secondsPerByte: [{ threads: 1, added: 0.21e-9, updated: 0.69e-9, message: 0.84e-9 }],
};

/**
 * A worker's processor time to take a byte of the weights to its GPU, and one of the gradient back:
 * `gpt2` in `npm run bench -- gpu`.
 */
export const stagedSecondsPerByte = 1.3e-9;

/** Assumed of a GPU: an A100's memory, and each direction of PCIe 4. */
export const gpuBytesPerSecond = { memory: 1.3e12, bus: 20e9 } as const;

/** Reads the file of `--constants`. Throws `config-invalid`. */
export async function readCosts(path: string): Promise<MeasuredCosts> {
  try {
    return fileSchema.parse(JSON.parse(await readFile(path, 'utf8')));
  } catch (cause) {
    const [issue] = cause instanceof z.ZodError ? cause.issues : [];
    const unread =
      cause instanceof SyntaxError ? 'is not JSON' : `cannot be read: ${(cause as Error).message}`;
    const problem =
      issue === undefined
        ? unread
        : `is not a file of constants ('${issue.path.join('.')}': ${issue.message})`;
    const advice =
      'Make it with npm run bench -- kernels --threads 1,2,4,8 --constants FILE, in a checkout of Lockstep.';
    throw new LockstepError('config-invalid', `--constants ${path} ${problem}. ${advice}`, {
      cause,
    });
  }
}

/**
 * Bytes read and written for each byte that is added (two gradients and a sum) or updated (a
 * gradient, its norm, weights, Adam's moments).
 */
const traffic = { added: 3, updated: 8 } as const;
/** Assumed speed of a host's memory. Hosts with eight GPUs have more than twice as much. */
const memoryBytesPerSecond = 100e9;

/**
 * Processor times of a coordinator with so many threads. More than were measured share the work
 * evenly, until memory is the limit.
 */
export function costsWith({ secondsPerByte }: MeasuredCosts, threads: number): Costs {
  const measured = secondsPerByte.findLast((each) => each.threads <= threads)!;
  const shared = (cost: 'added' | 'updated'): number =>
    Math.min(
      measured[cost],
      Math.max((measured[cost] * measured.threads) / threads, traffic[cost] / memoryBytesPerSecond),
    );
  return { ...measured, added: shared('added'), updated: shared('updated') };
}
