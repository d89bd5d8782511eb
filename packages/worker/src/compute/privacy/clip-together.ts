/** The sum of the clipped gradients of several samples, from one forward and one backward pass. */
import { type Phase, stepName, type Tensor, updatedNetworks } from '@lockstep/shared';
import type { PhaseFunction, PhaseInputs } from '@lockstep/tensorflow';
import { createPhasePass } from '../recipe/phase-pass.ts';
import { applyAll, callLoss, type Model } from '../recipe/recipe-functions.ts';
import type { Tracer } from '../sample-flow/locate.ts';
import { proveApart } from '../sample-flow/prove-apart.ts';
import { recordTrace } from '../sample-flow/record-trace.ts';
import {
  combined,
  type GradientRule,
  ruleFor,
  squaredNorms,
  weightedSum,
} from './sample-gradients.ts';
import { type KernelCall, reshaping, watchKernels } from '../sample-flow/watch-kernels.ts';

/**
 * The name of the input that is 1 for a sample and 0 for padding. The space keeps it from clashing
 * with a recipe's inputs.
 */
export const maskName = 'is sample';

/** A kernel that has computed with a parameter. */
interface Use {
  readonly parameter: number;
  readonly rule: GradientRule;
  readonly other: Tensor;
  readonly output: Tensor;
}

/**
 * Returns the phase as a function whose `gradient` is the clipped sum, followed by each sample's
 * gradient norm. Valid only if `findObstacle` finds nothing.
 */
export function clippingPhase(
  model: Model,
  phase: Phase,
  count: number,
  maxGradNorm: number,
): PhaseFunction {
  const { tf } = model;
  return (given) => {
    const { loss, metrics, uses } = backpropagate(model, phase, count, given);
    const gradients = uses.map((all) =>
      combined(
        tf,
        all.map(({ rule, other, dy }) => rule(other, dy)),
      ),
    );
    const norms = tf.sqrt(
      gradients.map((each) => squaredNorms(tf, each)).reduce((sum, each) => tf.add(sum, each)),
    );
    const factors = tf.div(
      tf.mul(given.inputs[maskName]!, maxGradNorm),
      tf.maximum(norms, maxGradNorm),
    );
    return {
      gradient: tf.concat([...gradients.map((each) => weightedSum(tf, each, factors)), norms]),
      loss,
      metrics,
    };
  };
}

/**
 * Says why `clippingPhase` would not be right for a phase, for people; undefined if it is.
 * `inputsFor`: makes the inputs of so many samples, with the noise of the layers.
 */
export function findObstacle(
  model: Model,
  phase: Phase,
  size: number,
  weights: PhaseInputs['weights'],
  inputsFor: (count: number) => PhaseInputs['inputs'],
): string | undefined {
  const { tf, recipe } = model;
  // The backward pass is traced as it runs, with its custom gradients. Any sample may be invalid.
  const options = { isDifferentiated: true, hasGradients: false, trustsIndices: false };
  let found: string | undefined;
  const trace: Tracer = (count, onStep) => {
    const inputs = inputsFor(count);
    return recordTrace(tf, { ...options, count, onStep }, (recorder) => {
      const seed = tf.scalar(count);
      recorder.source('Count', seed);
      for (const tensor of Object.values(weights).flat()) recorder.source('Weights', tensor);
      for (const [name, tensor] of Object.entries(inputs))
        recorder.source(name === stepName ? 'StepNumber' : 'Samples', tensor);
      const { obstacle, uses } = backpropagate(model, phase, count, { weights, inputs }, seed);
      found ??= obstacle;
      const tensors = uses.flat().flatMap(({ output, dy }) => [output, dy]);
      return Object.fromEntries(tensors.entries());
    });
  };
  const mixing = proveApart(recipe, trace, size);
  return found ?? mixing;
}

/**
 * Computes the loss and, for each use of each parameter, the gradient `dy` of the samples' own
 * losses by the result of that use. `seed`: the loss is the mean of the per-sample losses, so the
 * backward pass starts from `count`.
 */
function backpropagate(
  model: Model,
  phase: Phase,
  count: number,
  { weights, inputs: given }: PhaseInputs,
  seed: Tensor = model.tf.scalar(count),
) {
  const { [maskName]: _, ...inputs } = given;
  const { tf, networks } = model;
  const updated = updatedNetworks(phase);
  const parameters = updated.flatMap((name) =>
    networks[name]!.manifest.parameters.map((each, index) => ({
      name: each.name,
      tensor: weights[name]![index]!,
    })),
  );
  /** The parameter that a tensor is, perhaps in another shape. */
  const aliases = new Map(parameters.map(({ tensor }, index) => [tensor.id, index]));
  const uses: Use[] = [];
  const kept: Record<string, Tensor> = {};
  let obstacle: string | undefined;

  const ran = (call: KernelCall): void => {
    const slots = Object.keys(call.inputs).filter((slot) => aliases.has(call.inputs[slot]!.id));
    if (slots.length === 0) return;
    const slot = slots[0]!;
    const output = call.outputs[0]!;
    const parameter = aliases.get(call.inputs[slot]!.id)!;
    // The tape is off within an operation that has a gradient of its own.
    const isPlain = tf.engine().isTapeOn() && slots.length === 1;
    if (isPlain && reshaping.has(call.name)) return void aliases.set(output.id, parameter);
    const rule = isPlain ? ruleFor(tf, call, slot, count) : undefined;
    if (rule === undefined)
      return void (obstacle ??= `'${parameters[parameter]!.name}' is used by ${call.name} in a way that has no fast formula for per-sample gradient norms`);
    const other = Object.entries(call.inputs).find(([name]) => name !== slot)![1];
    uses.push({ parameter, rule, other: tf.keep(other.clone()), output });
  };

  const { pass, dispose } = createPhasePass(tf, inputs);
  // TF.js reads this list after the forward pass, but checks beforehand that it is not empty.
  const targets: Tensor[] = [tf.scalar(0)];
  const forward = (): Tensor => {
    const {
      loss,
      metrics = {},
      weight,
    } = watchKernels(tf, { ran }, () => {
      for (const name of updated)
        if (networks[name]!.penalty(weights[name]!) !== undefined)
          obstacle = `'${name}' has a regularizer`;
      return callLoss(model, phase, applyAll(networks, weights, pass), inputs);
    });
    if (weight !== undefined) obstacle ??= 'its samples have weights';
    for (const [name, metric] of Object.entries(metrics)) kept[name] = tf.keep(metric.clone());
    if (obstacle === undefined) targets.push(...uses.map(({ output }) => output));
    return loss;
  };
  try {
    const { value: loss, grads } = tf.engine().gradients(forward, targets, seed, true);
    const reached = uses.flatMap((use, index) =>
      grads[index + 1] ? [{ ...use, other: use.other.clone(), dy: grads[index + 1]! }] : [],
    );
    const byParameter = parameters.map((_each, index) =>
      reached.filter(({ parameter }) => parameter === index),
    );
    if (byParameter.some(({ length }) => length === 0))
      obstacle ??= 'its loss does not use every parameter';
    const metrics = Object.fromEntries(
      Object.entries(kept).map(([name, metric]) => [name, metric.clone()]),
    );
    return { loss, metrics, uses: byParameter, obstacle };
  } catch (error) {
    // After an error TF.js would leak the saved activations.
    for (const { saved } of tf.engine().state.activeTape ?? []) tf.dispose(saved);
    throw error;
  } finally {
    tf.dispose([...Object.values(kept), ...uses.map(({ other }) => other)]);
    dispose();
  }
}
