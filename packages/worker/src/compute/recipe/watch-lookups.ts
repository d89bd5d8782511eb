/** Notes where a recipe's own functions gather from a table: a compiled step knows no lines. */
import { recipePlace } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';
import { currentLayer } from '../../networks/layer-errors.ts';
import { noteLookup } from '../../networks/table-lookups.ts';
import { type KernelCall, watchKernels } from '../sample-flow/watch-kernels.ts';

/** By the networks of a recipe: the functions that have been watched. */
const watched = new WeakMap<object, Set<string>>();

/** Runs the function `what`. Only its first call is watched, so that eager steps stay as fast. */
export function watchLookups<Result>(
  tf: Tf,
  networks: object,
  what: string,
  run: () => Result,
): Result {
  const seen = watched.get(networks) ?? new Set();
  if (seen.has(what)) return run();
  watched.set(networks, seen.add(what));
  function ran({ name, inputs, attributes }: KernelCall): void {
    if (name !== 'GatherV2' || currentLayer() !== undefined) return;
    const place = recipePlace(new Error());
    const size = inputs['x']!.shape.at(Number(attributes['axis'] ?? 0))!;
    if (place !== undefined) noteLookup(networks, size, `gather in ${place}`);
  }
  return watchKernels(tf, { ran }, run);
}
