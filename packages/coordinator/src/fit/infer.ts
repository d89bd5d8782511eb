/** `model.predict` and `model.evaluate` of TensorFlow.js, on the workers of `fit`. */
import { type LayersModel, LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import { checkCount } from './loop/epoch-data.ts';
import { defaultBatchSize, type LockstepArgs } from './fit.ts';
import { checkOptions } from './script/options.ts';
import type { Results } from './pool/turn.ts';
import { readTensors, type Rows, rowsOf } from './script/rows.ts';
import { evaluateRows, predictRows } from './inference/run-inference.ts';
import { tensorFlowOf } from './script/script-tf.ts';
import { functionalOf, type Method, standInFor } from './inference/stand-in.ts';

/** A model of any TF.js 4, whose classes may be other types. Its methods type the arguments. */
type AnyModel = Readonly<Record<'predict' | 'evaluate', (...args: never[]) => unknown>>;

/**
 * Computes what `model.predict(x, args)` does, on the workers of `fit`. The model need not be
 * compiled. Resolves with a tensor, or with a list of them if the model has several outputs.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { predict } from 'lockstep';
 *
 * declare const model: tf.Sequential;
 * const y = await predict(model, tf.ones([8, 3]));
 */
export async function predict<Model extends AnyModel>(
  model: Model,
  x: Parameters<Model['predict']>[0],
  args?: Parameters<Model['predict']>[1] & LockstepArgs,
): Promise<ReturnType<Model['predict']>> {
  const { functional, ...call } = begin(model, 'predict', args);
  const rows = await readInputs(call.tf, functional, x);
  return oneOrAll(await predictRows({ ...call, rows })) as ReturnType<Model['predict']>;
}

/**
 * Computes what `model.evaluate(x, y, args)` does, on the workers of `fit`. Resolves with the loss
 * as a scalar, or with a list of it and the metrics.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { evaluate } from 'lockstep';
 *
 * declare const model: tf.Sequential;
 * const loss = await evaluate(model, tf.ones([8, 3]), tf.ones([8, 1]));
 */
export async function evaluate<Model extends AnyModel>(
  model: Model,
  x: Parameters<Model['evaluate']>[0],
  y: Parameters<Model['evaluate']>[1],
  args?: Parameters<Model['evaluate']>[2] & LockstepArgs,
): Promise<ReturnType<Model['evaluate']>> {
  const { functional, ...call } = begin(model, 'evaluate', args);
  const rows = await readTensors(call.tf, functional, [x, y]);
  const results = inOrderOfEvaluate(
    await evaluateRows({ ...call, rows }),
    functional.outputs.length,
  );
  return oneOrAll(results.map((value) => call.tf.scalar(value))) as ReturnType<Model['evaluate']>;
}

function begin(
  model: AnyModel,
  method: Method,
  args: (LockstepArgs & { batchSize?: number; steps?: number; sampleWeight?: unknown }) | undefined,
) {
  const options = args?.lockstep ?? {};
  const batchSize = args?.batchSize ?? defaultBatchSize;
  checkOptions(options);
  checkCount('batchSize', batchSize);
  if (method === 'evaluate' && (args?.steps ?? undefined) !== undefined)
    throw new LockstepError(
      'usage',
      'evaluate takes no steps, nor does model.evaluate. Slice x and y.',
    );
  if (method === 'evaluate' && (args?.sampleWeight ?? undefined) !== undefined)
    throw new LockstepError(
      'usage',
      'evaluate takes no sampleWeight, which model.evaluate ignores. Leave it out, or weigh the errors of predict(model, x) yourself.',
    );
  options.signal?.throwIfAborted();
  const tf = tensorFlowOf(model as LayersModel);
  const functional = functionalOf(tf, model as LayersModel, method);
  return { tf, functional, model: standInFor(tf, functional, method), batchSize, options };
}

/** Reads inputs with the checks and the reshaping of `model.predict`, whose loop is left out. */
async function readInputs(tf: Tf, model: LayersModel, given: unknown): Promise<Rows> {
  const predictLoop = (inputs: Tensor | Tensor[]): Tensor[] =>
    [inputs].flat().map((each) => each.clone());
  const checking = Object.create(model, { predictLoop: { value: predictLoop } }) as LayersModel;
  const x = tf.LayersModel.prototype.predict.call(checking, given as Tensor) as Tensor[];
  try {
    return await rowsOf(tf, { x });
  } finally {
    tf.dispose(x);
  }
}

/** With several outputs, `model.evaluate` gives the running sums of their losses in place of the total. */
function inOrderOfEvaluate(results: Results, outputs: number): Results {
  if (outputs === 1) return results;
  const metrics = results.slice(1);
  let sum = 0;
  return [...metrics.slice(0, outputs).map((loss) => (sum += loss)), ...metrics];
}

const oneOrAll = (tensors: Tensor[]): Tensor | Tensor[] =>
  tensors.length === 1 ? tensors[0]! : tensors;
