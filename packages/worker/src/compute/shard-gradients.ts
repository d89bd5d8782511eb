/**
 * The gradient of each shard that a worker was given, summed as far as the worker has whole
 * subtrees.
 */
import type { Rounded, ShardOutcome } from '@lockstep/shared';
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
import { createBucketPolicy } from './buckets/policy.ts';
import { sumInBucketsOnDevice } from './buckets/on-device.ts';
import { type HostTools, sumInBucketsOnHost } from './buckets/on-host.ts';
import type { ComputeContext } from './compute-context.ts';
import { createDeviceStar, type Outlook } from './device-star.ts';
import { keepOnDevice, normalsFromDevice } from './device-sums.ts';
import type { Evaluator } from './evaluate.ts';
import type { WeightsByNetwork } from './recipe-functions.ts';
import {
  createDataRows,
  createDeclaredInputs,
  cutSamples,
  type DataRows,
  type DeclaredInputs,
} from './rows.ts';
import { createTableReader } from './sample-table.ts';
import type {
  GradientAnswer,
  GradientJob,
  KeptAnswer,
  ShardsToSum,
  SumMemory,
  Sums,
} from './gradient-job.ts';

export function createGradient(
  context: ComputeContext,
  inputs: DeclaredInputs,
  roundedIn: readonly Rounded[],
) {
  const { backend, recipe, held, device, clipping } = context;
  const dataRows = createDataRows();
  const { shardsOf, outlookOf } = createJobReader(context, inputs, roundedIn);
  const buckets = createBucketPolicy(context);
  const star = device && createDeviceStar(device, context);
  /** The bytes of the weights that were copied to the GPU since the last job. */
  let weightBytes = 0;

  async function compute<Found extends Pick<GradientAnswer, 'pending'>>(
    job: GradientJob,
    sum: (all: ShardsToSum) => Promise<Found>,
  ) {
    if ((job.poisson !== undefined) !== (clipping?.covers(job.phase) === true))
      throw new Error(`the batch of round ${job.round} is not as private as the run`);
    const before = { ...backend.copied };
    const what = `phase '${recipe.phases[job.phase]!.name}'`;
    const found = await held.run(what, undefined, async (weights) => {
      const all = shardsOf(job, weights);
      const { pending, ...sums } = await sum(all);
      const computeNext = (): Promise<void> => held.run(what, undefined, pending!.computeNext);
      return {
        nodes: [...all.nodes],
        ...sums,
        ...(pending && { pending: { ...pending, computeNext } }),
      };
    });
    const { copied } = backend;
    if (copied === undefined) return found;
    const toDevice = copied.toDevice - before.toDevice! + weightBytes;
    weightBytes = 0;
    return { ...found, copied: { toDevice, fromDevice: copied.fromDevice - before.fromDevice! } };
  }

  return {
    setWeights(...given: Parameters<typeof held.set>): void {
      const before = backend.copied?.toDevice ?? 0;
      (star?.setWeights ?? held.set)(...given);
      weightBytes += (backend.copied?.toDevice ?? 0) - before;
    },
    gradient: (job: GradientJob, memory?: SumMemory): Promise<GradientAnswer> =>
      compute(job, async (all): Promise<Omit<GradientAnswer, 'nodes'>> => {
        if (backend.readInto !== undefined && buckets.allows(job)) {
          const sum: HostTools['sum'] = (...shards) => sumOnHost(context, dataRows, ...shards);
          const tools = { sum, dataRows, notCut: buckets.refusal(job) };
          return job.inBuckets === true
            ? sumInBucketsOnHost(context, tools, all, memory)
            : { ...(await sum(all, memory)), overlap: buckets.overlapOf(job) };
        }
        if (star === undefined || job.poisson !== undefined)
          return sumOnHost(context, dataRows, all, memory);
        return (
          (await star.sum(all, outlookOf(job, all), memory)) ??
          sumOnHost(context, dataRows, { ...all, shardDone: undefined })
        );
      }),
    /**
     * For a replica on the GPU. A sum that a shard without samples has spoilt is not finite, and
     * its round goes back to the star.
     */
    keptGradient(job: GradientJob): Promise<KeptAnswer> {
      star!.dropAhead();
      return compute(job, async (all): Promise<Omit<KeptAnswer, 'nodes'>> => {
        const mayCut = buckets.allows(job);
        const sums = await (mayCut && job.inBuckets === true
          ? sumInBucketsOnDevice(device!, context, buckets.refusal(job), all)
          : keepOnDevice(device!, context, all));
        return {
          ...sums,
          rounded: all.rounded,
          overlap: mayCut ? buckets.overlapOf(job) : undefined,
        };
      });
    },
    workAhead(job: Pick<GradientJob, 'round' | 'shards'>): void {
      if (star?.beginAhead() !== true) inputs.drawAhead(job);
    },
    dispose: (): void => star?.dropAhead(),
  };
}

/** Creates the functions that find the shards, samples and noise of a job, and of its next round. */
function createJobReader(
  { recipe, run, device }: ComputeContext,
  inputs: DeclaredInputs,
  roundedIn: readonly Rounded[],
) {
  const tableReader = createTableReader(recipe, run);

  function shardsOf(job: GradientJob, weights: WeightsByNetwork): ShardsToSum {
    const { phase, round, sampled, samples, shardDone, poisson, samplePosition, table } = job;
    const batchSize = poisson?.samples ?? job.batchSize ?? run.batchSize;
    const sizes = shardSizes(batchSize, run.shardCount);
    const random =
      poisson === undefined && job.batchSize === undefined
        ? inputs
        : createDeclaredInputs(
            recipe,
            { seed: poisson?.seed ?? run.seed, batchSize, shardCount: run.shardCount },
            poisson === undefined ? device?.noise : undefined,
          );
    const shards = ascending(job.shards);
    const fieldsOf =
      tableReader.fieldsOf(job) ??
      cutSamples(dataInputsOf(recipe, recipe.phases[phase]!), sizes, sampled ?? shards, samples);
    const nodes = cover(shards, sizes.length);
    const place = { phase, round, shards, nodes, sizes, samplePosition, table };
    return { ...place, rounded: roundedIn[phase]!, weights, fieldsOf, random, shardDone };
  }

  function outlookOf(
    { next, round, shards, table }: GradientJob,
    { weights }: ShardsToSum,
  ): Outlook {
    if (next === undefined) return undefined;
    return () => {
      const job = { ...next, round: round + 1, shards, table, samples: new Uint8Array(0) };
      const lacksSamples =
        dataInputsOf(recipe, recipe.phases[next.phase]!).length > 0 &&
        tableReader.fieldsOf(job) === undefined;
      return lacksSamples ? undefined : shardsOf(job, weights);
    };
  }

  return { shardsOf, outlookOf };
}

async function sumOnHost(
  { backend, recipe, evaluator, device, clipping }: ComputeContext,
  dataRows: DataRows,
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
