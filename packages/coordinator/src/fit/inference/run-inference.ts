/** Has the workers compute the outputs or the metrics of a stand-in, and checks them in the script. */
import { lossAndMetrics } from '@lockstep/models/core';
import {
  defaultShardCount,
  elementCount,
  type LayersModel,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { withCompiledKernels } from '@lockstep/tensorflow';
import type { ShardOutputs } from '../../training/data/held-out.ts';
import { affordableSamples, countActivations } from '../script/check-budget.ts';
import { predictInScript, toleranceOf } from '../checks/compare-losses.ts';
import { findPatches } from '../copy/library-code.ts';
import { describeModel, enlargeRoom, modelKey, writeModel } from '../copy/model-recipe.ts';
import { findSource, type ModelSource } from '../copy/model-source.ts';
import type { FitOptions } from '../script/options.ts';
import { acquirePool } from '../pool/shared-pool.ts';
import { evaluateBatches, type Results, type Turn } from '../pool/turn.ts';
import { type Rows, sliceRows } from '../script/rows.ts';
import { refuse } from '../script/script-tf.ts';
import { unwatched } from '../script/weight-watch.ts';

export interface InferenceCall {
  readonly tf: Tf;
  /** A stand-in. */
  readonly model: LayersModel;
  readonly rows: Rows;
  readonly batchSize: number;
  readonly options: FitOptions;
}

type Output = ShardOutputs['forms'][number] & { readonly values: Float32Array };

/** The kinds of models whose results have agreed with the script's, for a batch of several samples. */
const checked = new WeakSet<ModelSource>();

/** Returns a tensor for each output, on the script's backend. */
export async function predictRows(call: InferenceCall): Promise<Tensor[]> {
  const { tf, model, rows } = call;
  let outputs: Output[] = [];
  const count = rows.ids.length;
  function take(shard: ShardOutputs): void {
    let end = 0;
    for (const [index, form] of shard.forms.entries()) {
      const size = elementCount(form.shape);
      const { values } = (outputs[index] ??= { ...form, values: new Float32Array(count * size) });
      values.set(shard.values.subarray(end, (end += shard.count * size)), shard.start * size);
    }
  }
  await inTurn(call, async (turn) => {
    outputs = [];
    await evaluateBatches(turn, [rows], 'inference', take);
    await checkOnce(
      turn,
      rows,
      async (first) => {
        const own = inScript(tf, () => predictInScript(tf, model, first).outputs);
        if (own === undefined) return undefined;
        return own.every((values, index) => agree(turn, values, valuesOf(outputs[index]!, first)));
      },
      'Workers predict other values for the first samples than the model does in the script. Does a layer draw random numbers, combine the samples of a batch, or depend on their number or on a change to TensorFlow.js? Use model.predict for such a model.',
    );
  });
  if (outputs.some(isRounded))
    refuse(
      `An output of the model has an integer of ${exactIntegers} or more, which workers would round to float32. Use model.predict.`,
    );
  return outputs.map(({ values, shape, dtype }) => tf.tensor(values, [count, ...shape], dtype));
}

/** Outputs travel as float32, which holds the integers below this. */
const exactIntegers = 2 ** 24;

const isRounded = ({ dtype, values }: Output): boolean =>
  dtype === 'int32' && values.some((value) => Math.abs(value) >= exactIntegers);

function valuesOf({ shape, values }: Output, { ids }: Rows): number[] {
  const size = elementCount(shape);
  return [...ids].flatMap((id) => [...values.subarray(id * size, (id + 1) * size)]);
}

/** Returns the loss and the metrics, in the order of `metricsNames`. */
export function evaluateRows(call: InferenceCall): Promise<Results> {
  const { tf, model, rows } = call;
  return inTurn(call, async (turn) => {
    await checkOnce(
      turn,
      rows,
      async (first) => {
        const own = inScript(tf, () => {
          const { outputs, batch } = predictInScript(tf, model, first);
          return lossAndMetrics(tf, model, outputs, batch);
        });
        if (own === undefined) return undefined;
        const theirs = await evaluateBatches(turn, [first], 'check');
        return own.every((values, index) => agree(turn, values, [theirs[index]!]));
      },
      'Workers compute another loss or metric for the first samples than the model does in the script. Does it draw random numbers, or depend on a change to TensorFlow.js? Use model.evaluate for such a model.',
    );
    return evaluateBatches(turn, [rows], 'inference');
  });
}

async function inTurn<Result>(
  call: InferenceCall,
  work: (turn: Turn) => Promise<Result>,
): Promise<Result> {
  const { tf, model, rows, batchSize, options } = call;
  const { signal } = options;
  const source = unwatched(() =>
    findSource(
      { tf, model, fields: rows.fields, batchSize },
      modelKey(model, describeModel(tf, model)),
    ),
  );
  // Batches stay whole, so this only says how many workers are of use.
  const wanted = Math.max(options.shards ?? defaultShardCount(batchSize), options.workers ?? 1);
  const sharding = { shards: Math.min(batchSize, wanted), fewestSamples: 1, isMean: true };
  const progress = { round: 0, samples: rows.ids.length, stepsLeft: () => 0, announce: () => {} };
  const request = { tf, model, owner: model, source, batchSize, sharding, options, ...progress };
  const pool = acquirePool(options);
  const abort = (): void => void pool.abandon(model, signal!.reason);
  signal?.addEventListener('abort', abort);
  try {
    return await pool.takeTurn(request, work);
  } catch (error) {
    await pool.abandon(model);
    // Large data is sent only if it is needed: code can often reach a whole data set.
    const { leftOut } = unwatched(() => writeModel(tf, model));
    if (signal?.aborted === true || leftOut.size === 0 || !enlargeRoom(model)) throw error;
  } finally {
    signal?.removeEventListener('abort', abort);
    pool.release();
  }
  return inTurn(call, work);
}

/**
 * Refuses a model with code of the script unless `compare` agrees for three samples of the first batch.
 * It also gets all of a small batch, and of one of which the script cannot compute fewer, for which
 * `compare` returns undefined.
 */
async function checkOnce(
  { tf, model, source, batchSize }: Turn,
  rows: Rows,
  compare: (first: Rows) => Promise<boolean | undefined>,
  refusal: string,
): Promise<void> {
  if (checked.has(source)) return;
  const { hasScriptCode, classes } = unwatched(() => writeModel(tf, model));
  if (!hasScriptCode && findPatches(tf, classes.values(), false).length === 0)
    return void checked.add(source);
  const batch = sliceRows(rows, 0, batchSize);
  const { ids } = batch;
  // Neighbours may be equal, as in sorted or padded data, and would then hide that samples are combined.
  const apart = new Set([ids[0]!, ids[ids.length >> 1]!, ids.at(-1)!]);
  let agrees = await compare({ ...batch, ids: Uint32Array.from(apart) });
  // Code may also depend on the size of its batch.
  const affordable = affordableSamples(countActivations(model, rows.fields), 0, ids.length);
  if (agrees === undefined || (agrees && affordable === ids.length && ids.length > apart.size))
    agrees = await compare(batch);
  if (agrees === false) refuse(refusal);
  if (batch.ids.length > 1) checked.add(source);
}

/** Computes values in the script. Undefined if its backend or its code fails. */
function inScript(tf: Tf, compute: () => readonly Tensor[]): number[][] | undefined {
  let found: number[][] | undefined;
  const read = (): void => void (found = compute().map((each) => [...each.dataSync()]));
  try {
    unwatched(() => withCompiledKernels(tf, () => tf.tidy(read)));
    return found;
  } catch {
    return undefined;
  }
}

/** Whether the workers' values are the script's, but for rounding. */
function agree(turn: Turn, own: readonly number[], theirs: ArrayLike<number>): boolean {
  const largest = own
    .filter(Number.isFinite)
    .reduce((most, value) => Math.max(most, Math.abs(value)), 0);
  const allowed = toleranceOf(turn) * largest + 1e-5;
  return own.every(
    (value, index) => !Number.isFinite(value) || Math.abs(theirs[index]! - value) <= allowed,
  );
}
