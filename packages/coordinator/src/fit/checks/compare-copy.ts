/**
 * Checks that the copy which workers get computes the script's training step. The copy is made in the
 * script's process, as a worker makes it, and both are traced. Their graphs must be equal, so rounding
 * plays no part. A model without code of the script is not traced, unless the script has changed
 * TensorFlow.js itself.
 */
import { copyModel, type Weight, weightsInOrder, wrapMethod } from '@lockstep/models/core';
import {
  elementCount,
  type LayersModel,
  LockstepError,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { staysInJavaScript, withCompiledKernels } from '@lockstep/tensorflow';
import { affordableSamples, countActivations, isLarge } from '../script/check-budget.ts';
import {
  findOwnGradients,
  findPatches,
  findReplacedMethod,
  hideAddedFields,
  isLibraryCode,
  withoutAdditions,
} from '../copy/library-code.ts';
import {
  enlargeRoom,
  describeModel,
  firstChange,
  type WrittenModel,
  writeModel,
} from '../copy/model-recipe.ts';
import type { ModelWithBatch } from '../copy/model-source.ts';
import { refuseChangingState } from './own-state.ts';
import { tensorsOf, withoutClassWeights } from '../script/rows.ts';
import { refuse } from '../script/script-tf.ts';
import { type Terms, type Trace, traceLoss } from './trace-loss.ts';

/** The script's side of a comparison. */
interface Original {
  readonly trace: Trace;
  readonly batch: readonly Tensor[];
  readonly terms: Terms;
}

/**
 * Throws `recipe-invalid` unless workers would train the model that `model.fit` trains. `hasChanged`:
 * during a call, after which the workers' loss is not compared again. Any model is then traced.
 * If the copy could not be checked, returns why.
 */
export function checkCopy(subject: ModelWithBatch, hasChanged = false): string | undefined {
  const { tf, model, fields } = subject;
  if (!isLibraryCode(Reflect.get(model, 'makeTrainFunction') as object))
    refuse(
      'The model has its own makeTrainFunction, and workers would not call it. Remove it, or write the training as a recipe (docs/guides/own-model.md).',
    );
  const written = writeModel(tf, model);
  const changes =
    findPatches(tf, written.classes.values(), false).length + findOwnGradients().length;
  if (!written.hasScriptCode && changes === 0 && !hasChanged) return undefined;
  if (isLarge(model, fields) && staysInJavaScript(tf)) {
    // Nothing is compared, so it is not known which data training needs.
    while (writeModel(tf, model).leftOut.size > 0 && enlargeRoom(model));
    return "The model is too large for the script's backend, cpu. Import @tensorflow/tfjs-backend-wasm and call tf.setBackend('wasm')";
  }
  let whyUnchecked: string | undefined;
  withCompiledKernels(tf, () => {
    // The first pass may fill a cache, and workers get the model as it is afterwards.
    const compareOnce = (): string | undefined => {
      const before = describeModel(tf, model);
      whyUnchecked = compareCopy(subject, () => writeModel(tf, model));
      return firstChange(before, describeModel(tf, model));
    };
    const change = compareOnce() && compareOnce();
    if (change !== undefined) refuseChangingState(change);
  });
  return whyUnchecked;
}

/**
 * Compares one training step of a model with that of the copy which is made from what `write` gives.
 * If the script cannot compute that step, returns why.
 */
export function compareCopy(
  subject: ModelWithBatch,
  write: () => WrittenModel,
): string | undefined {
  const { tf, model } = subject;
  const written = write();
  let whyUnchecked: string | undefined;
  const needsRoom = tf.tidy(() => {
    const original = traceScript(subject, written);
    try {
      if (typeof original === 'string') whyUnchecked = original;
      else compareWith(tf, model, written, original);
      return false;
    } catch (error) {
      // Large data is sent only if training needs it: code can often reach a whole data set.
      if (!written.leftOut.has((error as Error).message) || !enlargeRoom(model)) throw error;
      return true;
    }
  });
  return needsRoom ? compareCopy(subject, write) : whyUnchecked;
}

/** Traces the first samples, or a whole batch if the model needs one. If both fail, returns why. */
function traceScript(
  { tf, model, fields: given, batchSize }: ModelWithBatch,
  { classes, hasScriptCode }: WrittenModel,
): Original | string {
  const fields = withoutClassWeights(given);
  const available = fields[0]!.values.length / elementCount(fields[0]!.shape);
  const used = new Set<string>();
  const lasting = findPatches(tf, classes.values(), hasScriptCode).filter(
    (patch) => findReplacedMethod(patch) === undefined,
  );
  const restorers = lasting.map(({ holder, key, name }) =>
    wrapMethod(
      holder,
      key,
      (patch) =>
        function (...parameters) {
          used.add(name);
          return patch.apply(this, parameters);
        },
    ),
  );
  let failure: unknown;
  try {
    // Not 2, which the last probe had: a batch size that it has left in a variable must show.
    const affordable = affordableSamples(countActivations(model, fields), 1, 3);
    const few = Math.min(batchSize, affordable) === 3 ? 3 : 1;
    for (const length of new Set([few, batchSize])) {
      const ids = Uint32Array.from({ length }, (_, id) => id % available);
      const batch = Object.values(tensorsOf(tf, { fields, ids }));
      const terms: Terms = new Map();
      let trace: Trace;
      try {
        trace = traceLoss(tf, model, weightsInOrder(model), batch, terms);
      } catch (error) {
        failure = error;
        continue;
      }
      refuseChangedLibrary([...used], trace);
      return { trace, batch, terms };
    }
  } finally {
    for (const restore of restorers) restore();
  }
  return `The script's TensorFlow.js cannot compute the model in training (${String(failure)})`;
}

/**
 * A copy in the script's process has the script's TensorFlow.js, and so cannot show those changes to it
 * that cannot be undone.
 */
function refuseChangedLibrary([patch]: readonly string[], { operations }: Trace): void {
  if (patch !== undefined)
    refuse(
      `The model calls the script's own ${patch}, and workers have TensorFlow.js as it comes. Put that code into a function or a layer of your own.`,
    );
  const kernels = findOwnGradients();
  const found = operations.find(({ kernel }) => kernels.includes(kernel));
  if (found !== undefined)
    refuse(
      `The script has registered a gradient for ${found.kernel}, which ${found.place} computes, and workers have their own. Remove tf.registerGradient. For another gradient than the usual one, use tf.customGrad.`,
    );
}

function compareWith(tf: Tf, model: LayersModel, written: WrittenModel, original: Original): void {
  const { trace } = original;
  const copied = traceCopy(tf, model, written, original);
  if (copied.results.join() === trace.results.join()) return;
  const difference =
    describeExtra(trace, copied, 'The script', "the workers' copy") ??
    describeExtra(copied, trace, "The workers' copy", 'the script') ??
    "The workers' copy takes other tensors for its loss, its metrics or a custom gradient than the script";
  refuse(
    `${difference}, so workers would train another model. Workers have TensorFlow.js as it comes, tensors get other ids, and proxies and keys that are symbols are not copied. Keep values in plain fields, and find weights by their names.`,
  );
}

/** Names the first operation of one trace that the other lacks. */
function describeExtra(
  own: Trace,
  other: Trace,
  subject: string,
  otherSubject: string,
): string | undefined {
  const terms = new Set(other.operations.map(({ term }) => term));
  const extra = own.operations.find(({ term }) => !terms.has(term));
  if (extra === undefined) return undefined;
  const operand = extra.weight === undefined ? '' : ` of the weight '${extra.weight}'`;
  return `${subject} computes a term in ${extra.place} that ${otherSubject} does not (${extra.kernel}${operand})`;
}

function traceCopy(
  tf: Tf,
  model: LayersModel,
  { weights, script, code, classes, hasScriptCode, lacksData }: WrittenModel,
  { batch, terms }: Original,
): Trace {
  // Defining a class again may register it.
  const registry = tf.serialization.SerializationMap.getMap();
  const { classNameMap } = registry;
  registry.classNameMap = { ...classNameMap };
  const restorers = [
    ...findPatches(tf, classes.values(), hasScriptCode).flatMap((patch) => {
      const replaced = findReplacedMethod(patch) as (() => unknown) | undefined;
      return replaced ? [wrapMethod(patch.holder, patch.key, () => replaced)] : [];
    }),
    hideAddedFields(tf, classes.values()),
  ];
  let copy: LayersModel | undefined;
  try {
    const values = weightsInOrder(model).map(({ val }) => val);
    copy = copyModel(withoutAdditions(tf), { weights }, script, code, { classes, weights: values });
    const trace = traceLoss(tf, copy, copy.weights as unknown as Weight[], batch, terms);
    // Validation may read data that training does not.
    const inputs = batch.slice(0, copy.inputs.length);
    if (lacksData) copy.predict(inputs);
    return trace;
  } catch (error) {
    if (error instanceof LockstepError) throw error;
    const reason = (error instanceof Error ? error.message : String(error)).replace(/\.$/, '');
    return refuse(
      `The workers' copy of the model fails where the script's does not: ${reason}. Each function is copied with its own outer variables, and runs in strict mode. Keep a value that one function sets for another in a field of a layer.`,
    );
  } finally {
    copy?.dispose();
    for (const restore of restorers) restore();
    registry.classNameMap = classNameMap;
  }
}
