/** The optimizers of TensorFlow.js in Lockstep's terms: their settings and their state. */
import type { Weight } from '@lockstep/models/core';
import type { LayersModel, OptimizerSpec, Tf } from '@lockstep/shared';
import { isLibraryCode } from './library-code.ts';
import { internalsOf, refuse } from '../script/script-tf.ts';

type Variable = Weight['val'];
type Optimizer = LayersModel['optimizer'];

/** The fields of TF.js's optimizers, most of which it keeps private. */
interface Fields {
  learningRate: number;
  iterations_: number;
  readonly beta1: number;
  readonly beta2: number;
  readonly epsilon: number;
  readonly decay: number;
  readonly rho: number;
  readonly momentum: number;
  readonly initialAccumulatorValue: number;
  readonly centered?: boolean;
  readonly useNesterov: boolean;
  /** The negative learning rate that SGD and momentum really use. */
  readonly c?: Variable;
  /** Adamax counts its updates twice. */
  readonly iteration?: Variable;
  setLearningRate?(rate: number): void;
}

type Settings<Spec = OptimizerSpec> = Spec extends unknown ? Omit<Spec, 'learningRate'> : never;

interface Kind {
  readonly settings: (fields: Fields) => Settings | undefined;
  /** For each of Lockstep's slots, TF.js's list of variables and the ending of their names. */
  readonly slots: Readonly<Record<string, readonly [list: string, ending: string]>>;
  /** The names of Lockstep's scalars, which are those of TF.js's variables. */
  readonly scalars?: readonly string[];
}

const kinds: Readonly<Record<string, Kind>> = {
  SGDOptimizer: { settings: () => ({ kind: 'sgd' }), slots: {} },
  MomentumOptimizer: {
    settings: ({ momentum, useNesterov }) => ({ kind: 'sgd', momentum, nesterov: useNesterov }),
    slots: { velocity: ['accumulations', 'momentum'] },
  },
  AdamOptimizer: {
    settings: ({ beta1, beta2, epsilon }) => ({ kind: 'adam', beta1, beta2, epsilon }),
    slots: { m: ['accumulatedFirstMoment', 'm'], v: ['accumulatedSecondMoment', 'v'] },
    scalars: ['accBeta1', 'accBeta2'],
  },
  AdamaxOptimizer: {
    settings: ({ beta1, beta2, epsilon, decay }) =>
      decay === 0 ? { kind: 'adamax', beta1, beta2, epsilon } : undefined,
    slots: { m: ['accumulatedFirstMoment', 'm'], u: ['accumulatedWeightedInfNorm', 'v'] },
    scalars: ['accBeta1'],
  },
  AdagradOptimizer: {
    settings: ({ initialAccumulatorValue }) => ({ kind: 'adagrad', initialAccumulatorValue }),
    slots: { v: ['accumulatedGrads', 'accumulator'] },
  },
  AdadeltaOptimizer: {
    settings: ({ rho, epsilon }) => ({ kind: 'adadelta', rho, epsilon }),
    slots: { v: ['accumulatedGrads', 'accum_grad'], u: ['accumulatedUpdates', 'accum_var'] },
  },
  RMSPropOptimizer: {
    settings: ({ decay, momentum, epsilon, centered }) =>
      centered === true ? undefined : { kind: 'rmsprop', decay, momentum, epsilon },
    slots: { v: ['accumulatedMeanSquares', 'rms'], velocity: ['accumulatedMoments', 'momentum'] },
  },
};

const fieldsOf = (optimizer: Optimizer): Fields => optimizer as unknown as Fields;

/** Undefined for a class of the script, and for an optimizer whose methods it has replaced. */
function kindOf(tf: Tf, optimizer: Optimizer): Kind | undefined {
  if (Object.values(optimizer).some((field) => typeof field === 'function')) return undefined;
  const { minimize, computeGradients, applyGradients } = optimizer;
  if (![minimize, computeGradients, applyGradients].every(isLibraryCode)) return undefined;
  return Object.entries(kinds).find(
    ([name]) => Reflect.get(tf, name) === optimizer.constructor,
  )?.[1];
}

/** The settings of an optimizer, with a learning rate of 1: the real one may change at any time. */
export function optimizerSpec(tf: Tf, optimizer: Optimizer): OptimizerSpec {
  const settings = kindOf(tf, optimizer)?.settings(fieldsOf(optimizer));
  if (settings === undefined)
    refuse(
      `Workers do not support this ${optimizer.constructor.name}. Use an unchanged optimizer of tf.train: sgd, momentum, adam, adagrad, adadelta, adamax without decay, or rmsprop that is not centered.`,
    );
  return { ...settings, learningRate: 1 };
}

export function learningRateOf(optimizer: Optimizer): number {
  const { c, learningRate } = fieldsOf(optimizer);
  return c === undefined ? learningRate : -c.dataSync()[0]!;
}

export function setLearningRate(optimizer: Optimizer, rate: number): void {
  const fields = fieldsOf(optimizer);
  if (rate === learningRateOf(optimizer)) return;
  if (fields.setLearningRate === undefined) fields.learningRate = rate;
  else fields.setLearningRate(rate);
}

export function setIterations(tf: Tf, optimizer: Optimizer, iterations: number): void {
  const fields = fieldsOf(optimizer);
  fields.iterations_ = iterations;
  tf.tidy(() => fields.iteration?.assign(tf.scalar(iterations)));
}

/** A variable of an optimizer's state: a scalar, or what a slot holds for one weight. */
export interface StateVariable {
  /** Lockstep's name of the slot or the scalar. */
  readonly name: string;
  readonly weight?: Weight;
  readonly variable: Variable;
}

/**
 * Lists the state of a model's optimizer. It first creates what TF.js would create in the first
 * update. Empty for an optimizer that workers do not have.
 */
export function optimizerState(tf: Tf, model: LayersModel): StateVariable[] {
  const { optimizer } = model;
  const { slots = {}, scalars = [] } = kindOf(tf, optimizer) ?? {};
  const { initialAccumulatorValue: initial = 0 } = fieldsOf(optimizer) as Partial<Fields>;
  const ofSlots = Object.entries(slots).flatMap(([name, [listName, ending]]) => {
    const list = Reflect.get(optimizer, listName) as { originalName: string; variable: Variable }[];
    return internalsOf(model).collectedTrainableWeights.map((weight, index) => {
      list[index] ??= {
        originalName: `${weight.name}/${ending}`,
        variable: tf.tidy(() => tf.fill(weight.val.shape, initial, 'float32').variable(false)),
      };
      const { variable } = list[index];
      if (variable.size !== weight.val.size)
        refuse(
          `The optimizer already has state for weights other than '${weight.originalName}'. Compile the model with a new optimizer.`,
        );
      return { name, weight, variable };
    });
  });
  return [
    ...ofSlots,
    ...scalars.map((name) => ({ name, variable: Reflect.get(optimizer, name) as Variable })),
  ];
}

/** Gives a variable a copy of these values. */
export function assign(tf: Tf, variable: Variable, values: Float32Array): void {
  tf.tidy(() => variable.assign(tf.tensor(values.slice(), variable.shape)));
  assigned.add(variable);
}

const assigned = new WeakSet<Variable>();

/** Whether Lockstep has written a variable of the script. */
export const isAssigned = (variable: Variable): boolean => assigned.has(variable);
