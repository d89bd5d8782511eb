/**
 * The worker's part of DP-SGD: the sum of the gradients of a shard's samples, each clipped to
 * `maxGradNorm`. Shards of a private run have any number of samples, and compiled phases one shape:
 * so samples are computed in micro-batches of one size, with padding, or one by one.
 */
import { createInputTensors, type Rows } from '@lockstep/models/core';
import {
  dataInputsOf,
  elementCount,
  free,
  LockstepError,
  type Phase,
  type ShardOutcome,
  squaredNorm,
  updatedNetworks,
} from '@lockstep/shared';
import type { Backend, PhaseFunction, PhaseInputs } from '@lockstep/tensorflow';
import { type ForwardPass, plainPass } from '../../networks/pass.ts';
import type { RecipeRunner } from '../recipe/recipe-runner.ts';
import { fixedRows } from '../inputs/fixed-rows.ts';
import { selectRows, selectValues } from '../inputs/select-rows.ts';
import { type DrawNoise, findNoise, type LayerNoise, noiseInputs } from '../recipe/phase-pass.ts';
import {
  applyAll,
  callLoss,
  type Model,
  type WeightsByNetwork,
  whereIs,
} from '../recipe/recipe-functions.ts';
import { statsOf, readAll } from '../inputs/tensors.ts';
import { clippingPhase, findObstacle, maskName } from './clip-together.ts';

/** `metrics.clipped` is the share of the samples whose gradient was longer than the bound. */
export interface ClippedSum extends Omit<ShardOutcome, 'shard' | 'weight'> {
  readonly flat: Float32Array;
}

export type Clipping = ReturnType<typeof createClipping>;

interface Tools extends Pick<Model, 'recipe' | 'networks'> {
  readonly backend: Backend;
  readonly runner: RecipeRunner;
}

/** Takes the rows of some samples of a shard, and their noise. */
type SelectSamples = (samples: readonly number[]) => {
  readonly rows: Rows;
  readonly drawNoise: DrawNoise;
};

/**
 * The sum of some samples' clipped gradients is `factor` times the beginning of `flat`. `norms`: of
 * each gradient before it was clipped.
 */
interface ClippedBatch extends ClippedSum {
  readonly factor: number;
  readonly norms: readonly number[];
}

/** A way to clip the gradients of up to `size` samples. */
interface ClippingStrategy {
  readonly size: number;
  clip(
    samples: readonly number[],
    weights: WeightsByNetwork,
    selectSamples: SelectSamples,
  ): Promise<ClippedBatch>;
  close?(): void;
}

/** The samples that are computed at a time: enough for a shard in 49 of 50 rounds. */
export function microBatchSize(batchSize: number, shardCount: number): number {
  return Math.ceil((batchSize + 2 * Math.sqrt(batchSize)) / shardCount);
}

/**
 * Creates the per-sample gradient clipping of a private run. `size`: the samples in a micro-batch;
 * with 1, each is computed by itself. `batchSize`: what `runner` divides gradients by.
 */
export function createClipping(tools: Tools, maxGradNorm: number, batchSize: number, size: number) {
  const { backend, recipe, networks } = tools;
  const { tf } = backend;
  const model = { tf, recipe, networks };
  const strategies = new Map<number, ClippingStrategy>();
  const remarks: string[] = [];

  function chooseStrategy(index: number, weights: WeightsByNetwork): ClippingStrategy {
    const phase = recipe.phases[index]!;
    const where = whereIs(recipe, 'phase', phase);
    const samplesFor = (count: number): PhaseInputs['inputs'] =>
      createInputTensors(tf, recipe)(fixedRows(recipe, phase.inputs, count), count);
    const noiseFor = (count: number): LayerNoise[] =>
      findNoise(tf, count, where, (pass) =>
        callLoss(model, phase, applyAll(networks, weights, pass), samplesFor(count)),
      );
    refuseState(model, phase, { weights, inputs: samplesFor(size) });
    if (size > 1) {
      const noise = noiseFor(size);
      const obstacle = findObstacle(model, phase, size, weights, (count) => {
        const draws = count === size ? noise : noiseFor(count);
        const zeros = draws.map(({ shape }) => new Float32Array(elementCount(shape)));
        return { ...samplesFor(count), ...noiseInputs(tf, draws, zeros) };
      });
      if (obstacle === undefined)
        return inOnePass(
          tools,
          backend.compile(clippingPhase(model, phase, size, maxGradNorm)),
          noise,
          size,
        );
      remarks.push(
        `${where}: gradients are clipped one sample at a time, which is slower, since ${obstacle} (docs/guides/privacy.md).`,
      );
    }
    return oneByOne(tools, index, maxGradNorm, batchSize);
  }

  return {
    /** Whether a phase is private: it reads data. */
    covers: (phase: number): boolean => dataInputsOf(recipe, recipe.phases[phase]!).length > 0,
    /**
     * Computes the sum for `count` samples. A sample with a non-finite gradient is left out, since
     * ending the run would reveal its presence.
     */
    async sum(
      ...[phase, count, weights, rows, drawNoise]: Parameters<RecipeRunner['gradient']>
    ): Promise<ClippedSum> {
      if (!strategies.has(phase))
        tf.tidy(() => void strategies.set(phase, chooseStrategy(phase, weights)));
      const strategy = strategies.get(phase)!;
      const selectSamples = createSampleSelector(count, rows, drawNoise);
      const length = updatedNetworks(recipe.phases[phase]!).reduce(
        (sum, name) => sum + networks[name]!.manifest.length,
        0,
      );
      const total = createTotal(length, count);
      for (let first = 0; first < count; first += strategy.size) {
        const samples = Array.from(
          { length: Math.min(strategy.size, count - first) },
          (_, index) => first + index,
        );
        const found = await strategy.clip(samples, weights, selectSamples);
        total.note(found, maxGradNorm);
        const finite = samples.filter((_, index) => Number.isFinite(found.norms[index]));
        if (finite.length > 0)
          total.add(
            finite.length === samples.length
              ? found
              : await strategy.clip(finite, weights, selectSamples),
          );
      }
      return total.result;
    },
    /** Sentences on the phases so far that compute one sample at a time, and why. */
    remarks: () => remarks,
    dispose: () => strategies.forEach((strategy) => strategy.close?.()),
  };
}

/**
 * The plain way, which is private for any loss: the phase as every run computes it, for a single
 * sample.
 */
function oneByOne(
  { runner }: Tools,
  phase: number,
  maxGradNorm: number,
  batchSize: number,
): ClippingStrategy {
  return {
    size: 1,
    async clip(samples, weights, selectSamples) {
      const { rows, drawNoise } = selectSamples(samples);
      const {
        flat,
        weight = 1,
        loss,
        metrics,
      } = await runner.gradient(phase, 1, weights, rows, drawNoise);
      // The phase gives the sample's share of a batch's gradient.
      const scale = weight === 0 ? 0 : batchSize / weight;
      const norm = Math.abs(scale) * Math.sqrt(squaredNorm(flat));
      return {
        flat,
        factor: (scale * maxGradNorm) / Math.max(norm, maxGradNorm),
        norms: [norm],
        loss,
        metrics,
      };
    },
  };
}

function inOnePass(
  { backend, recipe }: Tools,
  run: PhaseFunction,
  noise: readonly LayerNoise[],
  size: number,
): ClippingStrategy {
  const { tf } = backend;
  const tensors = createInputTensors(tf, recipe);
  return {
    size,
    async clip(samples, weights, selectSamples) {
      // Padding repeats the samples: made-up ones might have gradients that are not finite.
      const { rows, drawNoise } = selectSamples(
        Array.from({ length: size }, (_, place) => samples[place % samples.length]!),
      );
      const drawn = noise.map(({ spec }, index) => drawNoise(spec, index));
      const { gradient, loss, metrics } = tf.tidy(() => {
        const mask = tf.tensor1d(new Float32Array(size).fill(1, 0, samples.length));
        return {
          ...run({
            weights,
            inputs: { ...tensors(rows, size), ...noiseInputs(tf, noise, drawn), [maskName]: mask },
          }),
        };
      });
      const [flat, value, ...values] = await readAll(backend, [
        gradient,
        loss,
        ...Object.values(metrics),
      ]);
      // `clippingPhase` appends the `size` norms to the summed gradient. Those of padding come last.
      const norms = Array.from(flat!.subarray(-size).subarray(0, samples.length));
      return {
        flat: flat!,
        factor: 1,
        norms,
        loss: value![0]!,
        ...statsOf(Object.keys(metrics), values),
      };
    },
    close: () => run.close?.(),
  };
}

/**
 * Adds up clipped gradients of `length` elements, and the means of losses and metrics over `count`
 * samples.
 */
function createTotal(length: number, count: number) {
  const result = { flat: new Float32Array(length), loss: 0, metrics: {} as Record<string, number> };
  return {
    result,
    add({ flat, factor }: ClippedBatch): void {
      const sum = result.flat;
      for (let index = 0; index < length; index += 1) sum[index]! += factor * flat[index]!;
      free(flat);
    },
    note({ loss, metrics, norms }: ClippedBatch, bound: number): void {
      const share = norms.length / count;
      // A gradient that was left out shows as a loss of NaN.
      result.loss += norms.every(Number.isFinite) ? share * loss : NaN;
      const clipped = norms.filter((norm) => norm > bound).length / norms.length;
      for (const [name, value] of Object.entries({ clipped, ...metrics }))
        result.metrics[name] = (result.metrics[name] ?? 0) + share * value;
    },
  };
}

/** The noise is drawn once for the whole shard, so a sample has the same in any micro-batch. */
function createSampleSelector(count: number, rows: Rows, drawNoise: DrawNoise): SelectSamples {
  const drawn: Float32Array[] = [];
  return (samples) => ({
    rows: selectRows(rows, count, samples),
    drawNoise: (spec, index) =>
      selectValues((drawn[index] ??= drawNoise(spec, index)), count, samples),
  });
}

/** Throws `recipe-invalid` if a phase would change a network by anything but its gradient. */
function refuseState(model: Model, phase: Phase, { weights, inputs }: PhaseInputs): void {
  const { tf, recipe, networks } = model;
  const refuse = (problem: string): never => {
    throw new LockstepError(
      'recipe-invalid',
      `${whereIs(recipe, 'phase', phase)} cannot be trained with --epsilon: ${problem}.`,
    );
  };
  const normalized = updatedNetworks(phase).find((name) =>
    recipe.spectralNormalization?.includes(name),
  );
  if (normalized !== undefined)
    refuse(
      `'${normalized}' has spectral normalization, whose state is updated without noise. Remove the spectral normalization`,
    );
  if (Object.values(networks).every(({ state }) => state.length === 0)) return;
  const moment: ForwardPass['moment'] = (key) => {
    for (const [network, { state, manifest }] of Object.entries(networks)) {
      const { name, normalizes } = manifest.state?.parameters[state.indexOf(key)] ?? {};
      if (name !== undefined && normalizes === undefined)
        refuse(
          `the layer '${name.replace(/\/[^/]*$/, '')}' of '${network}' is batch normalization, which mixes samples. Use tf.layers.layerNormalization instead`,
        );
    }
  };
  callLoss(
    model,
    phase,
    applyAll(networks, weights, {
      ...plainPass,
      moment,
      noise: (_, shape) => tf.zeros([...shape]),
    }),
    inputs,
  );
}
