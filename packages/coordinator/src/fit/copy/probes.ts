/**
 * Calls the losses, metrics and own layers of a script's model on made-up numbers, to judge them.
 */
import {
  allLayers,
  builtInClassOf,
  classNameOf,
  isModel,
  type Layer,
  layerSettings,
  lossAndMetrics,
} from '@lockstep/models/core';
import {
  elementCount,
  inputRows,
  joinRows,
  type LayersModel,
  sequence,
  type Tensor,
  type Tf,
  uniform,
} from '@lockstep/shared';
import { type Field, type Rows, tensorsOf } from '../script/rows.ts';

/** Some code of the script, with arguments for it. */
export interface Probe {
  /** Makes arguments with so many samples. */
  readonly make: (samples: number) => Tensor[];
  readonly compute: (tensors: Tensor[]) => Tensor[];
}

/** Made-up numbers from 0 to below 1, the same in every call. */
function madeUp(
  tf: Tf,
  samples: number,
  shape: readonly (number | null)[],
  stream: number,
): Tensor {
  const sizes = shape.map((size) => size ?? 2);
  const spec = { shape: [elementCount(sizes)], distribution: 'uniform' } as const;
  return tf.tensor(inputRows(spec, 1, stream, 0, 0, samples).slice(), [samples, ...sizes]);
}

const targetsIn = (fields: readonly Field[]): Field[] =>
  fields.filter(({ name }) => !name.startsWith('x'));

function probeOfTargets(
  tf: Tf,
  model: LayersModel,
  targets: readonly Field[],
  makeTargets: (samples: number) => Tensor[],
): Probe {
  const output = (samples: number, index: number): Tensor => {
    const known = targets[index]!.shape;
    const shape = model.outputs[index]!.shape.slice(1).map(
      (size, axis) => size ?? known[axis] ?? null,
    );
    // Large samples from one distribution would all have the same mean and the same maximum.
    const scales = tf.linspace(0.3, 0.9, samples).reshape([-1, ...shape.map(() => 1)]);
    return tf.add(tf.mul(madeUp(tf, samples, shape, targets.length + index), scales), 0.05);
  };
  return {
    make: (samples) => [
      ...makeTargets(samples),
      ...model.outputs.map((_, index) => output(samples, index)),
    ],
    compute: (tensors) =>
      lossAndMetrics(
        tf,
        model,
        tensors.slice(targets.length),
        Object.fromEntries(targets.map(({ name }, index) => [name, tensors[index]])),
      ),
  };
}

/** The loss and the metrics for targets of 0 and 1, which are all 1 in the last samples. */
export function lossProbe(tf: Tf, model: LayersModel, fields: readonly Field[]): Probe {
  const targets = targetsIn(fields);
  return probeOfTargets(tf, model, targets, (samples) =>
    targets.map(({ shape, dtype }, index) => {
      const padded = Math.floor((3 * samples) / 8);
      const values = tf.round(madeUp(tf, samples - padded, shape, index));
      return tf.cast(tf.concat([values, tf.ones([padded, ...shape])]), dtype);
    }),
  );
}

/** The loss and the metrics for the targets of the first of these real samples. */
export function realLossProbe(tf: Tf, model: LayersModel, { fields, ids }: Rows): Probe {
  const targets = targetsIn(fields);
  return probeOfTargets(tf, model, targets, (samples) =>
    Object.values(tensorsOf(tf, { fields: targets, ids: ids.subarray(0, samples) })),
  );
}

/**
 * Whether the loss and the metrics are all given by name. TF.js's own have no state.
 */
export const hasBuiltInLosses = ({ loss, metrics }: LayersModel): boolean =>
  [loss, metrics]
    .flatMap((given): unknown[] =>
      typeof given === 'object' ? Object.values(given ?? {}) : [given],
    )
    .flat()
    .every((each) => typeof each !== 'function');

/** Whether a layer runs code of the script: as its own, in its activation, or in a cell or a layer that it wraps. */
export const hasOwnCode = (layer: Layer): boolean =>
  [layer, ...allLayers(layer)]
    .flatMap((each): unknown[] => [each, Reflect.get(each, 'activation')])
    .some(
      (each) =>
        (each === layer || classNameOf(each) !== undefined) && builtInClassOf(each) === undefined,
    );

/**
 * Batch normalization within the layer uses its moving averages, and so leaves them unchanged.
 */
function callInTraining(layer: Layer, inputs: Tensor[]): Tensor | Tensor[] {
  const normalizing = allLayers(layer).filter(
    (each) => builtInClassOf(each) === 'BatchNormalization',
  );
  for (const each of normalizing) {
    const call = each.call.bind(each);
    each.call = (given) => call(given, { training: false });
  }
  try {
    return layer.call(inputs, { training: true });
  } finally {
    for (const each of normalizing) Reflect.deleteProperty(each, 'call');
  }
}

/** What a built-in layer does with the script's code in two time steps, it does in all. */
const probedSteps = 2;

/** The outputs, in training, of each layer that runs code of the script. */
export function layerProbes(tf: Tf, model: LayersModel): [Layer, Probe][] {
  return allLayers(model).flatMap((layer): [Layer, Probe][] => {
    const shapes = layer.inboundNodes[0]?.inputShapes as (number | null)[][] | undefined;
    if (shapes === undefined || isModel(layer) || !hasOwnCode(layer)) return [];
    const { outputTensors } = layer.inboundNodes[0]!;
    const isLoop = builtInClassOf(layer) !== undefined && allLayers(layer).length > 0;
    const sizes = isLoop
      ? [[probedSteps, ...shapes[0]!.slice(2)]]
      : shapes.map((shape) => shape.slice(1));
    const probe: Probe = {
      make: (samples) => sizes.map((shape, index) => madeUp(tf, samples, shape, index)),
      compute(inputs) {
        const outputs = [callInTraining(layer, inputs)].flat();
        // One row for each sample, from all outputs whose first axis is the batch.
        const ofSamples = outputs.filter(
          (_, index) => index === 0 || outputTensors[index]?.shape[0] === shapes[0]![0],
        );
        if (ofSamples.length === 1) return ofSamples;
        return [
          tf.concat(
            ofSamples.map((each) => tf.cast(each, 'float32').reshape([inputs[0]!.shape[0], -1])),
            1,
          ),
        ];
      },
    };
    return [[layer, probe]];
  });
}

/** `layerProbes` without the layers that equal an earlier one in their class, settings and shapes. */
export function distinctLayerProbes(tf: Tf, model: LayersModel): [Layer, Probe][] {
  const probes = layerProbes(tf, model);
  const layers = allLayers(model);
  const settings = probes.length > 0 ? layerSettings(model) : [];
  const kinds = probes.map(([layer]) => {
    const { name: _, ...own } = settings[layers.indexOf(layer)]!;
    // Each layer has weights of its own.
    const text = JSON.stringify([own, layer.inboundNodes[0]!.inputShapes]);
    return text.replaceAll(/part \d+ of the model/g, 'a part');
  });
  return probes.filter((_, index) => kinds.indexOf(kinds[index]!) === index);
}

/** Runs a function whose random numbers are the same in every call. TF.js seeds its own with `Math.random`. */
export function withFixedNoise(run: () => void): void {
  // oxlint-disable-next-line no-restricted-properties -- It is replaced, and never called.
  const { random } = Math;
  const words = sequence(1, 0, 0, 0);
  Object.assign(Math, { random: () => uniform(words) });
  try {
    run();
  } finally {
    Object.assign(Math, { random });
  }
}

/** Computes a probe's numbers for one batch. Undefined if the code throws, which it may do for made-up samples. */
export function runProbe(tf: Tf, probe: Probe, samples: number): Float32Array | undefined {
  // `tf.tidy` would search a result for tensors, number by number.
  let found: Float32Array | undefined;
  try {
    tf.tidy(() => {
      found = joinRows(probe.compute(probe.make(samples)).map((each) => each.dataSync()));
    });
    return found;
  } catch {
    return undefined;
  }
}

/** Whether numbers differ by more than rounding. Those that are not finite do not. */
export const differ = (left: number, right: number): boolean =>
  Math.abs(left - right) > 1e-3 * Math.abs(left) + 1e-6;
