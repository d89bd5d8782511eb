/**
 * The phases of a recipe as functions of plain arrays: the gradient, loss and metrics of one shard.
 */
import {
  emptyFlat,
  free,
  type Gradient,
  LockstepError,
  msg,
  type Phase,
  updatedNetworks,
} from '@lockstep/shared';
import type {
  Backend,
  PhaseFunction,
  PhaseInputs,
  PhaseOutputs,
  SegmentedOutputs,
  ShardSum,
  StageOptions,
} from '@lockstep/tensorflow';
import type { Pass } from '../../networks/pass.ts';
import { eagerPhase } from './differentiate.ts';
import { type Destination, holdGradient, holdShardSum, type HostSum, toFlat } from './lazy-sum.ts';
import { type DrawNoise, findNoise, type LayerNoise, noiseInputs } from './phase-pass.ts';
import {
  applyAll,
  callLoss,
  type Model,
  type WeightsByNetwork,
  whereIs,
} from './recipe-functions.ts';
import { countNothing, type MeansOf } from './shard-means.ts';
import { withoutComputing } from './without-computing.ts';
import {
  createInputTensors,
  type Stats,
  statsOf,
  type Offer,
  readAll,
  type Rows,
  weighed,
} from '../inputs/tensors.ts';

export interface PhaseStats<Flat = Float32Array> extends Stats {
  /**
   * Gradient of (rows or weight / batchSize) * mean loss, network by network; then their batch
   * statistics. The caller frees it.
   */
  readonly flat: Flat;
  readonly loss: number;
}

export interface JoinedShards extends Pick<ShardSum, 'metricNames' | 'scalars'> {
  readonly sum: Gradient;
}

/**
 * Creates the function that computes gradients of phases. `lossOf`: returns the function that
 * computes the loss of a phase alone.
 */
export function createPhases(
  backend: Backend,
  model: Model,
  batchSize: number,
  lossOf: (phase: number, weights: WeightsByNetwork) => MeansOf,
) {
  const { tf, recipe, networks } = model;
  const tensors = createInputTensors(tf, recipe);
  const cache = createPhaseCache(backend, model, batchSize, tensors);
  const { compiledFor } = cache;

  /**
   * Computes the gradient, loss and metrics of a phase over `count` samples; `drawNoise` is for
   * layers that draw any. On TensorFlow's CPU, the gradient stays unread.
   */
  async function lazyGradient(
    phase: number,
    count: number,
    weights: WeightsByNetwork,
    rows: Rows,
    drawNoise: DrawNoise,
    offered?: Offer,
  ): Promise<PhaseStats<HostSum>> {
    const { noise, runInSegments } = compiledFor(phase, count, weights, () => rows);
    const drawn = noise.map(({ spec }, index) => drawNoise(spec, index));
    const { segments, loss, metrics } = tf.tidy(() =>
      runInSegments({
        weights,
        inputs: { ...tensors(rows, count), ...noiseInputs(tf, noise, drawn) },
      }),
    );
    const lazy = backend.readerOf && holdGradient(segments, backend.readerOf, offered);
    try {
      const whole = lazy ? [] : [segments[0]!.values];
      const values = await readAll(backend, [...whole, loss, ...Object.values(metrics)]);
      const gradient = lazy ?? values.shift()!;
      const value = values.shift()![0]!;
      drawn.forEach(free);
      const spec = recipe.phases[phase]!;
      const isEmpty = (): Promise<boolean> =>
        countNothing(recipe, spec.inputs, count, rows, lossOf(phase, weights), backend);
      const stats = await weighed(statsOf(Object.keys(metrics), values), [value], isEmpty);
      if (stats.weight !== 0) return { flat: gradient, loss: value, ...stats };
      // All samples are masked out, so the mean is NaN, and the gradient must be zero. The batch
      // statistics that follow it are kept.
      const length = updatedNetworks(spec).reduce(
        (sum, name) => sum + networks[name]!.manifest.length,
        0,
      );
      return { flat: toFlat(gradient).fill(0, 0, length), loss: 0, ...stats };
    } catch (error) {
      lazy?.release();
      throw error;
    }
  }

  /**
   * Computes shards of `count` samples in one pass, and adds their gradients. Only for as many as
   * `mostShards` of the compiled phase allows. A shard's rows need only last until the next are read.
   */
  function sumShards(
    phase: number,
    count: number,
    weights: WeightsByNetwork,
    shards: readonly { readonly readRows: () => Rows; readonly drawNoise: DrawNoise }[],
    { offered, complete }: Destination,
  ): JoinedShards {
    const compiled = compiledFor(phase, count, weights, shards[0]!.readRows);
    let joined!: JoinedShards;
    tf.tidy(() => {
      const given = shards.map(({ readRows, drawNoise }) => {
        const drawn = compiled.noise.map(({ spec }, index) => drawNoise(spec, index));
        const inputs = { ...tensors(readRows(), count), ...noiseInputs(tf, compiled.noise, drawn) };
        // The one backend that computes shards together has copied them.
        drawn.forEach(free);
        return { weights, inputs };
      });
      const found = compiled.sumShards(given, (length) => offered(length) ?? emptyFlat(length));
      joined = { ...found, sum: complete(holdShardSum(found, backend.readerOf!)) };
      if (joined.sum !== found.flat) free(found.flat);
    });
    return joined;
  }

  return {
    ...cache,
    sumShards,
    lazyGradient,
    /** The same with the gradient in an array, which may be the memory that is `offered`. */
    async gradient(...shard: Parameters<typeof lazyGradient>): Promise<PhaseStats> {
      const stats = await lazyGradient(...shard);
      return { ...stats, flat: toFlat(stats.flat) };
    },
  };
}

/** Compiles phases when they are first needed, and keeps them. */
function createPhaseCache(
  backend: Backend,
  model: Model,
  batchSize: number,
  tensors: ReturnType<typeof createInputTensors>,
) {
  const { tf, recipe, networks } = model;
  const drawsNoise = Object.values(networks).some((network) => network.drawsNoise);

  const compile = (phase: Phase, count: number, first: PhaseInputs) => {
    const where = whereIs(recipe, 'phase', phase);
    const noiseFor = ({ weights, inputs }: PhaseInputs): LayerNoise[] =>
      findNoise(tf, count, where, (pass: Pass): void => {
        callLoss(model, phase, applyAll(networks, weights, pass), inputs);
      });
    const noise = drawsNoise ? withoutComputing(backend, networks, first, noiseFor) : [];
    const compiled = backend.compile(
      eagerPhase(model, phase, count, batchSize, backend.readInto !== undefined),
    );
    return {
      noise,
      run: (given: PhaseInputs) => naming(where, () => compiled(given)),
      runInSegments: (given: PhaseInputs) =>
        naming(where, () => compiled.sparse?.(given) ?? inSegments(compiled(given))),
      inStages: (given: PhaseInputs, options: StageOptions) => compiled.inStages!(given, options),
      mostShards: (): number => compiled.mostShards?.() ?? 1,
      sumShards: (...given: Parameters<NonNullable<typeof compiled.sumShards>>) =>
        compiled.sumShards!(...given),
      remark: () =>
        describeEagerRun(backend, where, compiled.obstacle?.()) ??
        describeSlowKernels(where, compiled),
      /** Whether every call so far has run a recording. */
      isRecorded: (): boolean =>
        compiled.obstacle !== undefined && compiled.obstacle() === undefined,
      close: compiled.close,
    };
  };
  /** A compiled function for each phase and shard size. A batch size has at most two of those. */
  const phases = new Map<string, ReturnType<typeof compile>>();

  /**
   * The compiled phase, and the noise that its layers draw. The first call for a shard size runs
   * the loss on `rows` to find it.
   */
  const compiledFor = (
    phase: number,
    count: number,
    weights: WeightsByNetwork,
    rows: () => Rows,
  ): ReturnType<typeof compile> => {
    const key = `${phase}/${count}`;
    if (!phases.has(key))
      tf.tidy(
        () =>
          void phases.set(
            key,
            compile(recipe.phases[phase]!, count, { weights, inputs: tensors(rows(), count) }),
          ),
      );
    return phases.get(key)!;
  };

  return {
    compiledFor,
    /** A sentence for each phase that has turned out to be far slower than it could be. */
    remarks: (): string[] => [
      ...new Set([...phases.values()].flatMap(({ remark }) => remark() ?? [])),
    ],
    dispose: (): void => phases.forEach(({ close }) => close?.()),
  };
}

/** Undefined where running eagerly costs little more than a recording. */
function describeEagerRun(
  backend: Backend,
  where: string,
  obstacle: string | undefined,
): string | undefined {
  if (obstacle === undefined || backend.compilingChangesBits !== true) return undefined;
  return `${where} runs uncompiled, which is several times as slow: ${obstacle.replace(/\.?$/, '.')}`;
}

function describeSlowKernels(where: string, phase: PhaseFunction): string | undefined {
  const { names, share } = phase.slowKernels?.() ?? {};
  if (names === undefined) return undefined;
  return `${where} spends about ${10 * Math.round(10 * share!)} % of its time in ${names.join(', ')}, which the backend jit does not compile. Other operations may be faster, or the backend tensorflow (docs/reference/limits.md).`;
}

/** Only a backend with `readInto` has more than one segment. */
function inSegments({ gradient, rest = [], ...means }: PhaseOutputs): SegmentedOutputs {
  return {
    segments: [gradient, ...rest].map((values) => ({ size: values.size, values })),
    ...means,
  };
}

const refusals: ReadonlySet<string> = new Set(['recipe-invalid', 'numerics-mismatch']);

/**
 * Runs a function, and names the recipe and the phase in an error of the compiler, which does not
 * know them.
 */
function naming<T>(where: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (
      !(error instanceof LockstepError) ||
      !refusals.has(error.code) ||
      error.message.startsWith(where)
    )
      throw error;
    throw new LockstepError(error.code, msg`${where}: ${error.structured}`, { cause: error });
  }
}
