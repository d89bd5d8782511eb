/** Decides which functions of a recipe have their results weighted by the counts that they divide by. */
import { dataInputsOf, type Phase } from '@lockstep/shared';
import type { Model } from './recipe-functions.ts';

/** Whether the average of a phase's shards must be its loss for the whole batch. */
export function averagesShards(
  { recipe, run }: Pick<Model, 'recipe' | 'run'>,
  phase: Phase,
): boolean {
  // A private phase is computed sample by sample, whatever its shards are.
  const isPrivate = run?.privacy !== undefined && dataInputsOf(recipe, phase).length > 0;
  return phase.isPerShard !== true && !isPrivate;
}

/** Whether a phase's shards are weighted by counts. Lockstep's own recipes return their `weight`. */
export function weighsPhase(model: Model, phase: Phase): boolean {
  const { recipe, run } = model;
  return (run?.shardCount ?? 1) > 1 && recipe.isPure !== true && averagesShards(model, phase);
}

/** A recipe's evaluation is a mean over all its batches, so it is weighted even with one shard. */
export function weighsEvaluation({ recipe, run }: Model): boolean {
  if (run === undefined || (run.shardCount === 1 && recipe.isFromScript)) return false;
  // Its shards are whole batches.
  if (recipe.infers !== undefined) return false;
  return recipe.isPure !== true;
}
