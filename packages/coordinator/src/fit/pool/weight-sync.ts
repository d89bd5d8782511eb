/** Keeps the script's model and optimizer equal to those of a run, while the run is idle. */
import { type Weight, weightsInOrder } from '@lockstep/models/core';
import { atOnce, elementCount, type LayersModel, oneThread, type Tf } from '@lockstep/shared';
import type { Network } from '../../training/arithmetic/model.ts';
import { prepareToChange } from '../../training/arithmetic/sent-weights.ts';
import type { ModelChange } from '../../training/core/events.ts';
import { assign, learningRateOf, optimizerState, setIterations } from '../copy/script-optimizer.ts';
import { infersOf } from '../script/script-tf.ts';

type Variable = Weight['val'];

/** Where a weight lies: in the network's weights and its optimizer's slots, or in its state. */
interface Place {
  readonly start: number;
  readonly end: number;
  readonly kind: 'trained' | 'moving average' | 'frozen';
}

function placesOf(
  model: LayersModel,
  { manifest }: Network,
  names: readonly string[],
): Map<Weight, Place> {
  const parameters = new Map(
    [...manifest.parameters, ...(manifest.state?.parameters ?? [])].map((each) => [
      each.name,
      each,
    ]),
  );
  const places = weightsInOrder(model).map((weight, index) => {
    const found = parameters.get(names[index]!)!;
    const kind = 'frozen' in found ? 'frozen' : 'momentum' in found ? 'moving average' : 'trained';
    return [
      weight,
      { start: found.offset, end: found.offset + elementCount(found.shape), kind },
    ] as const;
  });
  return new Map(places);
}

/**
 * Pairs a model's weights with those of these `names` in a run's network. The methods take the
 * compiled model: a script may compile the same layers again.
 */
export function createWeightSync(
  tf: Tf,
  first: LayersModel,
  network: Network,
  names: readonly string[],
) {
  const places = placesOf(first, network, names);
  /** The data that each variable had when it last equalled the run's. Assigning replaces it. */
  let seen = new Map<Variable, object>();
  const isChanged = (variable: Variable): boolean => seen.get(variable) !== variable.dataId;
  const valuesOf = ({ start, end, kind }: Place): Float32Array =>
    (kind === 'trained' ? network.weights : network.state!).subarray(start, end);

  /** Pairs the variables of the script's optimizer with their values in the run's. */
  function pairOptimizer(model: LayersModel) {
    const { slots, scalars } = network.optimizer.state();
    return optimizerState(tf, model).flatMap(({ name, weight, variable }) => {
      if (weight === undefined)
        return { variable, scalar: name, values: Float32Array.of(scalars[name]!) };
      const { start, end, kind } = places.get(weight)!;
      const values = kind === 'trained' ? slots[name]?.subarray(start, end) : undefined;
      return values === undefined ? [] : { variable, scalar: undefined, values };
    });
  }

  function noteEqual(ofOptimizer: readonly { readonly variable: Variable }[]): void {
    const variables = [
      ...[...places.keys()].map(({ val }) => val),
      ...ofOptimizer.map(({ variable }) => variable),
    ];
    seen = new Map(variables.map((variable) => [variable, variable.dataId]));
  }

  return {
    /** Copies what the script has changed to the run, and says what that was. */
    push(model: LayersModel): ModelChange {
      const { optimizer } = network;
      const weights = [...places].filter(([{ val }]) => isChanged(val));
      const isTrained = infersOf(model) === undefined;
      const paired = isTrained ? pairOptimizer(model) : [];
      const state = paired.filter(({ variable }) => isChanged(variable));
      const rate = isTrained ? learningRateOf(model.optimizer) : optimizer.spec.learningRate;
      if (weights.length + state.length === 0 && rate === optimizer.spec.learningRate)
        return 'nothing';
      // A late worker may still be reading the weights.
      atOnce(prepareToChange(network, true, oneThread));
      for (const [{ val }, place] of weights) valuesOf(place).set(val.dataSync());
      const scalars = { ...optimizer.state().scalars };
      for (const { variable, scalar, values } of state) {
        values.set(variable.dataSync());
        if (scalar !== undefined) scalars[scalar] = values[0]!;
      }
      optimizer.restore({ slots: optimizer.state().slots, scalars });
      optimizer.setLearningRate(rate);
      noteEqual(paired);
      return weights.length > 0 ? 'weights' : 'optimizer';
    },
    /** Copies the result of so many steps to the script. */
    pull(model: LayersModel, steps: number): void {
      const paired = pairOptimizer(model);
      for (const [{ val }, place] of places) {
        if (place.kind === 'frozen') continue;
        assign(tf, val, valuesOf(place));
        seen.set(val, val.dataId);
      }
      for (const { variable, values } of paired) {
        assign(tf, variable, values);
        seen.set(variable, variable.dataId);
      }
      setIterations(tf, model.optimizer, model.optimizer.iterations + steps);
    },
  };
}

export type WeightSync = ReturnType<typeof createWeightSync>;
