/**
 * The finding of a model for which a shard costs much, however few samples it has. It is estimated
 * from the layers, for `tensorflow` on CPUs, and only for layers whose costs are known. Pure.
 */
import { elementCount, type Manifest, msg, type RunSettings } from '@lockstep/shared';
import type { Finding } from './advise.ts';

/** Rough times on one core. They mostly count in relation to each other. */
const microseconds = {
  step: 1500,
  updatedWeight: 0.004,
  shard: 500,
  weightInShard: 0.0025,
  timeStepOfGate: 12,
  weightAndRow: 0.0001,
  embeddedNumber: 0.01,
};
const leastSpeedUp = 1.25;
/** A shorter wait is not worth a message. */
const leastSavedMicroseconds = 2e6;

const gatesOf: Readonly<Record<string, number>> = { LSTM: 4, GRU: 3, SimpleRNN: 1 };
const pooling = ['Flatten', 'GlobalAveragePooling1D', 'GlobalMaxPooling1D'];
const cheap = [
  'InputLayer',
  'Activation',
  'ReLU',
  'LeakyReLU',
  'Softmax',
  'Dropout',
  'SpatialDropout1D',
  'BatchNormalization',
  'LayerNormalization',
  'Masking',
  'Add',
  'Concatenate',
];

/** A layer or a model, as in model.json. */
interface Layer {
  readonly class_name: string;
  readonly config: {
    readonly name: string;
    readonly layers?: readonly Layer[];
    readonly layer?: Layer;
    readonly batch_input_shape?: readonly (number | null)[];
    readonly output_dim?: number;
    readonly return_sequences?: boolean;
  };
}

/** The microseconds that a network takes for each step, each shard and each sample. */
type Costs = Record<'step' | 'shard' | 'sample', number>;

const layersOf = (model: Layer): Layer[] => model.config.layers?.flatMap(layersOf) ?? [model];

function estimateCosts({ topology, parameters, state, length }: Manifest): Costs | undefined {
  const layers = layersOf(topology as unknown as Layer);
  const shape = layers[0]?.config.batch_input_shape?.slice(1);
  if (!shape?.every((size) => size !== null)) return undefined;
  const costs = {
    step: microseconds.step + length * microseconds.updatedWeight,
    shard: microseconds.shard,
    sample: 0,
  };
  /** How many rows of a sample a layer gets: the time steps of a sequence, or one. */
  let rows = elementCount(shape.slice(0, -1));
  for (const layer of layers) {
    const { class_name: kind, config } = layer.config.layer ?? layer;
    const weights = [...parameters, ...(state?.parameters ?? [])]
      .filter(({ name }) => name.split('/').includes(layer.config.name))
      .reduce((sum, each) => sum + elementCount(each.shape), 0);
    if (kind === 'Embedding') {
      rows = elementCount(shape);
      costs.sample += rows * config.output_dim! * microseconds.embeddedNumber;
    } else if (weights > 0 && (kind === 'Dense' || Object.hasOwn(gatesOf, kind))) {
      const gates = (gatesOf[kind] ?? 0) * (layer.class_name === 'Bidirectional' ? 2 : 1);
      costs.shard +=
        weights * microseconds.weightInShard + rows * gates * microseconds.timeStepOfGate;
      costs.sample += rows * weights * microseconds.weightAndRow;
      if (config.return_sequences === false) rows = 1;
    } else if (pooling.includes(kind)) rows = 1;
    else if (!cheap.includes(kind)) return undefined;
  }
  return costs;
}

/** Advises one shard for each worker, so that no worker is left without work. */
export function findCostlyShards(
  manifests: readonly Manifest[],
  {
    batchSize,
    shardCount,
    privacy,
    bases,
  }: Pick<RunSettings, 'batchSize' | 'shardCount' | 'privacy' | 'bases'>,
  workers: number,
  steps: number,
): Finding | undefined {
  if (workers >= shardCount || privacy !== undefined || bases !== undefined) return undefined;
  const costs = manifests.map(estimateCosts);
  if (!costs.every((each) => each !== undefined)) return undefined;
  const timeWith = (shards: number): number =>
    costs.reduce(
      (sum, { step, shard, sample }) =>
        sum + step + (shards * shard + batchSize * sample) / workers,
      0,
    );
  const [present, advised] = [timeWith(shardCount), timeWith(workers)];
  if (present < leastSpeedUp * advised || (present - advised) * steps < leastSavedMicroseconds)
    return undefined;
  const few = workers === 1 ? 'one worker' : `${workers} workers`;
  const problem = `Splitting each batch into ${shardCount} shards slows this model down on ${few}, since much of a shard's time does not depend on its size.`;
  return {
    topic: 'costly-shards',
    problem,
    remedies: [
      {
        add: { shards: workers },
        describe: ({ flags }) =>
          msg`${problem} A new run with ${flags} is faster. It gets other weights, and can use at most ${few}.`,
      },
    ],
  };
}
