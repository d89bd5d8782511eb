/** What a training's first worker may still change about its shards. Pure. */
import { version, mostShards } from '@lockstep/shared';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { Plan } from '../training/core/plan.ts';
import type { PlannedTraining } from './plan-training.ts';

/** Returns the settings for workers, and the findings of theirs that the run reacts to. */
export function planSplitCheck(
  { plan, context }: PlannedTraining,
  checkpoint: Checkpoint | undefined,
): Pick<Plan, 'run' | 'onSplit'> {
  const { recipeFile, values } = plan;
  const { batchSize, shardCount, privacy } = plan.run;
  if (checkpoint?.lockstepVersion === version || context.split?.obstacle !== undefined)
    return { run: plan.run };
  // Tests prove the built-in recipes.
  const run = recipeFile === undefined ? plan.run : ({ ...plan.run, checksSplit: true } as const);
  if (shardCount === 1) return { run };
  // The key of a private run follows from its shards.
  const hasKey = privacy !== undefined && context.stored !== undefined;
  // An earlier release has split any loss.
  if (checkpoint !== undefined) return hasKey ? { run } : { run, onSplit: { disproved: 'replan' } };
  if (hasKey || values['shards']?.origin !== 'derived')
    return { run, onSplit: { unproved: 'refuse' } };
  const isTooFine = shardCount > mostShards({ normalizes: true }, { batchSize, isShuffled: true });
  return { run, onSplit: { unproved: 'replan', ...(isTooFine && { normalizes: 'replan' }) } };
}
