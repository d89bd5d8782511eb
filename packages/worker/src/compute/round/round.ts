/**
 * A worker's part of a round, on any device. It computes the gradient of each of its shards, and
 * adds those that form complete subtrees of the summation tree.
 *
 * Start with `sumShards`. The differences between a CPU and a GPU are behind `RoundDevice`, in
 * `on-host.ts` and `on-gpu.ts`. A star then reads the sums (`gradient`), while a replica on a GPU
 * keeps them there for the all-reduce (`keptGradient`). On `jit`, both devices compute shards
 * in zero-copy passes (`zero-copy.ts`). There and on any GPU, a round may have been begun early
 * (`ahead.ts`).
 */
import { childrenOf, type Rounded, shardsUnder, type TreeNode } from '@lockstep/shared';
import { gpuFailure } from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientAnswer, GradientJob, KeptAnswer, SumMemory } from '../gradient-job.ts';
import { createDeviceWeights } from '../gpu/device-weights.ts';
import { createDataRows, createDeclaredInputs } from '../inputs/rows.ts';
import { createLookahead } from './ahead.ts';
import { createAnswering } from './answer-job.ts';
import { createZeroCopy, type ShardPass } from './zero-copy.ts';
import { type GpuRound, type GpuTools, openOnGpu } from './on-gpu.ts';
import { openOnHost } from './on-host.ts';
import { createJobReader } from './read-job.ts';
import type { Buckets, Round, RoundDevice } from './round-device.ts';
import { createStageCache } from './stage-cache.ts';

/**
 * Computes a worker's shards in ascending order, and returns one sum for each of `nodes`, the largest
 * subtrees of the summation tree that it has whole. A subtree of several shards is first offered to
 * `device.sumAtOnce`. If that declines, its left half is computed, then its right half, and
 * `device.add(left, right)` joins them. A single shard goes to `device.gradient`.
 *
 * With `inBuckets`, the last shard's backward pass is left `pending`, so that each bucket can be sent
 * while the next is computed. The last node is therefore taken apart along the path to that shard:
 * the subtrees left of the path are summed as above, and `device.beginBuckets` gets the shard and
 * those sums, largest first. Its `sum` is the last result, and is complete only after all buckets. If
 * it declines, the shard is computed whole, and added to those sums from the smallest on.
 *
 * Invariant: every addition is one of the summation tree, so all ways give the same bits.
 *
 * Example: of 8 shards, a worker has 1 to 7. Its nodes are 1, 2-3 and 4-7, and the sums are g1,
 * g2+g3 and (g4+g5)+(g6+g7). With `inBuckets`, the third comes from `beginBuckets(7, [g4+g5, g6])`.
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
  /** The left half comes first, so at most one sum for each level is alive. */
  async function sumUnder(node: TreeNode): Promise<Flat> {
    if (node.level === 0) return computeShard(node.index);
    const under = shardsUnder(node, sizes.length);
    const whole = device.sumAtOnce(under);
    if (whole !== undefined) {
      under.forEach(() => shardDone?.());
      return whole;
    }
    const [left, right] = childrenOf(node, sizes.length);
    const sum = await sumUnder(left!);
    return right === undefined ? sum : device.add(sum, await sumUnder(right));
  }
  const sumEach = async (subtrees: readonly TreeNode[]): Promise<Flat[]> => {
    const sums: Flat[] = [];
    for (const node of subtrees) sums.push(await sumUnder(node));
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

/** On a GPU, only phases that run in stages or zero-copy are begun early. Their calls name the tensors of the weights. */
function createGpuLookahead(context: ComputeContext, tools: GpuTools) {
  const weights = createDeviceWeights(context.device!, context);
  const ahead = createLookahead((round) => {
    const count = round.sizes[round.shards[0]!]!;
    const isCompiled =
      tools.stages.has(round, count, { cut: 'none' }) ||
      (round.isRegular && context.runner.findCompiled(round.phase, count)?.inPlace !== undefined);
    return isCompiled ? openOnGpu(context, tools, round) : undefined;
  });
  return {
    ...ahead,
    /** Returns the round that was begun early if it matches, or else a new one. */
    take(round: Round): GpuRound {
      const begun = ahead.take(round);
      if (begun !== undefined) return begun;
      const gpu = openOnGpu(context, tools, round);
      weights.locate(Object.keys(context.recipe.networks));
      return gpu;
    },
    /** Writes new weights into those tensors. False if they have to be replaced. */
    overwrite(...given: Parameters<typeof weights.overwrite>): boolean {
      const isOverwritten = weights.overwrite(...given);
      if (!isOverwritten) ahead.drop();
      return isOverwritten;
    },
  };
}

/** `roundedIn`: by phase, the part of its gradient that `--wire` rounds. */
export function createRounds(context: ComputeContext, roundedIn: readonly Rounded[]) {
  const { backend, recipe, run, held, device } = context;
  const random = createDeclaredInputs(recipe, run, device?.noise);
  const stages = createStageCache(context);
  const dataRows = createDataRows();
  const zeroCopy = backend.jit && createZeroCopy(context, stages);
  const gpuAhead = device && createGpuLookahead(context, { stages, zeroCopy });
  const cpuAhead = zeroCopy && !device ? createLookahead(zeroCopy.prepare) : undefined;
  const ahead = gpuAhead ?? cpuAhead;
  const { answer, countUploads } = createAnswering(
    context,
    stages,
    createJobReader(context, random, roundedIn),
  );

  async function sumOnHost(round: Round, memory?: SumMemory, begun?: ShardPass) {
    const host = openOnHost(context, { stages, dataRows, zeroCopy, begun }, round, memory);
    const hasBuckets = backend.readerOf !== undefined;
    try {
      const { sums, pending } = await sumShards(host, round, hasBuckets && round.inBuckets);
      return { sums: { flats: sums.map(host.pack), outcomes: host.outcomes }, pending, hasBuckets };
    } finally {
      host.close();
    }
  }

  function setWeights(...given: Parameters<typeof held.set>): void {
    ahead?.beforeChanging(given[0]);
    if (gpuAhead?.overwrite(...given) !== true) held.set(...given);
  }

  return {
    /** Computes a round, and returns its sums in the host's memory. */
    gradient: (job: GradientJob, memory?: SumMemory): Promise<GradientAnswer> =>
      answer(job, async (round) => {
        // The host adds the clipped gradients of a private round.
        if (gpuAhead === undefined || job.poisson !== undefined)
          return sumOnHost(round, memory, cpuAhead?.take(round));
        const gpu = gpuAhead.take(round);
        try {
          const launched = await sumShards(gpu, round);
          gpuAhead.prepareMeanwhile();
          const sums = gpu.download(launched.sums, memory);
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
        const gpu = openOnGpu(context, { stages, zeroCopy }, round);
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
      countUploads(() => setWeights(...given)),
    workAhead(job: Pick<GradientJob, 'round' | 'shards'>): void {
      try {
        if (ahead?.begin() !== true) random.drawAhead(job);
      } catch (error) {
        throw gpuFailure(error, backend) ?? error;
      }
    },
    dispose(): void {
      ahead?.drop();
      stages.close();
    },
  };
}
