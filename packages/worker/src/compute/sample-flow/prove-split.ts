/**
 * Whether a phase or an evaluation of a recipe may be computed in shards, found without computing it.
 * `fit` writes a recipe too.
 */
import { dataInputs, shardSizes, stepName, type Tensor, updatedNetworks } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import type { ForwardPass } from '../../networks/pass.ts';
import { lossName, weightName } from '../inputs/tensors.ts';
import {
  applyAll,
  callLoss,
  callMetrics,
  type Model,
  type WeightsByNetwork,
} from '../recipe/recipe-functions.ts';
import { findSecondActivation } from './find-second-activation.ts';
import type { Cause, Obstacle } from './flow.ts';
import { createCountFinder } from './find-counts.ts';
import { describeFailure, locate, type Tracer } from './locate.ts';
import { proveMeans } from './prove-means.ts';
import { type Recorder, recordTrace, type TraceOptions } from './record-trace.ts';
import type { Trace } from './trace.ts';

export type Subject = { readonly phase: number } | { readonly evaluation: number };

export interface Proof {
  /**
   * For `lossName` and each metric, why it is not known to be a mean over independent samples, such as
   * 'its Max combines samples in recipe.ts:48'; undefined if it is one. A function that cannot be
   * traced has only `lossName`.
   */
  readonly obstacles: Readonly<Record<string, string | undefined>>;
  /** The kind of each obstacle. */
  readonly causes: Readonly<Record<string, Cause | undefined>>;
  /** Names a softmax or sigmoid, with its place, whose result the loss takes for logits. */
  readonly secondActivation?: string;
}

/** On another backend than `jit`, the function is computed on zeros. Only the weights' shapes matter. */
export function proveSplit(
  backend: Backend,
  model: Model,
  weights: WeightsByNetwork,
  subject: Subject,
  batchSize: number,
  shardCount: number,
): Proof {
  const { recipe } = model;
  const counts = countsToTrace(batchSize, shardCount, recipe.isFromScript === true);
  const isDifferentiated = 'phase' in subject;
  // The custom gradients of Lockstep's own recipes and layers are known to keep samples apart.
  const hasGradients = isDifferentiated && recipe.isPure !== true;
  const options = { isDifferentiated, hasGradients, trustsIndices: true };
  const trace: Tracer = (count, onStep) =>
    traceSubject(backend, model, weights, subject, { ...options, count, onStep });
  const place = locate.bind(undefined, recipe, trace, counts[0]!);

  let traces: Trace[];
  try {
    traces = counts.map((count) => trace(count));
  } catch (error) {
    const reason = describeFailure(recipe, error);
    return { obstacles: { [lossName]: reason }, causes: { [lossName]: 'untraceable' } };
  }
  const obstacles = proveMeans(traces as [Trace, ...Trace[]]);
  const step = isDifferentiated ? findSecondActivation(traces[0]!) : undefined;
  const forEach = <Value>(read: (obstacle: Obstacle) => Value): Record<string, Value | undefined> =>
    Object.fromEntries(Object.entries(obstacles).map(([name, each]) => [name, each && read(each)]));
  return {
    // Locating takes another trace, and a script's metrics have no line.
    obstacles: forEach((each) =>
      recipe.isFromScript && each !== obstacles[lossName] ? each.reason : place(each),
    ),
    causes: forEach(({ cause }) => cause),
    ...(step !== undefined && {
      secondActivation: place({ reason: traces[0]!.steps[step]!.name.toLowerCase(), step }),
    }),
  };
}

/**
 * The sizes of the batch and its shards, largest first. One shard is compared with twice the samples.
 * `mayBeShort`: whether an epoch may end with a shorter batch, whose shards may take another branch.
 */
function countsToTrace(batchSize: number, shardCount: number, mayBeShort: boolean): number[] {
  if (shardCount === 1) return [2 * batchSize, batchSize];
  return [
    ...new Set([batchSize, ...shardSizes(batchSize, shardCount), ...(mayBeShort ? [2] : [])]),
  ];
}

function traceSubject(
  { jit }: Backend,
  model: Model,
  weights: WeightsByNetwork,
  subject: Subject,
  options: TraceOptions,
): Trace {
  const { tf, recipe, networks } = model;
  const { inputs: names } =
    'phase' in subject ? recipe.phases[subject.phase]! : recipe.evaluations![subject.evaluation]!;
  const data = new Map(dataInputs(recipe).map((input) => [input.name, input]));
  // Frozen weights keep their values: a layer may cache what it computes from them.
  const trained = Object.entries(networks).flatMap(([name, { frozen }]) =>
    frozen === undefined ? weights[name]! : [],
  );

  function zerosFor(name: string): Tensor {
    if (name === stepName) return tf.scalar(0);
    const shape = [options.count, ...(data.get(name)?.spec ?? recipe.inputs[name]!).shape];
    if (data.get(name)?.dtype === 'int32') return tf.zeros(shape, 'int32');
    return jit?.lazyZeros(shape) ?? tf.zeros(shape);
  }

  function call(recorder: Recorder, tensors: readonly Tensor[]): Record<string, Tensor> {
    const inputs = Object.fromEntries(names.map((name, index) => [name, tensors[index]!]));
    const replaced = new Map(trained.map((each, index) => [each, tensors[names.length + index]!]));
    const own = Object.fromEntries(
      Object.entries(weights).map(([name, all]) => [
        name,
        all.map((each) => replaced.get(each) ?? each),
      ]),
    );
    for (const [name, tensor] of Object.entries(inputs)) {
      const spec = data.get(name)?.spec;
      const classes = spec !== undefined && 'classes' in spec ? spec.classes : undefined;
      recorder.source(name === stepName ? 'StepNumber' : 'Samples', tensor, classes);
    }
    for (const tensor of Object.values(own).flat()) recorder.source('Weights', tensor);
    return callSubject(model, subject, own, inputs, recorder);
  }

  let trace: Trace | undefined;
  function record(tensors: readonly Tensor[]): void {
    trace = recordTrace(tf, options, (recorder) => call(recorder, tensors));
  }
  tf.tidy(() => {
    const given = [...names.map(zerosFor), ...trained];
    try {
      if (jit === undefined) record(given);
      else jit.dryRun(given, record);
    } catch (error) {
      // A layer may keep a tensor for the loss, as in a VAE. A dry run objects to that at its end.
      if (trace === undefined) throw error;
    }
  });
  return trace!;
}

/** Calls an evaluation, or a phase's loss with its penalties. */
function callSubject(
  model: Model,
  subject: Subject,
  weights: WeightsByNetwork,
  inputs: Record<string, Tensor>,
  recorder: Recorder,
): Record<string, Tensor> {
  const { tf, recipe, networks } = model;
  const pass: ForwardPass = {
    training: 'phase' in subject,
    isOfSamples: (tensor) => recorder.isOfSamples(tensor),
    noise(_, shape) {
      const noise = tf.mul(tf.ones([...shape]), 0.5);
      recorder.noise(noise);
      return noise;
    },
    moment: (_, value) => recorder.statistic(value),
  };
  const applied = applyAll(networks, weights, pass);
  const finder = createCountFinder(tf, {
    networks: applied,
    inputs,
    ...('phase' in subject && { weights: Object.values(weights).flat() }),
    onlyWatches: true,
  });
  // As in a run, only a user's own function is weighted by counts.
  const run: typeof finder.run = (call) => (recipe.isPure ? call(applied) : finder.run(call));
  try {
    if ('evaluation' in subject) {
      const { [weightName]: declared, ...metrics } = run((watched) =>
        callMetrics(model, subject.evaluation, watched, inputs),
      );
      return { ...metrics, ...finder.weigh(metrics, declared) };
    }
    const phase = recipe.phases[subject.phase]!;
    const { loss, metrics, weight } = run((watched) => callLoss(model, phase, watched, inputs));
    // `addLoss` may use the samples.
    const penalties = updatedNetworks(phase).flatMap(
      (name) => networks[name]!.penalty(weights[name]!) ?? [],
    );
    const total = run(() => penalties.reduce((sum, penalty) => tf.add(sum, penalty), loss));
    const results = { ...metrics, [lossName]: total };
    return { ...results, ...finder.weigh(results, weight, [loss]) };
  } finally {
    finder.dispose();
  }
}
