/** Where training in shards would differ from `model.fit`: it is avoided if possible, else said. */
import {
  allLayers,
  isOwnClass,
  type Layer,
  lossAndMetrics,
  weightsInOrder,
} from '@lockstep/models';
import {
  elementCount,
  inputRows,
  type LayersModel,
  type Tensor,
  type Tf,
  usualShardCount,
} from '@lockstep/shared';
import { warnOnce } from './notices.ts';
import type { Field } from './rows.ts';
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

/** Made-up numbers from 0 to below 1, the same in every call. */
function madeUp(tf: Tf, shape: readonly (number | null)[], stream: number): Tensor {
  const sizes = shape.map((size) => size ?? 2);
  const values = inputRows(
    { shape: [elementCount(sizes)], distribution: 'uniform' },
    1,
    stream,
    0,
    0,
    testSamples,
  );
  return tf.tensor(values.slice(), [testSamples, ...sizes]);
}

/** Whether numbers differ by more than rounding. Those that are not finite do not. */
const differ = (left: number, right: number): boolean =>
  Math.abs(left - right) > 1e-3 * Math.abs(left) + 1e-6;

/** Computes numbers from made-up tensors, and from each half of them. Undefined if that fails. */
function wholeAndHalves(
  tf: Tf,
  make: () => Tensor[],
  compute: (tensors: Tensor[]) => Tensor[],
): number[][] | undefined {
  const half = testSamples / 2;
  try {
    return tf.tidy(() => {
      const whole = make();
      const halves = [0, half].map((start) => whole.map((each) => tf.slice(each, start, half)));
      return [whole, whole, ...halves].map((part) =>
        compute(part).flatMap((each) => [...each.dataSync()]),
      );
    });
  } catch {
    // The code refuses made-up samples. Workers make a test of their own, and warn.
    return undefined;
  }
}

/**
 * Names a loss or a metric that is no mean over samples, such as a sum, a root or a precision. The
 * samples are made up, so that the answer does not depend on the batch that comes first.
 */
function metricOfWholeBatch(
  tf: Tf,
  model: LayersModel,
  fields: readonly Field[],
): string | undefined {
  const targets = fields.filter(({ name }) => !name.startsWith('x'));
  const measure = (tensors: Tensor[]): Tensor[] =>
    lossAndMetrics(
      tf,
      model,
      tensors.slice(targets.length),
      Object.fromEntries(targets.map(({ name }, index) => [name, tensors[index]])),
    );
  // Targets are 0 and 1. A loss may leave out padding, so the last samples get its usual values.
  for (const padding of [1, 0, -1]) {
    const target = ({ shape, dtype }: Field, index: number): Tensor => {
      const values = tf.round(madeUp(tf, shape, index));
      return tf.cast(
        tf.concat([tf.slice(values, 0, testSamples - 3), tf.mul(tf.ones([3, ...shape]), padding)]),
        dtype,
      );
    };
    const output = (index: number): Tensor => {
      const known = targets[index]!.shape;
      const shape = model.outputs[index]!.shape.slice(1).map(
        (size, axis) => size ?? known[axis] ?? null,
      );
      return tf.add(tf.mul(madeUp(tf, shape, targets.length + index), 0.9), 0.05);
    };
    const make = (): Tensor[] => [
      ...targets.map(target),
      ...model.outputs.map((_, index) => output(index)),
    ];
    const [whole = [], , first, second] = wholeAndHalves(tf, make, measure) ?? [];
    const odd = whole.findIndex((value, index) =>
      differ(value, (first![index]! + second![index]!) / 2),
    );
    if (odd !== -1) return internalsOf(model).getDedupedMetricsNames()[odd];
  }
  return undefined;
}

/** Whether a layer's output for one sample depends on the others in the batch. */
function mixesSamples(tf: Tf, layer: Layer): boolean {
  const shapes = layer.inboundNodes[0]?.inputShapes as (number | null)[][] | undefined;
  if (!isOwnClass(layer.constructor) || shapes === undefined || 'layers' in layer) return false;
  const make = (): Tensor[] => shapes.map((shape, index) => madeUp(tf, shape.slice(1), index));
  const call = (inputs: Tensor[]): Tensor[] =>
    [layer.call(inputs, { training: true })].flat().slice(0, 1);
  const [whole = [], again = [], ...halves] = wholeAndHalves(tf, make, call) ?? [];
  const differsFrom = (other: readonly number[]): boolean =>
    whole.some((value, index) => differ(value, other[index]!));
  // A layer that draws noise differs from itself.
  return !differsFrom(again) && differsFrom(halves.flat());
}

/** Decides how batches are cut, and warns of each difference from `model.fit` that remains. */
export function chooseSharding(
  tf: Tf,
  model: LayersModel,
  fields: readonly Field[],
  batchSize: number,
  wanted: number | undefined,
): Sharding {
  const layers = allLayers(model);
  const trained = new Set(trainedWeights(model));
  const isTrained = (layer: Layer): boolean =>
    weightsInOrder(layer).some((each) => trained.has(each));
  const normalizing = layers.filter((layer) => layer.getClassName() === 'BatchNormalization');
  const normalizes = normalizing.some(isTrained);
  if (!normalizing.every(isTrained))
    warnOnce(
      'Batch normalization without trainable weights uses its moving averages, as in Keras. model.fit would use the statistics of each batch.',
    );
  if ([...trained].some((weight) => Reflect.get(weight, 'constraint')))
    warnOnce(
      'Constraints of weights are applied after each update, as in Keras. model.fit ignores them.',
    );

  const metric = metricOfWholeBatch(tf, model, fields);
  const mixing = layers.find((layer) => mixesSamples(tf, layer));
  const reason =
    metric === undefined
      ? mixing && `The layer '${mixing.name}' combines the samples of a batch`
      : `'${metric}' is not a mean over the samples of a batch`;
  const forNormalization = normalizes
    ? Math.max(1, Math.floor(batchSize / normalizedSamples))
    : Infinity;
  const usual = reason === undefined ? Math.min(usualShardCount(batchSize), forNormalization) : 1;
  const fewestSamples = normalizes && reason === undefined ? 2 : 1;
  const shards = Math.min(wanted ?? usual, Math.max(1, Math.floor(batchSize / fewestSamples)));
  if (shards > 1 && reason !== undefined)
    warnOnce(
      `${reason}, so with ${shards} shards it differs from model.fit's. With lockstep: { shards: 1 } it does not.`,
    );
  if (shards > 1 && normalizes)
    warnOnce(
      `Batch normalization uses the statistics of each of ${shards} shards, and model.fit those of the whole batch. With lockstep: { shards: 1 }, one worker does the same.`,
    );
  if (shards === 1 && wanted === undefined && batchSize > 1)
    warnOnce(
      `${reason ?? `Batch normalization needs ${normalizedSamples} samples in a shard`}, so one worker computes each batch. More can with lockstep: { shards: 4 }, to other results than model.fit's.`,
    );
  return { shards, fewestSamples, isMean: reason === undefined };
}
