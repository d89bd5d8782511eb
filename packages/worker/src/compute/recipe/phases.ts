/**
 * The phases of a recipe as functions of plain arrays: the gradient, loss and metrics of one shard.
 */
import { createInputTensors, type Rows } from '@lockstep/models/core';
import { free, LockstepError, msg, type Phase, updatedNetworks } from '@lockstep/shared';
import type {
  Backend,
  InPlacePhase,
  PhaseFunction,
  PhaseInputs,
  PhaseOutputs,
  SegmentedOutputs,
  StageOptions,
} from '@lockstep/tensorflow';
import type { ForwardPass } from '../../networks/pass.ts';
import { eagerPhase } from './differentiate.ts';
import { finishPass } from './finish-pass.ts';
import { holdGradient, type HostSum, isLazy, toFlat } from './lazy-sum.ts';
import {
  type DrawNoise,
  findNoise,
  type LayerNoise,
  noiseInputs,
  noiseName,
  withNoise,
} from './phase-pass.ts';
import {
  applyAll,
  callLoss,
  type Model,
  type WeightsByNetwork,
  whereIs,
} from './recipe-functions.ts';
import { countNothing, type MeansOf } from './shard-means.ts';
import { watchOneHots } from './watch-one-hots.ts';
import { withoutComputing } from './without-computing.ts';
import { type Stats, statsOf, type Offer, readAll, weighed } from '../inputs/tensors.ts';

export interface PhaseStats<Flat = Float32Array> extends Stats {
  /**
   * Gradient of (rows or weight / batchSize) * mean loss, network by network; then their batch
   * statistics. The caller frees it.
   */
  readonly flat: Flat;
  readonly loss: number;
}

export type CompiledPhase = ReturnType<ReturnType<typeof createPhaseCache>['compiledFor']>;

interface Shard {
  readonly count: number;
  readonly weights: WeightsByNetwork;
  readonly rows: Rows;
  /** The noise of the layers. */
  readonly drawn: readonly Float32Array[];
  readonly offered: Offer | undefined;
}

/** What a backend has computed for a shard, whose samples may all have been masked out. */
interface Computed {
  readonly gradient: HostSum;
  readonly value: number;
  readonly found: Stats;
}

function runZeroCopy(phase: InPlacePhase, { weights, rows, drawn, offered }: Shard): Computed {
  const beginPass = phase.compile(1);
  const { sum, ofShards } = finishPass(beginPass([withNoise(rows, drawn)]), weights, offered);
  const { loss, ...found } = ofShards[0]!;
  return { gradient: sum, value: loss, found };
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

  /** Runs a phase on tensors. On TensorFlow's CPU, the gradient stays unread. */
  async function runOnTensors(
    { noise, runInSegments }: CompiledPhase,
    { count, weights, rows, drawn, offered }: Shard,
  ): Promise<Computed> {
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
      return { gradient, value, found: statsOf(Object.keys(metrics), values) };
    } catch (error) {
      lazy?.release();
      throw error;
    }
  }

  /**
   * Computes the gradient, loss and metrics of a phase over `count` samples; `drawNoise` is for
   * layers that draw any.
   */
  async function lazyGradient(
    phase: number,
    count: number,
    weights: WeightsByNetwork,
    rows: Rows,
    drawNoise: DrawNoise,
    offered?: Offer,
  ): Promise<PhaseStats<HostSum>> {
    const compiled = compiledFor(phase, count, weights, () => rows);
    const drawn = compiled.noise.map(({ spec }, index) => drawNoise(spec, index));
    const shard = { count, weights, rows, drawn, offered };
    const { gradient, value, found } = compiled.inPlace
      ? runZeroCopy(compiled.inPlace, shard)
      : await runOnTensors(compiled, shard);
    try {
      drawn.forEach(free);
      const spec = recipe.phases[phase]!;
      const isEmpty = (): Promise<boolean> =>
        countNothing(recipe, spec.inputs, count, rows, lossOf(phase, weights), backend);
      const stats = await weighed(found, [value], isEmpty);
      if (stats.weight !== 0) return { flat: gradient, loss: value, ...stats };
      // All samples are masked out, so the mean is NaN, and the gradient must be zero. The batch
      // statistics that follow it are kept.
      const length = updatedNetworks(spec).reduce(
        (sum, name) => sum + networks[name]!.manifest.length,
        0,
      );
      return { flat: toFlat(gradient).fill(0, 0, length), loss: 0, ...stats };
    } catch (error) {
      if (isLazy(gradient)) gradient.release();
      throw error;
    }
  }

  return {
    ...cache,
    lazyGradient,
    /**
     * Computes as `lazyGradient` does, but returns the gradient in an array, which may be the
     * memory that is `offered`.
     */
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
  const oneHotInputs = new Map(recipe.phases.map((phase) => [phase, new Set<string>()]));

  const compile = (phase: Phase, count: number, first: PhaseInputs) => {
    const where = whereIs(recipe, 'phase', phase);
    const noiseFor = ({ weights, inputs }: PhaseInputs): LayerNoise[] =>
      findNoise(tf, count, where, (pass: ForwardPass): void => {
        callLoss(model, phase, applyAll(networks, weights, pass), inputs);
      });
    const noise = drawsNoise ? withoutComputing(backend, networks, first, noiseFor) : [];
    const eager = eagerPhase(model, phase, count, batchSize, backend.readerOf !== undefined);
    const compiled = backend.compile(notingOneHots(model, eager, oneHotInputs.get(phase)!));
    const withZeroNoise = (): PhaseInputs['inputs'] => ({
      ...first.inputs,
      ...Object.fromEntries(
        noise.map(({ shape }, index) => [noiseName(index), backend.jit!.lazyZeros(shape)]),
      ),
    });
    return {
      noise,
      inPlace: backend.jit && compiled.inPlace?.({ ...first, inputs: withZeroNoise() }),
      run: (given: PhaseInputs) => naming(where, () => compiled(given)),
      runInSegments: (given: PhaseInputs) =>
        naming(where, () => compiled.sparse?.(given) ?? inSegments(compiled(given))),
      inStages: (given: PhaseInputs, options: StageOptions) => compiled.inStages!(given, options),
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
    /** Returns a phase that has been compiled already. Unlike `compiledFor`, it needs no tensors. */
    findCompiled: (phase: number, count: number): ReturnType<typeof compile> | undefined =>
      phases.get(`${phase}/${count}`),
    /** The inputs that reach `oneHot`. Known once the phase has been computed, as it is for the fingerprint. */
    oneHotInputs: (phase: number): ReadonlySet<string> => oneHotInputs.get(recipe.phases[phase]!)!,
    /** Whether a phase has run, and from a recording. */
    isRecorded: (phase: number): boolean =>
      [...phases].some(([key, each]) => key.startsWith(`${phase}/`) && each.isRecorded()),
    /** A sentence for each phase that has turned out to be far slower than it could be. */
    remarks: (): string[] => [
      ...new Set([...phases.values()].flatMap(({ remark }) => remark() ?? [])),
    ],
    dispose: (): void => phases.forEach(({ close }) => close?.()),
  };
}

/** Has the first call of a phase add the inputs that reach `oneHot` to `found`. */
function notingOneHots(model: Model, eager: PhaseFunction, found: Set<string>): PhaseFunction {
  let isKnown = false;
  const note = (_: unknown, names: readonly string[]): void =>
    names.forEach((name) => found.add(name));
  return (given) => {
    if (isKnown) return eager(given);
    isKnown = true;
    return watchOneHots(model, given, note, () => eager(given));
  };
}

/** Undefined where running eagerly costs little more than a recording. */
function describeEagerRun(
  backend: Backend,
  where: string,
  obstacle: string | undefined,
): string | undefined {
  if (obstacle === undefined || backend.jit === undefined) return undefined;
  return `${where} runs uncompiled, which is several times as slow: ${obstacle.replace(/\.?$/, '.')}`;
}

function describeSlowKernels(where: string, phase: PhaseFunction): string | undefined {
  const { names, share } = phase.slowKernels?.() ?? {};
  if (names === undefined) return undefined;
  return `${where} spends about ${10 * Math.round(10 * share!)} % of its time in ${names.join(', ')}, which the backend jit does not compile. Other operations may be faster, or the backend tensorflow (docs/reference/limits.md).`;
}

/** Only a backend with `readerOf` has more than one segment. */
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
