/**
 * A phase of a recipe as a function of tensors that computes its gradient: backends run it as it
 * is, or record it.
 */
import type { Phase, Recipe, Scalar, Tensor, Tf } from '@lockstep/shared';
import { LockstepError, runsInEveryStep, updatedNetworks } from '@lockstep/shared';
import type { PhaseFunction } from '@lockstep/tensorflow';
import type { Weights } from '../../networks/networks.ts';
import type { ForwardPass } from '../../networks/pass.ts';
import { createPhasePass } from './phase-pass.ts';
import {
  applyAll,
  callLoss,
  type Model,
  type WeightsByNetwork,
  whereIs,
} from './recipe-functions.ts';
import { weighsPhase } from './weigh-by-counts.ts';
import { createCountFinder } from '../sample-flow/find-counts.ts';
import {
  divisorNames,
  lossName,
  predictionsName,
  weightName,
  withWeight,
} from '../inputs/tensors.ts';

/**
 * A gradient stays in separate tensors only if they average at least this many elements. Reading
 * one more tensor takes as long as copying that many.
 */
const smallestPart = 2 ** 15;

/**
 * Computes loss, metrics and gradient of a phase. TF.js computes no gradient for the weights of
 * networks that it does not update. `mayStayInParts`: whether the backend can join the gradients of
 * the parameters while they are read.
 */
export function eagerPhase(
  model: Model,
  phase: Phase,
  count: number,
  batchSize: number,
  mayStayInParts = false,
): PhaseFunction {
  const { tf, recipe, networks } = model;
  const share = count / batchSize;
  const where = whereIs(recipe, 'phase', phase);
  const updated = updatedNetworks(phase);
  const parameterCount = (name: string): number => networks[name]!.manifest.parameters.length;
  return ({ weights, inputs }) => {
    const kept: Record<string, Tensor> = {};
    let unweighted: Tensor | undefined;
    const { pass, statistics, dispose } = createPhasePass(tf, inputs);
    try {
      const forward = (...parameters: Tensor[]): Scalar => {
        let start = 0;
        const own = updated.map((name) => {
          const trained = parameters.slice(start, (start += parameterCount(name)));
          return [name, [...trained, ...weights[name]!.slice(trained.length)]] as const;
        });
        const all = { ...weights, ...Object.fromEntries(own) };
        // Regularizers of the updated networks only: the weights of the others are constants here.
        const penalties = (): Tensor[] =>
          own.flatMap(([name, each]) => networks[name]!.penalty(each) ?? []);
        const { total, stats, predictions } = callWeighedLoss(model, phase, all, pass, {
          inputs,
          share,
          penalties,
        });
        // The tape's own tidy would dispose metrics before they can be returned.
        for (const [name, metric] of Object.entries(stats)) kept[name] = tf.keep(metric.clone());
        if (recipe.isFromScript && predictions)
          kept[predictionsName] = tf.keep(predictions.clone());
        const divisor = stats[divisorNames(lossName).count];
        if (divisor === undefined) return total;
        // Weighting the loss costs less than weighting every gradient.
        unweighted = tf.keep(total.clone());
        return tf.mul(total, tf.div(divisor, count));
      };
      const parameters = updated.flatMap((name) => weights[name]!.slice(0, parameterCount(name)));
      const { value, grads: found } = differentiate(tf, forward, parameters, share, updated, where);
      const grads = withZeroGradients(model, phase, found, parameters);
      const states = updated.map((name) => networks[name]!);
      const { [weightName]: weight } = kept;
      const weighted =
        weight === undefined ? grads : grads.map((each) => tf.mul(each, tf.div(weight, count)));
      const parts = [
        ...weighted.map((each) => each.reshape([-1])),
        ...statistics(states, share, where),
      ];
      const staysInParts =
        mayStayInParts &&
        parts.reduce((sum, { size }) => sum + size, 0) >= parts.length * smallestPart;
      const gradient = staysInParts
        ? { gradient: parts[0]!, rest: parts.slice(1) }
        : { gradient: tf.concat(parts) };
      return {
        ...gradient,
        loss: unweighted?.clone() ?? value,
        metrics: Object.fromEntries(
          Object.entries(kept).map(([name, metric]) => [name, metric.clone()]),
        ),
      };
    } finally {
      for (const metric of Object.values(kept)) metric.dispose();
      unweighted?.dispose();
      dispose();
    }
  };
}

/** Calls a loss, and adds its penalties. `stats`: its metrics, with its `weight` or else the counts by which it divides. */
function callWeighedLoss(
  model: Model,
  phase: Phase,
  weights: WeightsByNetwork,
  pass: ForwardPass,
  {
    inputs,
    share,
    penalties,
  }: {
    readonly inputs: Readonly<Record<string, Tensor>>;
    readonly share: number;
    readonly penalties: () => Tensor[];
  },
): { total: Scalar; stats: Record<string, Tensor>; predictions: Tensor | undefined } {
  const add = (loss: Tensor, all: readonly Tensor[]): Scalar =>
    all.reduce<Scalar>((sum, each) => model.tf.add(sum, each), loss as Scalar);
  const networks = applyAll(model.networks, weights, pass);
  if (!weighsPhase(model, phase)) {
    const { loss, metrics, weight, predictions } = callLoss(model, phase, networks, inputs);
    return { total: add(loss, penalties()), stats: withWeight(metrics, weight), predictions };
  }
  const finder = createCountFinder(model.tf, {
    networks,
    // Without the noise of layers.
    inputs: Object.fromEntries(
      Object.entries(inputs).filter(([name]) => phase.inputs.includes(name)),
    ),
    weights: Object.values(weights).flat(),
    share,
  });
  try {
    const { loss, metrics, weight, predictions } = finder.run((watched) =>
      callLoss(model, phase, watched, inputs),
    );
    const added = penalties();
    const total = finder.run(() => add(loss, added));
    const divisors = finder.weigh({ ...metrics, [lossName]: total }, weight, [loss]);
    return { total, stats: { ...metrics, ...divisors }, predictions };
  } finally {
    finder.dispose();
  }
}

/**
 * Computes the loss, and its gradients times `weight`: seeding the backward pass with that factor
 * costs nothing. A parameter on which the loss does not depend has no gradient.
 */
function differentiate(
  tf: Tf,
  forward: (...parameters: Tensor[]) => Scalar,
  parameters: Weights,
  weight: number,
  updated: readonly string[],
  where: string,
): { value: Tensor; grads: (Tensor | undefined)[] } {
  try {
    return tf.engine().gradients(() => forward(...parameters), [...parameters], tf.scalar(weight));
  } catch (error) {
    // After an error TF.js would leak the saved activations, on a GPU that may just have run out of
    // memory.
    for (const { saved } of tf.engine().state.activeTape ?? []) tf.dispose(saved);
    if (!(error instanceof Error && error.message.startsWith('Cannot compute gradient of y=f(x)')))
      throw error;
    throw unusedParameters(updated, where, error);
  }
}

function unusedParameters(
  updated: readonly string[],
  where: string,
  cause?: unknown,
): LockstepError {
  const problem = `its loss does not depend on every parameter of '${updated.join("' and '")}', which it updates`;
  return new LockstepError(
    'recipe-invalid',
    `${where}: ${problem}. Use ${updated.length === 1 ? 'that network' : 'those networks'} in the loss, and only operations that have gradients.`,
    { cause },
  );
}

/** Puts zeros in place of the gradients that a phase may lack. Throws if it lacks others. */
function withZeroGradients(
  { tf, recipe, networks }: Model,
  phase: Phase,
  found: readonly (Tensor | undefined)[],
  parameters: Weights,
): Tensor[] {
  const updated = updatedNetworks(phase);
  let start = 0;
  for (const name of updated) {
    const own = found.slice(start, (start += networks[name]!.manifest.parameters.length));
    const missing = own.filter((each) => each === undefined).length;
    // `model.fit` leaves unused weights as they are.
    const needsAll = recipe.isFromScript !== true && isMainPhase(recipe, phase, name);
    if (missing > 0 && (missing === own.length || needsAll))
      throw unusedParameters(updated, whereIs(recipe, 'phase', phase));
  }
  return found.map((each, index) => each ?? tf.zerosLike(parameters[index]!));
}

/**
 * Whether a phase must train every parameter of a network. Further phases need not: a gradient
 * penalty does not depend on the critic's last bias.
 */
function isMainPhase({ phases }: Recipe, { name }: Phase, network: string): boolean {
  const updating = phases.filter((each) => updatedNetworks(each).includes(network));
  return (updating.find(runsInEveryStep) ?? updating[0])?.name === name;
}
