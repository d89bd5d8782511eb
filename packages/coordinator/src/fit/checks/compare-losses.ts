/**
 * Checks that workers train the script's model on the script's data. The script's side of the
 * comparison takes its samples from `Field.head`, so a fault in reading or sending them shows too.
 */
import {
  allLayers,
  correctRepeatedInputs,
  isOwnClass,
  keepingStashed,
  lossAndMetrics,
} from '@lockstep/models/core';
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';
import { staysInJavaScript, withCompiledKernels } from '@lockstep/tensorflow';
import { affordableSamples, countActivations, isLarge } from '../script/check-budget.ts';
import { warnOnce } from '../script/notices.ts';
import { evaluateBatches, type Results, type Turn } from '../pool/turn.ts';
import { headLength, type Rows, tensorsOf, withoutClassWeights } from '../script/rows.ts';
import { refuse } from '../script/script-tf.ts';
import { unwatched } from '../script/weight-watch.ts';

/**
 * Relative differences of two losses that rounding explains. A GPU's TF32 keeps 10 bits of each factor.
 * In float32, the sums of a deep model differ by their order.
 */
const tolerances = { float32: 1e-3, reduced: 1e-2 };

export const toleranceOf = ({ tf, isFloat32 }: Turn): number =>
  isFloat32 && ['cpu', 'wasm'].includes(tf.getBackend()) ? tolerances.float32 : tolerances.reduced;

/**
 * Refuses a model whose loss for the first samples is another on the workers, in shards, than in
 * TF.js, as one batch. `batch`: a call's first one. Returns the processor time that the script's own
 * loss has taken.
 */
export async function compareLosses(
  turn: Turn,
  batch: Rows,
): Promise<{ readonly scriptMs: number }> {
  const { tf, model, sharding } = turn;
  const evaluate = (rows: Rows): Promise<Results> => evaluateBatches(turn, [rows], 'check');
  const lossTolerance = toleranceOf(turn);
  const fields = withoutClassWeights(batch.fields);
  if (isLarge(model, fields) && staysInJavaScript(tf)) {
    warnOnce(
      "The model is too large for the script's backend, cpu, so the workers' loss is not compared with the script's. For that check, import @tensorflow/tfjs-backend-wasm and call tf.setBackend('wasm').",
    );
    return { scriptMs: 0 };
  }
  const first = (count: number): Rows => ({
    fields,
    ids: Uint32Array.from({ length: Math.min(count, batch.ids.length) }, (_, id) => id),
  });
  const { length } = batch.ids;
  const affordable = affordableSamples(countActivations(model, fields), 1, headLength);
  // A loss that is no mean over samples can only be compared on a shard, if all have one size.
  if (!sharding.isMean && length % sharding.shards !== 0) return { scriptMs: 0 };
  const rows = first(
    sharding.isMean ? largestDivisor(length, affordable) : length / sharding.shards,
  );
  // Repeated to a whole batch, they have the same mean, and a shape that workers have compiled.
  const repeated = { fields, ids: batch.ids.map((_, index) => index % rows.ids.length) };
  let scriptMs = 0;
  function compute(): number {
    const before = process.cpuUsage();
    const run = (): number => tf.tidy(() => scriptLoss(tf, model, rows));
    const loss = unwatched(() => withCompiledKernels(tf, run));
    scriptMs += process.cpuUsage(before).user / 1000;
    return loss;
  }
  const losses = [evaluate(repeated), Promise.resolve().then(compute)] as const;
  // If the script's side throws, the workers still finish before another model's turn.
  await Promise.allSettled(losses);
  const [[ofRepeated], ours] = await Promise.all(losses);
  const agrees = (loss: number): boolean =>
    !Number.isFinite(ours) || Math.abs(loss - ours) <= lossTolerance * Math.abs(ours) + 1e-5;
  if (agrees(ofRepeated!)) return { scriptMs };
  // The proof covers the sizes of the batch and its shards, and the loss may be another for fewer samples.
  const [theirs] = await evaluate(rows);
  // A model that draws noise outside of training differs from itself, and cannot be compared.
  if (!agrees(theirs!) && compute() === ours)
    refuse(
      `Workers compute the loss ${theirs} for the first samples, but the script's model computes ${ours}, so the workers' copy of the model differs. Does a layer or a loss depend on something that is neither in a field nor in a variable, such as a change to TensorFlow.js?`,
    );
  return { scriptMs };
}

function largestDivisor(whole: number, most: number): number {
  return whole % most === 0 ? most : largestDivisor(whole, most - 1);
}

function scriptLoss(tf: Tf, model: LayersModel, rows: Rows): number {
  const { outputs, batch } = predictInScript(tf, model, rows);
  return lossAndMetrics(tf, model, outputs, batch)[0].dataSync()[0]!;
}

/** Computes the outputs for these samples as one batch. Returns them with the tensor of each field. */
export function predictInScript(tf: Tf, model: LayersModel, rows: Rows) {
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
  const own = allLayers(model).filter(({ constructor }) => isOwnClass(constructor));
  // `model.fit` does not call the `predict` of a subclass.
  const { predict } = tf.LayersModel.prototype;
  const outputs = keepingStashed(tf, own, () => predict.call(model, inputs, { batchSize: count }));
  return { outputs: [outputs].flat(), batch };
}
