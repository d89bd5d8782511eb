/** Serializes a model without TF.js's false warning that an `initialState` will be missing. */
import type { LayersModel } from '@lockstep/shared';
import { layersOf } from './layer.ts';

/**
 * Calls `serialize` while no call of a layer has `initialState` as its only argument. TF.js stores
 * these tensors among the layer's inputs, and cannot store them as arguments too.
 */
export function withoutStateArguments<Result>(model: LayersModel, serialize: () => Result): Result {
  const calls = [model, ...layersOf(model)]
    .flatMap(({ inboundNodes }) => inboundNodes)
    .filter(({ callArgs }) => Object.keys(callArgs ?? {}).join() === 'initialState');
  const given = calls.map(({ callArgs }) => callArgs);
  for (const call of calls) call.callArgs = {};
  try {
    return serialize();
  } finally {
    calls.forEach((call, index) => (call.callArgs = given[index]!));
  }
}
