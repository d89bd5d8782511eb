/** Where training in shards would differ from `model.fit`: it is avoided if possible, else said. */
import { allLayers, builtInClassOf, findBackwardLayers } from '@lockstep/models/core';
import { type LayersModel, type Tf, defaultShardCount } from '@lockstep/shared';
import { withCompiledKernels } from '@lockstep/tensorflow';
import { affordableSamples, countOutputs } from './check-budget.ts';
import { warnOnce } from './notices.ts';
import {
  differ,
  distinctLayerProbes,
  hasBuiltInLosses,
  joinNumbers,
  lossProbe,
  type Part,
  type Probe,
  realLossProbe,
  runProbe,
  withFixedNoise,
  withOtherNeighbours,
} from './probes.ts';
import type { Field, Rows } from './rows.ts';
import { internalsOf, trainedWeights } from './script-tf.ts';

export interface Sharding {
  readonly shards: number;
  /** The fewest samples that a shard may have. */
  readonly fewestSamples: number;
  /** Whether the loss and metrics of a batch are the means of those of its parts. */
  readonly isMean: boolean;
}

/** Fewest samples of a shard for batch normalization: usual for one GPU in data parallelism. */
const normalizedSamples = 32;
/** Samples of the made-up batches that are computed whole and in halves. */
const testSamples = 8;

const whole: Part = [0, testSamples];
const halves: readonly Part[] = [
  [0, testSamples / 2],
  [testSamples / 2, testSamples],
];

/** Names a loss or a metric that is not the mean of the two parts of a batch, cut at each place. */
function nameOfNoMean(
  tf: Tf,
  model: LayersModel,
  probe: Probe,
  samples: number,
  cuts: readonly number[],
): string | undefined {
  const parts = cuts.flatMap((cut): Part[] => [
    [0, cut],
    [cut, samples],
  ]);
  const [all = [], ...ofParts] = runProbe(tf, probe, samples, [[0, samples], ...parts]) ?? [];
  const odd = all.findIndex((value, index) =>
    cuts.some((cut, at) => {
      const sum = cut * ofParts[2 * at]![index]! + (samples - cut) * ofParts[2 * at + 1]![index]!;
      return differ(value, sum / samples);
    }),
  );
  return internalsOf(model).getDedupedMetricsNames()[odd];
}

/**
 * Whether a layer's output for one sample depends on the others in the batch. Undefined if the layer
 * throws.
 */
function mixesSamples(tf: Tf, probe: Probe): boolean | undefined {
  const { result, drewNoise } = withFixedNoise(1, () =>
    runProbe(tf, probe, testSamples, [whole, ...halves]),
  );
  const [all, ...parts] = result ?? [];
  if (all === undefined) return undefined;
  // The halves have had other noise than the whole. And a shuffle leaves two samples in place half the time.
  if (drewNoise) return [1, 2, 3, 4, 5, 6].some((seed) => dependsOnNeighbours(tf, probe, seed));
  // On `cpu`, a kernel may be compiled for the whole and not for a half, which then round differently.
  const floor = tf.getBackend() === 'cpu' ? 1e-4 * typicalMagnitude(all) : 0;
  const differsFrom = (other: Float32Array = all): boolean =>
    all.some((value, index) => differ(value, other[index]!, floor));
  // A layer with a generator of its own differs from itself.
  if (differsFrom(joinNumbers(parts)) && !differsFrom(runProbe(tf, probe, testSamples)?.[0]))
    return true;
  return dependsOnNeighbours(tf, probe);
}

/**
 * Whether a sample's output changes with the other sample of its batch. The halves of a batch do not
 * show this if its samples are large, since those all have the same mean and the same maximum.
 */
function dependsOnNeighbours(tf: Tf, probe: Probe, seed = 1): boolean {
  const beside = (scale: number, offset: number): Float32Array | undefined => {
    const changed = withOtherNeighbours(tf, probe, (values) =>
      tf.add(tf.mul(values, scale), offset),
    );
    const [both] = withFixedNoise(seed, () => runProbe(tf, changed, 2)).result ?? [];
    return both?.subarray(0, both.length / 2);
  };
  const usual = beside(1, 0);
  if (usual === undefined) return false;
  // A NaN shows through noise too, and through weights that are still zero.
  if (!usual.includes(NaN) && beside(1, NaN)?.includes(NaN) === true) return true;
  const differsFrom = (other: Float32Array = usual): boolean =>
    usual.some((value, index) => differ(value, other[index]!));
  // A comparison drops a NaN. Where inputs are indices, the first numbers may be out of range.
  return differsFrom(beside(64, -16) ?? beside(2, 0)) && !differsFrom(beside(1, 0));
}

/** The median magnitude of some of the values. Its limit is for the huge numbers of a mask. */
function typicalMagnitude(values: Float32Array): number {
  const some = Float32Array.from({ length: 101 }, (_, index) =>
    Math.abs(values[Math.floor((index * values.length) / 101)] ?? 0),
  );
  return Math.min(1e2, some.sort()[50]! || 0);
}

/** Whether the batches of a model can be cut into shards. */
export interface Divisibility {
  /** Why they cannot; undefined if they can. */
  readonly obstacle: string | undefined;
  /** Whether that may be otherwise for another batch size. */
  readonly dependsOnSize: boolean;
}

/**
 * Finds out whether a batch can be cut into shards. The samples are made up, so that the answer
 * does not depend on the batch that comes first.
 */
export function probeDivisibility(
  tf: Tf,
  model: LayersModel,
  fields: readonly Field[],
  batchSize: number,
): Divisibility {
  let dependsOnSize = false;
  const needsBatch = (probe: Probe): boolean => {
    if (runProbe(tf, probe, testSamples, [whole, halves[0]!]) !== undefined) return false;
    dependsOnSize = true;
    return runProbe(tf, probe, batchSize) !== undefined;
  };
  const obstacle = withCompiledKernels(tf, () =>
    findObstacle(tf, model, fields, needsBatch, batchSize),
  );
  return { obstacle, dependsOnSize };
}

function findObstacle(
  tf: Tf,
  model: LayersModel,
  fields: readonly Field[],
  needsBatch: (probe: Probe) => boolean,
  batchSize: number,
): string | undefined {
  const hasOwnLoss = !hasBuiltInLosses(model);
  // A loss may leave out padding, so the last samples get its usual values. Or it may scale by the largest target.
  for (const padding of hasOwnLoss ? [1, 0, -1, 2] : []) {
    const probe = lossProbe(tf, model, fields, padding);
    const name = nameOfNoMean(tf, model, probe, testSamples, [testSamples / 2]);
    if (name !== undefined) return `'${name}' is not a mean over the samples of a batch`;
  }
  if (hasOwnLoss && needsBatch(lossProbe(tf, model, fields, 1)))
    return `A loss or a metric works only for all ${batchSize} samples of a batch`;
  for (const [{ name }, probe] of distinctLayerProbes(tf, model)) {
    const mixes = mixesSamples(tf, probe);
    if (mixes === true) return `The layer '${name}' combines the samples of a batch`;
    if (mixes === undefined && needsBatch(probe))
      return `The layer '${name}' works only for all ${batchSize} samples of a batch`;
  }
  return undefined;
}

/** Most samples of a real batch that the script computes a loss of. */
const mostRealSamples = 64;

/**
 * Warns of a loss that only real targets show to be no mean, such as one with a mask. The shards
 * stay: a script that is started again begins with another batch, and must get the same weights.
 * Returns false if it has warned.
 */
export function checkRealTargets(
  tf: Tf,
  model: LayersModel,
  rows: Rows,
  { shards, isMean }: Sharding,
): boolean {
  const affordable = affordableSamples(countOutputs(model, rows.fields), 2, mostRealSamples);
  const samples = Math.min(rows.ids.length, affordable);
  if (shards === 1 || !isMean || samples < 2 || hasBuiltInLosses(model)) return true;
  const cuts = [Math.floor(samples / 2), Math.ceil(samples / 8)];
  const probe = realLossProbe(tf, model, rows);
  const name = withCompiledKernels(tf, () => nameOfNoMean(tf, model, probe, samples, cuts));
  if (name !== undefined)
    warnOfShards(`'${name}' is not a mean over the samples of a batch`, shards);
  return name === undefined;
}

function warnOfShards(reason: string, shards: number): void {
  warnOnce(
    `${reason}, so with ${shards} shards the result differs from model.fit's. For the same result, give lockstep: { shards: 1 }.`,
  );
}

/** The batches of a call. */
export interface Batches {
  readonly batchSize: number;
  /** Whether Lockstep has shuffled their samples, so that every shard is like the whole batch. */
  readonly isShuffled: boolean;
}

/** Decides how batches are cut, and warns of each difference from `model.fit` that remains. */
export function chooseSharding(
  model: LayersModel,
  { obstacle: reason }: Divisibility,
  { batchSize, isShuffled }: Batches,
  wanted: number | undefined,
): Sharding {
  const layers = allLayers(model);
  const trained = trainedWeights(model);
  const backward = findBackwardLayers(model, trained);
  const normalizing = layers.filter((layer) => builtInClassOf(layer) === 'BatchNormalization');
  const normalizes = normalizing.some((layer) => backward.has(layer));
  const ofBase = normalizing.find((layer) => !backward.has(layer));
  if (ofBase !== undefined)
    warnOnce(
      `Batch normalization that is frozen and comes before all trained weights, such as '${ofBase.name}', uses its moving averages, as in Keras. model.fit would use the statistics of each batch, and get other losses. For those, call the frozen part with apply(x, { training: true }), and train the rest on its output.`,
    );

  // A batch in the script's order may be sorted, as real samples before fake ones are. Normalizing
  // each part by itself would remove the difference that the model is to learn.
  const alike = isShuffled ? Math.max(1, Math.floor(batchSize / normalizedSamples)) : 1;
  const forNormalization = normalizes ? alike : Infinity;
  const usual = reason === undefined ? Math.min(defaultShardCount(batchSize), forNormalization) : 1;
  const fewestSamples = normalizes && reason === undefined ? 2 : 1;
  const shards = Math.min(wanted ?? usual, Math.max(1, Math.floor(batchSize / fewestSamples)));
  if (shards > 1 && reason !== undefined) warnOfShards(reason, shards);
  if (shards > 1 && normalizes)
    warnOnce(
      `Batch normalization uses the statistics of each of ${shards} shards, but model.fit uses those of the whole batch. For model.fit's results, give lockstep: { shards: 1 }, which uses one worker.`,
    );
  if (shards === 1 && wanted === undefined && batchSize > 1)
    warnOnce(
      reason === undefined
        ? `Batch normalization needs ${normalizedSamples} shuffled samples in a shard, so one worker computes each batch. To use more workers, call fit with shuffling and a batchSize of at least ${2 * normalizedSamples}.`
        : `${reason}, so one worker computes each batch.`,
    );
  return { shards, fewestSamples, isMean: reason === undefined };
}
