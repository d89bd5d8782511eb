/**
 * A worker's part of a round, on any device. It computes the gradient of each of its shards, and
 * adds those that form complete subtrees of the summation tree.
 *
 * Start with `sumShards`. The differences between a CPU and a GPU are behind `RoundDevice`, in
 * `on-host.ts` and `on-gpu.ts`. A star then reads the sums (`gradient`), while a replica on a GPU
 * keeps them there for the all-reduce (`keptGradient`). A GPU may have begun the round early
 * (`ahead.ts`).
 */
import { childrenOf, foldTree, type Rounded, shardsUnder, type TreeNode } from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientAnswer, GradientJob, KeptAnswer, SumMemory } from '../gradient-job.ts';
import { createDataRows, createDeclaredInputs } from '../inputs/rows.ts';
import { createLookahead } from './ahead.ts';
import { createAnswering } from './answer-job.ts';
import { openOnGpu } from './on-gpu.ts';
import { openOnHost } from './on-host.ts';
import { createJobReader } from './read-job.ts';
import type { Buckets, Round, RoundDevice } from './round-device.ts';
import { createStageCache } from './stage-cache.ts';

/**
 * Computes a round's shards in ascending order, and adds them as they come. `inBuckets`: it returns
 * before the last shard's backward pass, so that each bucket can be sent while the next is computed.
 */
async function sumShards<Flat>(
  device: RoundDevice<Flat>,
  { nodes, shards, sizes, shardDone }: Round,
  inBuckets = false,
): Promise<{ readonly sums: Flat[]; readonly pending: Buckets<Flat> | undefined }> {
  const computeShard = async (shard: number): Promise<Flat> => {
    const gradient = await device.gradient(shard);
    shardDone?.();
    return gradient;
  };
  const computeSubtree = (node: TreeNode): Flat | undefined => {
    const under = shardsUnder(node, sizes.length);
    const sum = device.sumAtOnce?.(under);
    if (sum !== undefined) under.forEach(() => shardDone?.());
    return sum;
  };
  const sumEach = async (subtrees: readonly TreeNode[]): Promise<Flat[]> => {
    const sums: Flat[] = [];
    for (const node of subtrees)
      sums.push(await foldTree(node, sizes.length, computeShard, device.add, computeSubtree));
    return sums;
  };
  if (!inBuckets) return { sums: await sumEach(nodes), pending: undefined };
  const sums = await sumEach(nodes.slice(0, -1));
  const siblings = await sumEach(findLeftSiblings(nodes.at(-1)!, sizes.length));
  const last = shards.at(-1)!;
  const pending = device.beginBuckets(last, siblings);
  sums.push(
    pending?.sum ??
      siblings.reduceRight((sum, sibling) => device.add(sibling, sum), await computeShard(last)),
  );
  return { sums, pending };
}

/**
 * Returns the left siblings on the path from a node down to its last shard, from the top. That
 * shard's gradient is added to them in reverse order.
 */
function findLeftSiblings(node: TreeNode, shardCount: number): TreeNode[] {
  if (node.level === 0) return [];
  const children = childrenOf(node, shardCount);
  return [...children.slice(0, -1), ...findLeftSiblings(children.at(-1)!, shardCount)];
}

/** `roundedIn`: by phase, the part of its gradient that `--wire` rounds. */
export function createRounds(context: ComputeContext, roundedIn: readonly Rounded[]) {
  const { backend, recipe, run, held, device } = context;
  const random = createDeclaredInputs(recipe, run, device?.noise);
  const stages = createStageCache(context);
  const dataRows = createDataRows();
  const ahead = device && createLookahead(context, stages);
  const { answer, countUploads } = createAnswering(
    context,
    stages,
    createJobReader(context, random, roundedIn),
  );

  async function sumOnHost(round: Round, memory?: SumMemory) {
    const host = openOnHost(context, { stages, dataRows }, round, memory);
    const hasBuckets = backend.readInto !== undefined;
    try {
      const { sums, pending } = await sumShards(host, round, hasBuckets && round.inBuckets);
      return { sums: { flats: sums.map(host.pack), outcomes: host.outcomes }, pending, hasBuckets };
    } finally {
      host.close();
    }
  }

  return {
    /** Computes a round, and returns its sums in the host's memory. */
    gradient: (job: GradientJob, memory?: SumMemory): Promise<GradientAnswer> =>
      answer(job, async (round) => {
        // The host adds the clipped gradients of a private round.
        if (ahead === undefined || job.poisson !== undefined) return sumOnHost(round, memory);
        const gpu = ahead.take(round);
        try {
          const sums = gpu.download((await sumShards(gpu, round)).sums, memory);
          if (sums !== undefined) return { sums };
        } finally {
          gpu.close();
        }
        // A shard whose samples are all masked out has a NaN gradient. Recompute with sums on the
        // host, which leaves such shards out.
        return sumOnHost({ ...round, shardDone: undefined });
      }),
    /**
     * Computes a round, and leaves its sums on the GPU. A fully masked shard may make them NaN, and
     * the coordinator then recomputes the round in a star.
     */
    keptGradient: (job: GradientJob): Promise<KeptAnswer> =>
      answer(job, async (round) => {
        ahead!.drop();
        const gpu = openOnGpu(context, stages, round);
        try {
          const { sums, pending } = await sumShards(gpu, round, round.inBuckets);
          const kept = gpu.keep(sums);
          if (pending === undefined) gpu.close();
          return { sums: kept, pending, hasBuckets: true };
        } catch (error) {
          gpu.close();
          throw error;
        }
      }),
    setWeights: (...given: Parameters<typeof held.set>): void =>
      countUploads(() => (ahead?.setWeights ?? held.set)(...given)),
    workAhead(job: Pick<GradientJob, 'round' | 'shards'>): void {
      if (ahead?.begin() !== true) random.drawAhead(job);
    },
    dispose(): void {
      ahead?.drop();
      stages.close();
    },
  };
}
