/** `model.fit`, `model.fitDataset` and `model.trainOnBatch` of TensorFlow.js, on many workers. */
import type {
  data,
  History,
  LayersModel,
  ModelFitArgs,
  ModelFitDatasetArgs,
  TensorContainer,
} from '@tensorflow/tfjs';
import { LockstepError } from '@lockstep/shared';
import { optionTable } from '../options/option-table.ts';
import { inCall } from './loop/calls.ts';
import {
  checkCount,
  type Dataset,
  datasetEpochs,
  inBatches,
  readDataset,
  readValidation,
  tensorEpochs,
} from './loop/epoch-data.ts';
import { runEpochs } from './loop/epochs.ts';
import type { FitOptions } from './script/options.ts';
import { readTensors, type Rows, sliceRows, withoutClassWeights } from './script/rows.ts';
import { SampleHash } from './loop/sample-hash.ts';

export interface LockstepArgs {
  /** Options of `train`, such as `{ workers: 2, runDir: 'runs/mine' }`. */
  readonly lockstep?: FitOptions;
}

export interface FitArgs extends ModelFitArgs, LockstepArgs {}
export interface FitDatasetArgs<T> extends ModelFitDatasetArgs<T>, LockstepArgs {}

type Tensors = Parameters<LayersModel['fit']>[0];

type Method = (...args: never[]) => unknown;
/** A model of another TF.js 4, whose classes are other types. Its methods type the arguments. */
type AnyModel = Readonly<Record<'fit' | 'fitDataset' | 'trainOnBatch', Method>>;
type Argument<
  Model extends AnyModel,
  Name extends keyof AnyModel,
  Index extends number,
> = Parameters<Model[Name]>[Index];

/** TensorFlow.js's default for training and for validation. */
export const defaultBatchSize = 32;

/**
 * Trains as `model.fit` does, on many workers, with the types of the script's own TF.js 4.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { fit } from 'lockstep';
 *
 * declare const model: tf.Sequential;
 * await fit(model, tf.ones([8, 3]), tf.ones([8, 1]));
 */
export function fit<Model extends AnyModel>(
  model: Model,
  x: Argument<Model, 'fit', 0>,
  y: Argument<Model, 'fit', 1>,
  args?: (Argument<Model, 'fit', 2> & LockstepArgs) | FitArgs,
): ReturnType<Model['fit']>;
/**
 * Trains a compiled model as `model.fit(x, y, args)` does, on all GPUs or else all cores.
 * Afterwards the model and its optimizer hold the result.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { fit } from 'lockstep';
 *
 * const model = tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [3] })] });
 * model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
 * const [x, y] = [tf.randomNormal([256, 3]), tf.randomNormal([256, 1])];
 * const history = await fit(model, x, y, { epochs: 5, validationSplit: 0.1 });
 */
export function fit(model: LayersModel, x: Tensors, y: Tensors, args?: FitArgs): Promise<History>;
export function fit(model: AnyModel, x: unknown, y: unknown, args: FitArgs = {}): Promise<History> {
  return inCall(model as LayersModel, args.lockstep ?? {}, async (context) => {
    const { tf, call, trainer } = context;
    const batchSize = args.batchSize ?? defaultBatchSize;
    const split = args.validationSplit ?? 0;
    checkCount('batchSize', batchSize);
    let rows = await readTensors(tf, call.model, [x, y], { ...args, hasHead: trainer.isChecking });
    let held: Rows | undefined;
    if ((args.validationData?.length ?? 0) > 0)
      held = await readValidation(tf, call.model, args.validationData!);
    else if (split > 0 && split < 1) {
      const first = Math.floor(rows.ids.length * (1 - split));
      if (first === 0)
        throw new LockstepError('usage', `validationSplit ${split} leaves no samples to train on.`);
      held = { ...sliceRows(rows, first), fields: withoutClassWeights(rows.fields) };
      rows = sliceRows(rows, 0, first);
    }
    call.isShuffled = args.shuffle ?? true;
    const seed = call.isShuffled ? (call.options.seed ?? optionTable.seed.default) : undefined;
    return runEpochs(context, tensorEpochs(rows, held, batchSize, seed), args);
  });
}

/**
 * Trains as `model.fitDataset` does, on many workers, with the types of the script's own TF.js 4.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { fitDataset } from 'lockstep';
 *
 * declare const model: tf.Sequential;
 * const batch = { xs: tf.ones([8, 3]), ys: tf.ones([8, 1]) };
 * await fitDataset(model, tf.data.array([batch]), { epochs: 1 });
 */
export function fitDataset<Model extends AnyModel, T = never>(
  model: Model,
  dataset: Dataset,
  args: (Argument<Model, 'fitDataset', 1> & LockstepArgs) | FitDatasetArgs<T>,
): ReturnType<Model['fitDataset']>;
/**
 * Trains a compiled model as `model.fitDataset(dataset, args)` does, on many workers.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { fitDataset } from 'lockstep';
 *
 * const model = tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [3] })] });
 * model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
 * const [x, y] = [tf.randomNormal([256, 3]), tf.randomNormal([256, 1])];
 * const history = await fitDataset(model, tf.data.array([{ xs: x, ys: y }]), { epochs: 5 });
 */
export function fitDataset<T extends TensorContainer>(
  model: LayersModel,
  dataset: data.Dataset<T>,
  args: FitDatasetArgs<T>,
): Promise<History>;
export function fitDataset(
  model: AnyModel,
  dataset: Dataset,
  given: LockstepArgs,
): Promise<History> {
  const args = given as FitDatasetArgs<TensorContainer>;
  return inCall(model as LayersModel, args?.lockstep ?? {}, async (context) => {
    const { tf, call, trainer } = context;
    const batchCount = args?.batchesPerEpoch ?? undefined;
    const validationBatches = args?.validationBatches ?? undefined;
    checkCount('epochs', args?.epochs);
    checkCount('batchesPerEpoch', batchCount ?? 1);
    checkCount('validationBatches', validationBatches ?? 1);
    if ((args as FitArgs).validationSplit)
      throw new LockstepError('usage', 'fitDataset has no validationSplit: use validationData.');
    const validationData = args.validationData ?? undefined;
    const held = Array.isArray(validationData)
      ? await readValidation(tf, call.model, validationData)
      : undefined;
    const validation =
      held === undefined
        ? validationData &&
          (() =>
            readDataset(tf, call.model, (validationData as Dataset).iterator(), validationBatches))
        : () => inBatches(held, args.validationBatchSize ?? defaultBatchSize);
    const reading = {
      batchCount,
      validation,
      classWeight: args.classWeight,
      hasHead: trainer.isChecking,
    };
    return runEpochs(context, await datasetEpochs(tf, call.model, dataset, reading), args);
  });
}

/**
 * Trains as `model.trainOnBatch` does, on many workers, with the types of the script's own TF.js 4.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { trainOnBatch } from 'lockstep';
 *
 * declare const model: tf.Sequential;
 * await trainOnBatch(model, tf.ones([8, 3]), tf.ones([8, 1]));
 */
export function trainOnBatch<Model extends AnyModel>(
  model: Model,
  x: Argument<Model, 'trainOnBatch', 0>,
  y: Argument<Model, 'trainOnBatch', 1>,
  args?: LockstepArgs,
): Promise<number | number[]>;
/**
 * Makes one update as `model.trainOnBatch(x, y)` does, on many workers, which stay for the next
 * call. Resolves with the loss, or with a list of it and the metrics.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { trainOnBatch } from 'lockstep';
 *
 * const model = tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [3] })] });
 * model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
 * const [x, y] = [tf.randomNormal([256, 3]), tf.randomNormal([256, 1])];
 * const loss = await trainOnBatch(model, x, y);
 */
export function trainOnBatch(
  model: LayersModel,
  x: Tensors,
  y: Tensors,
  args?: LockstepArgs,
): Promise<number | number[]>;
export function trainOnBatch(
  model: AnyModel,
  x: unknown,
  y: unknown,
  args: LockstepArgs = {},
): Promise<number | number[]> {
  return inCall(model as LayersModel, args.lockstep ?? {}, async (context) => {
    const { tf, call, trainer } = context;
    const rows = await readTensors(tf, call.model, [x, y], { hasHead: trainer.isChecking });
    const size = rows.ids.length;
    call.batchSize = call.samples = trainer.largestBatch = Math.max(trainer.largestBatch, size);
    // The journal has it as an epoch of one batch.
    const journal = context.journal?.begin(context, 'trainOnBatch', undefined);
    const recorded = await journal?.recordedEpoch(0);
    const hash = (): string => new SampleHash().add(rows).digest();
    if (recorded !== undefined) await journal!.checkSamples(recorded, hash);
    const results = recorded?.batches[0]![0] ?? (await trainer.train(call, [rows]))[0]!;
    if (recorded !== undefined) {
      trainer.steps += 1;
      await journal!.restoreWeights();
    }
    await journal?.completeEpoch(
      0,
      recorded ?? { batches: [[results, size]], validation: [], samples: hash() },
      new Set(),
    );
    return results.length === 1 ? results[0]! : [...results];
  });
}
