/**
 * Wraps the computation of a round: reads the job, translates errors for the user, and adds
 * the copied bytes and the compile time to the answer.
 */
import type { ComputeContext } from '../compute-context.ts';
import type { GradientAnswer, GradientJob } from '../gradient-job.ts';
import { checkIndices, checksIndices } from '../replay/check-indices.ts';
import type { ReadJob } from './read-job.ts';
import type { Buckets, Round } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';

interface Computed<Sums> {
  readonly sums: Sums;
  readonly pending?: Buckets<unknown> | undefined;
  /** Whether the device that computed this round supports buckets. */
  readonly hasBuckets?: boolean;
}

type Details = Omit<GradientAnswer, 'flats' | 'outcomes'>;

export function createAnswering(context: ComputeContext, stages: StageCache, readJob: ReadJob) {
  const { backend, recipe, held, device } = context;
  const { copied } = backend;
  /** The bytes of the weights that were copied to the GPU since the last job. */
  let weightBytes = 0;

  function guardBuckets(
    what: string,
    { shardDone }: Round,
    { order, computeNext, close }: Buckets<unknown>,
  ): Details['pending'] {
    let left = order.length;
    const complete = async (): Promise<void> => {
      computeNext();
      if ((left -= 1) === 0) shardDone?.();
    };
    return { order, computeNext: () => held.guard(what, complete), close };
  }

  return {
    answer<Sums extends object>(
      job: GradientJob,
      compute: (round: Round) => Promise<Computed<Sums>>,
    ): Promise<Sums & Details> {
      const what = `phase '${recipe.phases[job.phase]!.name}'`;
      return held.guard(what, async () => {
        const toDevice = (copied?.toDevice ?? 0) - weightBytes;
        const fromDevice = copied?.fromDevice ?? 0;
        weightBytes = 0;
        const round = readJob(job);
        if (checksIndices(context, round)) await checkIndices(context, round);
        const { sums, pending, hasBuckets = false } = await compute(round);
        const overlap = { share: 1 / round.shards.length, hidesCopies: device !== undefined };
        const compileSeconds = stages.takeCompileSeconds();
        return {
          nodes: round.nodes,
          ...(pending && { pending: guardBuckets(what, round, pending) }),
          ...(hasBuckets && stages.allows(round, 'buckets') && { overlap }),
          ...(copied && {
            copied: {
              toDevice: copied.toDevice - toDevice,
              fromDevice: copied.fromDevice - fromDevice,
            },
          }),
          ...(compileSeconds !== undefined && { compileSeconds }),
          ...sums,
        };
      });
    },
    /** Has the next answer count the bytes that `setWeights` copies to the GPU. */
    countUploads(setWeights: () => void): void {
      const before = copied?.toDevice ?? 0;
      setWeights();
      weightBytes += (copied?.toDevice ?? 0) - before;
    },
  };
}
