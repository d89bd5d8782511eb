/**
 * Computes one batch again, eagerly, and looks at each operation's result, forward and backward. A
 * round's bits follow from its weights and samples, so training need not record anything for this.
 */
import type { Layer } from '@lockstep/models/core';
import {
  batchStats,
  elementCount,
  failedReplay,
  free,
  longestReplayMs,
  maximumSentence,
  mostNamedSamples,
  type Replay,
  type ShardOutcome,
  startsOf,
  systemClock,
  updatedNetworks,
} from '@lockstep/shared';
import {
  type PhaseFunction,
  type PhaseOutputs,
  withCompiledSaturation,
} from '@lockstep/tensorflow';
import { nameOf } from '../../networks/layer-errors.ts';
import type { Network } from '../../networks/networks.ts';
import type { ComputeContext } from '../compute-context.ts';
import type { ReplayJob } from '../compute-interface.ts';
import { createDeclaredInputs } from '../inputs/rows.ts';
import { createRecipeRunner } from '../recipe/recipe-runner.ts';
import { createJobReader } from '../round/read-job.ts';
import type { Round } from '../round/round-device.ts';
import { type Cause, findCause } from './find-cause.ts';
import { createRecording, type Recording, type Value } from './record-pass.ts';

/** For each unit of a layer's output, 1 if it was other than 0 for any sample. */
type Activity = Map<Layer, Uint8Array>;

/**
 * Replays all shards of a job, with the weights that the worker holds. It changes nothing, and never
 * rejects: an error, or the end of `limitMs`, becomes the result's `failure`.
 */
export async function replayBatch(
  context: ComputeContext,
  job: ReplayJob,
  limitMs = longestReplayMs,
): Promise<Replay> {
  const { recipe, run } = context;
  const endMs = systemClock.nowMs() + limitMs;
  const isLate = (): boolean => systemClock.nowMs() >= endMs;
  const lateness = `it took more than ${limitMs / 1000} s`;
  const checkTime = (): void => {
    if (isLate()) throw new Error(lateness);
  };
  const causes: Cause[] = [];
  try {
    const shards = Array.from({ length: run.shardCount }, (_, shard) => shard);
    const readJob = createJobReader(context, createDeclaredInputs(recipe, run), []);
    const round = readJob({ ...job, shards });
    const activity: Activity = new Map();
    const outcomes: ShardOutcome[] = [];
    let sum: Float32Array | undefined;
    for (const shard of shards) {
      const { flat, cause, ...stats } = await replayShard(
        context,
        round,
        shard,
        activity,
        checkTime,
      );
      if (cause !== undefined) causes.push(cause);
      outcomes.push({ shard, ...stats });
      sum ??= new Float32Array(flat.length);
      for (let at = 0; at < sum.length; at += 1) sum[at]! += flat[at]!;
      free(flat);
    }
    // Shards divide by the run's batch size.
    const share = (job.batchSize ?? run.batchSize) / run.batchSize;
    const factor = batchStats(outcomes, round.sizes).factor / share;
    const weights = await measureWeights(context, job.phase, sum!, factor);
    return { weights, layers: describeLayers(context, activity), ...joinCauses(causes) };
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    const failure = isLate() ? lateness : message.split('\n')[0]!.slice(0, maximumSentence / 4);
    return { ...failedReplay(failure), ...joinCauses(causes) };
  }
}

/** Computes a shard as training does, but on a backend whose compiler only records. */
async function replayShard(
  { backend, recipe, networks, run, held, runner: training }: ComputeContext,
  { phase, round, sizes, random, readRows }: Round,
  shard: number,
  activity: Activity,
  checkTime: () => void,
) {
  const count = sizes[shard]!;
  const weights = held.tensors();
  const recording = createRecording(backend.tf, count, checkTime);
  for (const [name, network] of Object.entries(networks))
    for (const [index, tensor] of weights[name]!.entries())
      recording.addWeight(parametersOf(network)[index]?.name ?? name, tensor);
  const isCompiled = backend.jit !== undefined && training.isRecorded(phase);
  let results: Value[] = [];
  const compile =
    (eager: PhaseFunction): PhaseFunction =>
    (given) => {
      for (const [name, tensor] of Object.entries(given.inputs)) recording.addInput(name, tensor);
      const record = (): PhaseOutputs => recording.record(() => eager(given));
      const found = isCompiled
        ? withCompiledSaturation(backend.tf, recording.varies, record)
        : record();
      results = [found.loss, found.gradient, ...(found.rest ?? [])].map(recording.valueOf);
      return found;
    };
  const recorder = { ...backend, compile };
  const runner = createRecipeRunner(recorder, recipe, networks, run.batchSize, { run });
  try {
    const { rows } = readRows(shard);
    const stats = await runner.gradient(phase, count, weights, rows, random.noiseOf(round, shard));
    await noteActivity(activity, recording);
    // A shard whose samples are all masked out adds nothing, whatever it has computed.
    const cause =
      stats.weight === 0 ? undefined : await findCause(recipe, results, recording.inputs, count);
    const start = startsOf(sizes)[shard]!;
    return {
      ...stats,
      cause: cause && { ...cause, samples: cause.samples.map((at) => start + at) },
    };
  } finally {
    recording.dispose();
    runner.dispose();
  }
}

/** The cause in the first shard that has one, with the samples of all that have the same. */
function joinCauses(causes: readonly Cause[]): Pick<Replay, 'cause'> {
  // An error about the loss needs the cause of that, and not one of another shard's gradient.
  const first = causes.find(({ isInGradient }) => !isInGradient) ?? causes[0];
  if (first === undefined) return {};
  const keyOf = ({ kernel, isInGradient, layer, line, source }: Cause): string =>
    JSON.stringify([kernel, isInGradient, layer, line, source]);
  const all = causes.flatMap((each) => (keyOf(each) === keyOf(first) ? each.samples : []));
  return { cause: { ...first, samples: all.slice(0, mostNamedSamples), sampleCount: all.length } };
}

async function noteActivity(activity: Activity, { outputs }: Recording): Promise<void> {
  for (const { layer, units, value } of outputs) {
    const isActive = activity.get(layer) ?? new Uint8Array(units);
    activity.set(layer, isActive);
    // A layer that is called again with another width has other units.
    if (isActive.length !== units) continue;
    const numbers = await value.tensor.data();
    for (let at = 0; at < numbers.length; at += 1) if (numbers[at] !== 0) isActive[at % units] = 1;
  }
}

function describeLayers({ networks }: ComputeContext, activity: Activity): Replay['layers'] {
  return [...activity].flatMap(([layer, isActive]) => {
    const network = Object.keys(networks).find((name) => networks[name]!.layers?.includes(layer));
    if (network === undefined) return [];
    const zeroUnits = isActive.filter((each) => each === 0).length;
    return [{ network, subject: nameOf(layer), units: isActive.length, zeroUnits }];
  });
}

const parametersOf = ({ manifest }: Network) => [
  ...manifest.parameters,
  ...(manifest.state?.parameters ?? []),
];

const normOf = (numbers: Float32Array): number =>
  Math.sqrt(numbers.reduce((sum, each) => sum + each * each, 0));

/** `gradient`: that of the phase's networks, one after the other, without `factor`. */
async function measureWeights(
  { recipe, networks, held }: ComputeContext,
  phase: number,
  gradient: Float32Array,
  factor: number,
): Promise<Replay['weights']> {
  const updated = updatedNetworks(recipe.phases[phase]!);
  const starts = startsOf(updated.map((name) => networks[name]!.manifest.length));
  const tensors = held.tensors();
  const measured: Replay['weights'][number][] = [];
  for (const network of Object.keys(recipe.networks)) {
    const start = starts[updated.indexOf(network)];
    for (const [index, parameter] of parametersOf(networks[network]!).entries()) {
      const { name, offset, shape } = parameter;
      const isTrained = index < networks[network]!.manifest.parameters.length;
      if (!isTrained && !('frozen' in parameter)) continue;
      const weight = {
        network,
        name,
        norm: normOf(await tensors[network]![index]!.data<'float32'>()),
      };
      const own =
        isTrained && start !== undefined
          ? gradient.subarray(start + offset, start + offset + elementCount(shape))
          : undefined;
      measured.push({ ...weight, ...(own && { gradientNorm: factor * normOf(own) }) });
    }
  }
  return measured;
}
