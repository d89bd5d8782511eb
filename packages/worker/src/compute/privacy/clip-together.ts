/** The sum of the clipped gradients of several samples, from one forward and one backward pass. */
import { type Phase, stepName, type Tensor, updatedNetworks } from '@lockstep/shared';
import type { PhaseFunction, PhaseInputs } from '@lockstep/tensorflow';
import { createPhasePass } from '../recipe/phase-pass.ts';
import { applyAll, callLoss, type Model } from '../recipe/recipe-functions.ts';
import { followSamples } from './sample-flow.ts';
import {
  combined,
  type GradientRule,
  ruleFor,
  squaredNorms,
  weightedSum,
} from './sample-gradients.ts';
import { type KernelCall, watchKernels } from './watch-kernels.ts';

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

/** Says why `clippingPhase` would not be right for a phase, for people; undefined if it is. */
export function findObstacle(
  model: Model,
  phase: Phase,
  count: number,
  given: PhaseInputs,
): string | undefined {
  const { tf } = model;
  const { [stepName]: step, ...samples } = given.inputs;
  const flow = followSamples(count, Object.values(samples), [
    ...Object.values(given.weights).flat(),
    ...(step ? [step] : []),
  ]);
  let found: string | undefined;
  tf.tidy(() => {
    const { obstacle, uses } = watchKernels(tf, flow, () =>
      backpropagate(model, phase, count, given),
    );
    const tensors = uses.flat().flatMap(({ output, dy }) => [output, dy]);
    found =
      obstacle ??
      tensors.map((tensor) => flow.obstacleIn(tensor)).find((each) => each !== undefined);
  });
  return found;
}

/**
 * Computes the loss and, for each use of each parameter, the gradient `dy` of the samples' own
 * losses by the result of that use.
 */
function backpropagate(
  model: Model,
  phase: Phase,
  count: number,
  { weights, inputs: given }: PhaseInputs,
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
    if (isPlain && ['Reshape', 'ExpandDims', 'Identity'].includes(call.name))
      return void aliases.set(output.id, parameter);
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
    // The loss is the mean of the per-sample losses, so the backward pass starts from `count`.
    const { value: loss, grads } = tf.engine().gradients(forward, targets, tf.scalar(count), true);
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
  } finally {
    tf.dispose([...Object.values(kept), ...uses.map(({ other }) => other)]);
    dispose();
  }
}
