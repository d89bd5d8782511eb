/**
 * Checks that workers train the script's model on the script's data. The script's side of the
 * comparison takes its samples from `Field.head`, so a fault in reading or sending them shows too.
 */
import { correctRepeatedInputs, lossAndMetrics } from '@lockstep/models/core';
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';
import { checkRealTargets, type Sharding } from './differences.ts';
import type { Results } from './pool/turn.ts';
import { headLength, type Rows, tensorsOf, withoutClassWeights } from './rows.ts';
import { refuse } from './script-tf.ts';
import { unwatched } from './weight-watch.ts';

/** Relative difference of two losses from which models differ: more than a GPU's TF32 explains. */
const lossTolerance = 0.01;

/**
 * Refuses a model whose loss for the first samples is another on the workers, in shards, than in
 * TF.js, as one batch. `batch`: a call's first one. `evaluate` asks the workers.
 */
export async function compareLosses(
  tf: Tf,
  model: LayersModel,
  batch: Rows,
  sharding: Sharding,
  evaluate: (rows: Rows) => Promise<Results>,
): Promise<void> {
  const fields = withoutClassWeights(batch.fields);
  const first = (count: number): Rows => ({
    fields,
    ids: Uint32Array.from({ length: Math.min(count, batch.ids.length) }, (_, id) => id),
  });
  // The mean over shards is the script's loss only if that is a mean over samples.
  const isMean = unwatched(() => checkRealTargets(tf, model, first(headLength), sharding));
  const rows = first(sharding.isMean ? (isMean ? headLength : 1) : Infinity);
  const compute = (): number => unwatched(() => tf.tidy(() => scriptLoss(tf, model, rows)));
  const losses = [evaluate(rows), Promise.resolve().then(compute)] as const;
  // If the script's side throws, the workers still finish before another model's turn.
  await Promise.allSettled(losses);
  const [[theirs], ours] = await Promise.all(losses);
  const isClose = Math.abs(theirs! - ours) <= lossTolerance * Math.abs(ours) + 1e-5;
  // A model that draws noise outside of training differs from itself, and cannot be compared.
  if (!isClose && Number.isFinite(ours) && compute() === ours)
    refuse(
      `Workers compute the loss ${theirs} for the first samples, but the script's model computes ${ours}, so the workers' copy of the model differs. Does a layer or a loss depend on something that is neither in getConfig() nor in a variable?`,
    );
}

function scriptLoss(tf: Tf, model: LayersModel, rows: Rows): number {
  const count = rows.ids.length;
  const read = tensorsOf(tf, rows);
  const tensors = rows.fields.map(({ name, head = [], dtype }): [string, Tensor] => {
    const own = head.slice(0, count);
    const parts = [
      ...(own.length > 0 ? [tf.tensor(own as number[], undefined, dtype)] : []),
      ...(own.length < count ? [tf.slice(read[name]!, own.length)] : []),
    ];
    return [name, tf.concat(parts)];
  });
  const batch = Object.fromEntries(tensors);
  const inputs = model.inputs.map((_, index) => batch[`x${index}`]!);
  correctRepeatedInputs(tf);
  // `predictOnBatch` would insist on the size of a `batchInputShape`, which `model.fit` does not.
  const outputs = model.predict(inputs, { batchSize: count });
  return lossAndMetrics(tf, model, [outputs].flat(), batch)[0].dataSync()[0]!;
}
