/**
 * Finds the calls of `oneHot` whose indices come from the inputs of a phase, and from no weight. Those
 * of built-in recipes are left out: their data has been checked.
 */
import { recipePlace } from '@lockstep/models/core';
import type { PhaseInputs } from '@lockstep/tensorflow';
import { type KernelCall, watchKernels } from '../sample-flow/watch-kernels.ts';
import type { Model } from './recipe-functions.ts';

/** Stands for all weights, and for the noise of layers. The name of a declared input has no space. */
const anyWeight = 'a weight';

/** Runs a function of these tensors. `onCall` gets the names of the inputs that a call depends on. */
export function watchOneHots<Result>(
  { tf, recipe }: Pick<Model, 'tf' | 'recipe'>,
  { weights, inputs }: PhaseInputs,
  onCall: (call: KernelCall, names: readonly string[]) => void,
  run: () => Result,
): Result {
  const sources = new WeakMap<object, readonly string[]>();
  for (const { dataId } of Object.values(weights).flat()) sources.set(dataId, [anyWeight]);
  for (const [name, { dataId }] of Object.entries(inputs))
    sources.set(dataId, [name.includes(' ') ? anyWeight : name]);
  function ran(call: KernelCall): void {
    const all = Object.values(call.inputs).flatMap(({ dataId }) => sources.get(dataId) ?? []);
    const names = all.includes(anyWeight) ? [anyWeight] : [...new Set(all)];
    for (const { dataId } of call.outputs) sources.set(dataId, names);
    if (call.name !== 'OneHot' || names.length === 0 || names[0] === anyWeight) return;
    if (recipe.isFromScript || recipePlace(new Error()) !== undefined) onCall(call, names);
  }
  return watchKernels(tf, { ran }, run);
}
