/**
 * A round whose gradients are summed on a GPU. Its functions only launch kernels: the host does not
 * wait until it reads the losses.
 */
import { free, type Rounded, roundedInSlice, type Tensor } from '@lockstep/shared';
import {
  type Accelerator,
  type Gpu,
  sliceOnDevice,
  type StagedPass,
  type StageOptions,
  type Terms,
} from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientAnswer, KeptAnswer, SumMemory } from '../gradient-job.ts';
import { areEqual } from './ahead.ts';
import { type GpuShard, prepareOnGpu, type RoundMemory } from './gpu-inputs.ts';
import { downloadResults, isSpoilt, type Losses } from './gpu-results.ts';
import type { Buckets, PreparedRound, Round, RoundDevice } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';
import type { ShardPass, ZeroCopy } from './zero-copy.ts';

/** Only its first shard has an early stage, since the GPU would have to hold the activations of all. */
export interface GpuRound extends RoundDevice<Terms>, PreparedRound {
  /**
   * Downloads the sums and the losses. Returns undefined if a fully masked shard may have put NaN
   * into a sum.
   */
  readonly download: (
    sums: readonly Terms[],
    memory?: SumMemory,
  ) => Pick<GradientAnswer, 'flats' | 'outcomes'> | undefined;
  /** Downloads only the losses. The caller disposes the sums. */
  readonly keep: (sums: readonly Terms[]) => Pick<KeptAnswer, 'tensors' | 'outcomes' | 'rounded'>;
}

/**
 * Up to this size of weights or gradients, the host's overhead for a call is about as long as the
 * GPU's work. So a small model's shard is compiled into one call, and small gradients are collected
 * and added in one call.
 */
const smallBytes = 2 ** 25;

const isSmall = (tensors: readonly Tensor[]): boolean =>
  tensors.reduce((bytes, { size }) => bytes + 4 * size, 0) <= smallBytes;

export interface GpuTools {
  readonly stages: StageCache;
  /** Present on `jit`. */
  readonly zeroCopy: ZeroCopy | undefined;
}

/** Has the GPU gather and draw the inputs of a round. */
export function openOnGpu(
  context: ComputeContext,
  { stages, zeroCopy }: GpuTools,
  round: Round,
): GpuRound {
  const { tf } = context.backend;
  const device = context.device!;
  const gpu = device.memory.gpu();
  const { shards, rounded } = round;
  const listWeights = (): Tensor[] =>
    ([] as Tensor[]).concat(...Object.values(context.held.tensors()));
  const weights = listWeights();
  const { prepared, owned, release } = prepareShards(context, round, weights);
  const { add, settle } = createAdder(device.accelerator, rounded, owned.tensors);
  const losses: Losses = { shards, tensors: [], counts: [], metricNames: [], areOnGpu: true };
  const passes = zeroCopy && openPasses(zeroCopy, round, { prepared, owned, losses });
  const isOneCall = gpu !== undefined && isSmall(weights);
  /** The pass that has begun and not ended. */
  let pass: StagedPass | undefined;

  function begin(shard: number, options: StageOptions) {
    const staged = stages.obtain(round, prepared.get(shard)!, options);
    pass = staged?.begin(prepared.get(shard)!.inputs);
    if (staged !== undefined) losses.metricNames = staged.metricNames;
    return staged;
  }
  /** Takes over a gradient and its losses, and returns the gradient. */
  function collect(results: readonly Tensor[]): Tensor {
    for (const tensor of results) owned.tensors.add(tensor);
    const own = results.slice(1);
    losses.tensors.push(...own);
    if (own.length > 0) losses.counts.push(own.reduce((sum, { size }) => sum + size, 0));
    return results[0]!;
  }
  function endPass(): void {
    pass?.close();
    pass = undefined;
  }
  function close(): void {
    endPass();
    passes?.close();
    release();
  }

  return {
    add,
    close,
    beginEarly:
      passes?.beginEarly ?? (() => void begin(shards[0]!, { cut: 'early', late: round.late })),
    sumAtOnce: (under) => (under.length > 1 ? passes?.launch(under) : undefined),
    isCurrent: () => areEqual(weights, listWeights()),
    gradient(shard) {
      const launched = passes?.launch([shard]);
      if (launched !== undefined) return launched;
      if (pass === undefined && isOneCall) begin(shard, { cut: 'none' });
      if (pass !== undefined) {
        const sum = collect(pass.next());
        endPass();
        return { sum };
      }
      const { inputs, computeUnrounded } = prepared.get(shard)!;
      const { gradient, loss, metrics } = tf.tidy(() => ({ ...computeUnrounded(inputs) }));
      Object.assign(losses, { metricNames: Object.keys(metrics), areOnGpu: false });
      collect([gradient, loss, ...Object.values(metrics)]);
      return isSmall([gradient]) ? { gradient } : { sum: settle({ gradient }) };
    },
    beginBuckets(shard, siblings) {
      const { order } = begin(shard, { cut: 'buckets' }) ?? {};
      if (order === undefined) return undefined;
      const targets = siblings.map(settle);
      // Start from zeros. Adding to them is exact, since a shard's gradient has no negative zeros.
      if (targets.length === 0)
        targets.push(collect([gpu!.allocate(Math.max(...order.map(({ end }) => end))).tensor]));
      const computeNext = addBuckets(gpu!, { order, rounded, targets }, () =>
        collect(pass!.next()),
      );
      return { sum: { sum: targets[0]! }, order, computeNext, close };
    },
    ...createEnds(context, round, { owned, losses }, settle),
  };
}

interface RoundParts {
  readonly prepared: ReadonlyMap<number, GpuShard>;
  readonly owned: RoundMemory;
  readonly losses: Losses;
}

/** The two ways in which a round ends. */
function createEnds(
  context: ComputeContext,
  { rounded }: Round,
  { owned, losses }: Omit<RoundParts, 'prepared'>,
  settle: (terms: Terms) => Tensor,
): Pick<GpuRound, 'download' | 'keep'> {
  const device = context.device!;
  return {
    download(sums, memory) {
      const results = downloadResults(device, sums.map(settle), losses, memory);
      if (!isSpoilt(results)) return results;
      results.flats.forEach(free);
      return undefined;
    },
    keep(sums) {
      const tensors = sums.map(settle);
      const { outcomes } = downloadResults(device, [], losses);
      for (const tensor of tensors) owned.tensors.delete(tensor);
      return { tensors, outcomes, rounded };
    },
  };
}

/** The zero-copy passes of a round, whose inputs and results are tensors on the GPU. */
function openPasses(zeroCopy: ZeroCopy, round: Round, { prepared, owned, losses }: RoundParts) {
  let begun: ShardPass | undefined;
  let findPass: ReturnType<ZeroCopy['passesOf']> | undefined;
  function inputsOf(shard: number): Readonly<Record<string, Tensor>> {
    const { decode, inputs } = prepared.get(shard)!;
    const decoded = decode(inputs).inputs;
    for (const [name, tensor] of Object.entries(decoded))
      if (tensor !== inputs.inputs[name]) owned.tensors.add(tensor);
    return decoded;
  }
  return {
    beginEarly: (): void => (begun = zeroCopy.prepare(round, inputsOf))?.beginEarly(),
    /** Undefined if these shards are not one pass. */
    launch(shards: readonly number[]): Terms | undefined {
      findPass ??= zeroCopy.passesOf(round, begun, inputsOf);
      const found = findPass(shards)?.finish((pass, weights) => pass.launch(weights));
      if (found === undefined) return undefined;
      const { sum, scalars, metricNames } = found;
      owned.tensors.add(sum).add(scalars);
      losses.tensors.push(scalars);
      losses.counts.push(...shards.map(() => scalars.size / shards.length));
      losses.metricNames = metricNames;
      // The plan has flushed its tiny elements, so only `--wire` has anything left to round.
      return round.rounded.count > 0 ? { gradient: sum } : { sum };
    },
    close: (): void => begun?.close(),
  };
}

/** Makes the inputs of all shards, and uploads those of the host in one transfer, with new weights. */
function prepareShards(context: ComputeContext, round: Round, weights: readonly Tensor[]) {
  const { accelerator, memory } = context.device!;
  const owned: RoundMemory = { tensors: new Set(), arrays: [] };
  function release(): void {
    for (const tensor of owned.tensors) tensor.dispose();
    owned.arrays.splice(0).forEach(free);
  }
  try {
    const prepared = new Map<number, GpuShard>(
      round.shards.map((shard, position) => [shard, prepareOnGpu(context, round, position, owned)]),
    );
    accelerator.upload([...weights, ...owned.tensors]);
    // The kernels of `jit` follow these in their stream.
    if (context.backend.jit === undefined) memory.wait();
    return { prepared, owned, release };
  } catch (error) {
    release();
    throw error;
  }
}

/** Adds small gradients all at once, and large ones as they come, which frees their memory. */
function createAdder(accelerator: Accelerator, rounded: Rounded, owned: Set<Tensor>) {
  const listLeaves = (terms: Terms): Tensor[] =>
    'left' in terms
      ? listLeaves(terms.left).concat(listLeaves(terms.right))
      : ['sum' in terms ? terms.sum : terms.gradient];
  /** Launches the deferred additions. */
  function settle(terms: Terms): Tensor {
    if ('sum' in terms) return terms.sum;
    const sum = accelerator.sum(terms, rounded);
    owned.add(sum);
    for (const leaf of listLeaves(terms)) leaf.dispose();
    return sum;
  }
  function add(left: Terms, right: Terms): Terms {
    const terms = { left, right };
    return isSmall(listLeaves(terms)) ? terms : { sum: settle(terms) };
  }
  return { add, settle };
}

/**
 * Launches the first bucket, and returns a function that accumulates one bucket through `targets`,
 * from the last to the first. Each call launches the next bucket before it returns, so the GPU
 * computes that while this one is copied.
 */
function addBuckets(
  gpu: Gpu,
  {
    order,
    rounded,
    targets,
  }: Pick<Buckets<Terms>, 'order'> & {
    readonly rounded: Rounded;
    readonly targets: readonly Tensor[];
  },
  launch: () => Tensor,
): () => void {
  const waiting = [...order];
  let launched = launch();
  return () => {
    const range = waiting.shift()!;
    const bucket = launched;
    // The sum is queued behind the uploads of earlier buckets, which run while the host launches.
    targets.map(gpu.flatOf).reduceRight((addend, target) => {
      const slice = sliceOnDevice(target, range.start, range.end);
      gpu.add(slice, slice, addend);
      gpu.round(slice, slice, roundedInSlice(range, rounded));
      return slice;
    }, gpu.flatOf(bucket));
    try {
      if (waiting.length > 0) launched = launch();
    } finally {
      gpu.wait();
      bucket.dispose();
    }
  };
}
