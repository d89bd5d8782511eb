/**
 * A round whose sums are made in the host's memory: on a CPU, and on a GPU that cannot add them
 * itself.
 */
import {
  atOnce,
  emptyFlat,
  flushTiny,
  free,
  type Gradient,
  packGradient,
  roundedInSlice,
  roundFlat,
  type ShardOutcome,
  sumInto,
  type Tensor,
} from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { SumMemory } from '../gradient-job.ts';
import {
  addGradients,
  addLazily,
  type Destination,
  type HostSum,
  isLazy,
  type LazySum,
  toFlat,
  toGradient,
} from '../recipe/lazy-sum.ts';
import { noiseInputs } from '../recipe/phase-pass.ts';
import type { DataRows } from '../inputs/rows.ts';
import { createInputTensors, type Offer, type Rows } from '../inputs/tensors.ts';
import { hasCounted, readOutcome } from './outcomes.ts';
import type { Buckets, Round, RoundDevice } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';

export interface HostRound extends RoundDevice<HostSum> {
  /** The losses and metrics of the shards computed so far. */
  readonly outcomes: ShardOutcome[];
  /** Completes a sum, and returns it as the array of an answer. */
  readonly pack: (sum: HostSum) => Float32Array;
  /** Frees the gradients that have not been read. */
  close(): void;
}

/** Most elements of a round's gradients that wait in TensorFlow's memory: 64 MB. */
const mostHeldElements = 2 ** 24;

/** A shard's samples and random inputs. `drawn` are those arrays that have to be freed. */
interface ShardRows {
  readonly rows: Rows;
  readonly drawn: readonly Float32Array[];
}

export function openOnHost(
  context: ComputeContext,
  { stages, dataRows }: { readonly stages: StageCache; readonly dataRows: DataRows },
  round: Round,
  memory?: SumMemory,
): HostRound {
  const { recipe, runner, device, clipping } = context;
  const { phase, nodes, sizes, rounded, weights, random } = round;
  const isPrivate = clipping?.covers(phase) === true;
  const outcomes: ShardOutcome[] = [];
  const held: LazySum[] = [];
  /** The halves of shards that can be joined are not joined: that would compile a plan for a few rounds. */
  let lastTried = -1;

  function readRows(shard: number): ShardRows {
    const declared = random.take(round.round, shard, recipe.phases[phase]!.inputs);
    const rows = { ...declared, ...dataRows(round.fieldsOf(shard)) };
    for (const name of device?.noise.names ?? [])
      if (name in declared && !isPrivate) rows[name] = device!.noise.readNormals(declared[name]!);
    return { rows, drawn: Object.values(declared) };
  }

  /** Each sum is accumulated in the buffer of its first shard's gradient. */
  const offerFor =
    (shard: number): Offer =>
    (length) => {
      const sum = nodes.findIndex(({ level, index }) => index * 2 ** level === shard);
      return sum === -1 ? undefined : memory?.(sum, length);
    };

  /** Lazy and sparse sums neither round for `--wire` nor flush as a GPU does. */
  const isPlain = rounded.count === 0 && device === undefined;
  const mayWait = ({ heldElements }: LazySum): boolean =>
    isPlain && heldElements * round.shards.length <= mostHeldElements;
  const mayBeSparse = isPlain && round.takesSparse === true;
  const complete: (sum: HostSum) => Gradient = mayBeSparse ? toGradient : toFlat;

  return {
    outcomes,
    pack: (sum) => packGradient(complete(sum)),
    sumAtOnce(shards) {
      if (isPrivate || shards[0]! <= lastTried || !canJoin(runner, round, shards, readRows))
        return undefined;
      lastTried = shards.at(-1)!;
      const destination = { offered: offerFor(shards[0]!), complete };
      const joined = joinShards(runner, stages, round, shards, readRows, destination);
      outcomes.push(...(joined?.outcomes ?? []));
      return joined?.sum;
    },
    close: () => held.forEach(({ release }) => release()),
    async gradient(shard) {
      const { rows, drawn } = readRows(shard);
      const compute: typeof runner.lazyGradient = isPrivate ? clipping.sum : runner.lazyGradient;
      const drawNoise = random.noiseOf(round.round, shard);
      const { flat: gradient, ...means } = await compute(
        phase,
        sizes[shard]!,
        weights,
        rows,
        drawNoise,
        offerFor(shard),
      );
      drawn.forEach(free);
      outcomes.push({ shard, ...means });
      if (isLazy(gradient) && mayWait(gradient)) {
        held.push(gradient);
        return gradient;
      }
      if (mayBeSparse) return toGradient(gradient);
      const flat = toFlat(gradient);
      if (device !== undefined) flushTiny(flat);
      atOnce(roundFlat(flat, rounded));
      return flat;
    },
    add: (left, right) =>
      addLazily(left, right) ?? addGradients(complete(left), complete(right), rounded),
    beginBuckets(shard, earlier) {
      if (!stages.allows(round, 'buckets')) return undefined;
      const pass = beginBackward(context, stages, round, shard, readRows(shard));
      if (pass === undefined) return undefined;
      outcomes.push(pass.outcome);
      return addInBuckets(pass, earlier.map(toFlat), round, offerFor(shard));
    },
  };
}

/** Whether some shards are computed faster in one pass. */
function canJoin(
  runner: ComputeContext['runner'],
  { phase, sizes, rounded, weights, isRegular }: Round,
  shards: readonly number[],
  readRows: (shard: number) => ShardRows,
): boolean {
  const count = sizes[shards[0]!]!;
  // `--wire` rounds each gradient and each sum. Another size of batch is seldom worth compiling for.
  if (shards.length < 2 || rounded.count > 0 || !isRegular) return false;
  const { mostShards } = runner.compiledFor(phase, count, weights, () => readRows(shards[0]!).rows);
  return shards.length <= mostShards() && shards.every((shard) => sizes[shard] === count);
}

/** Computes several shards in one pass, once that has proved usual. */
function joinShards(
  runner: ComputeContext['runner'],
  stages: StageCache,
  round: Round,
  shards: readonly number[],
  readRows: (shard: number) => ShardRows,
  destination: Destination,
): { readonly sum: HostSum; readonly outcomes: ShardOutcome[] } | undefined {
  const { phase, sizes, weights, random } = round;
  const count = sizes[shards[0]!]!;
  const joined = stages.onceUsual(`${phase} ${count} ${shards.length}`, () => {
    const drawn: Float32Array[] = [];
    const given = shards.map((shard) => ({
      readRows() {
        const read = readRows(shard);
        drawn.push(...read.drawn);
        return read.rows;
      },
      drawNoise: random.noiseOf(round.round, shard),
    }));
    const found = runner.sumShards(phase, count, weights, given, destination);
    drawn.forEach(free);
    return found;
  });
  if (joined === undefined) return undefined;
  const { sum, metricNames, scalars } = joined;
  const outcomes = shards.map((shard, index) => readOutcome(shard, metricNames, scalars[index]!));
  // A shard whose samples are all masked out has to be left out of the sum.
  return outcomes.every(hasCounted) ? { sum, outcomes } : undefined;
}

/** Adds each bucket of the last shard's gradient to its siblings in the tree, once it is computed. */
function addInBuckets(
  pass: NonNullable<ReturnType<typeof beginBackward>>,
  siblings: readonly Float32Array[],
  { rounded }: Round,
  offered: Offer,
): Buckets<Float32Array> {
  const { order } = pass;
  const length = Math.max(...order.map(({ end }) => end));
  const sum = siblings[0] ?? offered(length) ?? emptyFlat(length);
  const waiting = [...order];
  function computeNext(): void {
    const { start, end } = waiting.shift()!;
    const part = roundedInSlice({ start, end }, rounded);
    const bucket = siblings.length === 0 ? sum.subarray(start, end) : emptyFlat(end - start);
    pass.readNext(bucket);
    atOnce(roundFlat(bucket, part));
    siblings.reduceRight((addend, sibling) => {
      const slice = sibling.subarray(start, end);
      sumInto(slice, [slice, addend], part);
      return slice;
    }, bucket);
    if (siblings.length > 0) free(bucket);
  }
  function close(): void {
    pass.close();
    siblings.slice(1).forEach(free);
  }
  return { sum, order, computeNext, close };
}

/**
 * Computes a shard up to the first bucket of its gradient. Returns undefined if the phase has no
 * buckets, or if all samples may be masked out, a case that `RecipeRunner.gradient` handles.
 */
function beginBackward(
  { backend, recipe, runner }: ComputeContext,
  stages: StageCache,
  round: Round,
  shard: number,
  { rows, drawn }: ShardRows,
) {
  const { tf } = backend;
  const { phase, weights } = round;
  const count = round.sizes[shard]!;
  const { noise, run, inStages } = runner.compiledFor(phase, count, weights, () => rows);
  const ofLayers = noise.map(({ spec }, index) =>
    round.random.noiseOf(round.round, shard)(spec, index),
  );
  const tensors = {
    ...createInputTensors(tf, recipe)(rows, count),
    ...noiseInputs(tf, noise, ofLayers),
  };
  const inputs = { weights, inputs: tensors };
  const staged = stages.obtain(
    round,
    { count, inputs, computeWhole: run, compile: (options) => inStages(inputs, options) },
    { cut: 'buckets' },
  );
  const pass = staged?.begin(inputs);
  const [first, scalars] = pass?.next() ?? [];
  const waiting = [first];
  function close(): void {
    pass?.close();
    tf.dispose([tensors, scalars, ...waiting]);
    [...drawn, ...ofLayers].forEach(free);
  }
  const outcome = staged && readOutcome(shard, staged.metricNames, scalars!.dataSync());
  if (outcome === undefined || !hasCounted(outcome)) {
    close();
    return undefined;
  }
  function readNext(into: Float32Array): void {
    const bucket: Tensor = waiting.pop() ?? pass!.next()[0]!;
    backend.readInto!(into, [bucket]);
    bucket.dispose();
  }
  return { outcome, order: staged!.order, readNext, close };
}
