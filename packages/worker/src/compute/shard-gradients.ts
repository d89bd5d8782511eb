/**
 * The gradient of each shard that a worker was given, summed as far as the worker has whole
 * subtrees.
 */
import type { Rounded, ShardOutcome, Tensor, TreeNode, Work } from '@lockstep/shared';
import {
  atOnce,
  cover,
  dataInputsOf,
  flushTiny,
  foldTree,
  free,
  roundFlat,
  shardSizes,
  shardsUnder,
  sumInto,
} from '@lockstep/shared';
import type { CopiedBytes } from '@lockstep/tensorflow';
import type { ComputeContext } from './compute.ts';
import { keepOnDevice, normalsFromDevice, sumOnDevice } from './device-sums.ts';
import type { Evaluator } from './evaluate.ts';
import type { WeightsByNetwork } from './recipe-functions.ts';
import {
  createDataRows,
  createDeclaredInputs,
  cutSamples,
  type DeclaredInputs,
  type FieldBytes,
} from './rows.ts';

export interface ShardsJob {
  readonly shards: readonly number[];
  /** Samples of these shards as bytes, in shard order (`sampleBlocks`); empty if none are read. */
  readonly samples: Uint8Array;
  /** Indices of the shards that `samples` contains, if it contains more than those in `shards`. */
  readonly sampled?: readonly number[];
  readonly shardDone?: (() => void) | undefined;
}

export type GradientJob = ShardsJob &
  Pick<Work, 'phase' | 'round' | 'samplePosition' | 'batchSize' | 'poisson'>;

/**
 * Offers memory for one of an answer's sums, by its index: where the sum is needed next, which
 * saves copying it there. A backend that returns arrays of its own does not ask.
 */
export type SumMemory = (sum: number, length: number) => Float32Array | undefined;

export interface GradientAnswer {
  /**
   * The fewest nodes of the summation tree that cover the shards, one for each sum in `flats`, in
   * shard order.
   */
  readonly nodes: TreeNode[];
  /**
   * Sums of gradients and batch statistics, already weighted by n_shard / n_batch or the outcomes'
   * weights. The caller frees them.
   */
  readonly flats: Float32Array[];
  /** Mean loss and metrics of each shard, unweighted, in ascending shard order. */
  readonly outcomes: ShardOutcome[];
  /**
   * Bytes copied to and from the device for these shards, weights included; absent where the
   * backend computes in the host's memory.
   */
  readonly copied?: Readonly<CopiedBytes>;
}

/** The same with sums that stay on the GPU. The caller disposes them. */
export interface KeptAnswer extends Omit<GradientAnswer, 'flats'> {
  readonly tensors: Tensor[];
  readonly rounded: Rounded;
}

/** The shards of one WORK, with all that their gradients are computed from. */
export interface ShardsToSum extends Pick<GradientJob, 'phase' | 'round' | 'shards' | 'shardDone'> {
  readonly nodes: readonly TreeNode[];
  /** Samples in each shard of the batch. */
  readonly sizes: readonly number[];
  /** The part of each gradient and sum that is rounded. */
  readonly rounded: Rounded;
  readonly weights: WeightsByNetwork;
  readonly fieldsOf: (shard: number) => FieldBytes[];
  readonly random: DeclaredInputs;
}

export type Sums = Pick<GradientAnswer, 'flats' | 'outcomes'>;

export function createGradient(
  context: ComputeContext,
  inputs: DeclaredInputs,
  roundedIn: readonly Rounded[],
) {
  const { backend, recipe, run, held, device, clipping } = context;
  const dataRows = createDataRows();

  async function compute<Found>(given: GradientJob, sum: (all: ShardsToSum) => Promise<Found>) {
    const { phase, round, sampled, samples, shardDone, poisson, ...job } = given;
    if ((poisson !== undefined) !== (clipping?.covers(phase) === true))
      throw new Error(`the batch of round ${round} is not as private as the run`);
    const batchSize = poisson?.samples ?? job.batchSize ?? run.batchSize;
    const sizes = shardSizes(batchSize, run.shardCount);
    const random =
      poisson === undefined && job.batchSize === undefined
        ? inputs
        : createDeclaredInputs(
            recipe,
            {
              seed: poisson?.seed ?? run.seed,
              batchSize,
              shardCount: run.shardCount,
            },
            poisson === undefined ? device?.noise : undefined,
          );
    const shards = ascending(job.shards);
    const spec = recipe.phases[phase]!;
    const fieldsOf = cutSamples(dataInputsOf(recipe, spec), sizes, sampled ?? shards, samples);
    const before = { ...backend.copied };
    const nodes = cover(shards, sizes.length);
    const sums = await held.run(`phase '${spec.name}'`, undefined, async (weights) => {
      return sum({
        phase,
        round,
        shards,
        nodes,
        sizes,
        rounded: roundedIn[phase]!,
        weights,
        fieldsOf,
        random,
        shardDone,
      });
    });
    const { copied } = backend;
    if (copied === undefined) return { nodes, ...sums };
    const [toDevice, fromDevice] = [
      copied.toDevice - before.toDevice!,
      copied.fromDevice - before.fromDevice!,
    ];
    return { nodes, ...sums, copied: { toDevice, fromDevice } };
  }

  return {
    gradient: (job: GradientJob, memory?: SumMemory): Promise<GradientAnswer> =>
      compute(job, async (all) => {
        if (device === undefined || job.poisson !== undefined)
          return sumOnHost(context, dataRows, all, memory);
        return (
          (await sumOnDevice(device, context, all)) ??
          sumOnHost(context, dataRows, { ...all, shardDone: undefined })
        );
      }),
    /**
     * For a replica on the GPU. A sum that a shard without samples has spoilt is not finite, and
     * its round goes back to the star.
     */
    keptGradient: (job: GradientJob): Promise<KeptAnswer> =>
      compute(job, async (all) => ({
        ...(await keepOnDevice(device!, context, all)),
        rounded: all.rounded,
      })),
  };
}

async function sumOnHost(
  { backend, recipe, evaluator, device, clipping }: ComputeContext,
  dataRows: ReturnType<typeof createDataRows>,
  all: ShardsToSum,
  memory?: SumMemory,
): Promise<Sums> {
  const { phase, round, nodes, sizes, rounded, weights, fieldsOf, random, shardDone } = all;
  const isPrivate = clipping?.covers(phase) === true;
  const outcomes: ShardOutcome[] = [];
  const ofShard = async (shard: number): Promise<Float32Array> => {
    // A sum is made in the memory of its first shard's gradient.
    const sum = nodes.findIndex((node) => shardsUnder(node, sizes.length)[0] === shard);
    const offered = (length: number): Float32Array | undefined =>
      sum === -1 ? undefined : memory?.(sum, length);
    const declared = random.take(round, shard, recipe.phases[phase]!.inputs);
    const rows = { ...declared, ...dataRows(fieldsOf(shard)) };
    for (const name of device?.noise.names.filter((each) => each in declared && !isPrivate) ?? [])
      rows[name] = normalsFromDevice(backend.tf, device!, declared[name]!);
    const compute: Evaluator['phase'] = isPrivate ? clipping.sum : evaluator.phase;
    const { flat, ...means } = await compute(
      phase,
      sizes[shard]!,
      weights,
      rows,
      random.noiseOf(round, shard),
      offered,
    );
    Object.values(declared).forEach(free);
    outcomes.push({ shard, ...means });
    if (device !== undefined) flushTiny(flat);
    atOnce(roundFlat(flat, rounded));
    shardDone?.();
    return flat;
  };
  const add = (sum: Float32Array, addend: Float32Array): Float32Array => {
    sumInto(sum, [sum, addend], rounded);
    free(addend);
    return sum;
  };
  const flats: Float32Array[] = [];
  for (const node of nodes) flats.push(await foldTree(node, sizes.length, ofShard, add));
  return { flats, outcomes };
}

export function ascending(shards: readonly number[]): readonly number[] {
  return shards.toSorted((left, right) => left - right);
}
