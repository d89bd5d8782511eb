/** What a training's first worker may still change about its shards. Pure. */
import { mostShards, version } from '@lockstep/shared';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { Plan } from '../training/core/plan.ts';
import { presumedSplit } from './batch.ts';
import type { PlannedTraining } from './plan-training.ts';

/** Returns the settings for workers, and the findings of theirs that the run reacts to. */
export function planSplitCheck(
  { plan, context, code, options }: PlannedTraining,
  checkpoint: Checkpoint | undefined,
): Pick<Plan, 'run' | 'onSplit'> {
  const { recipeFile, values } = plan;
  const { batchSize, shardCount, privacy } = plan.run;
  if (context.split?.obstacle !== undefined) return { run: plan.run };
  const checks = {
    checksSplit: true,
    ...(checkpoint === undefined && { isNew: true as const }),
  } as const;
  // Tests prove the built-in recipes.
  const run = recipeFile === undefined ? plan.run : { ...plan.run, ...checks };
  const isSplit = shardCount > 1;
  // With several shards, a resumed run needs the proof again: it says which metrics to leave out.
  if (checkpoint?.lockstepVersion === version && !isSplit) return { run: plan.run };
  // The key of a private run follows from its shards.
  const hasKey = privacy !== undefined && context.stored !== undefined;
  // An earlier release has split any loss.
  if (checkpoint !== undefined)
    return { run, ...(isSplit && !hasKey && { onSplit: { disproved: 'replan' } }) };
  if (hasKey || values['shards']?.origin !== 'derived')
    return { run, ...(isSplit && { onSplit: { unproved: 'refuse' } }) };
  const most = mostShards({ normalizes: true }, { batchSize, isShuffled: true });
  const isGuess = context.split === undefined && presumedSplit(code, options).normalizes === true;
  const onSplit = {
    ...(isSplit && { unproved: 'replan' as const }),
    ...(shardCount > most && { normalizes: 'replan' as const }),
    ...(isGuess && shardCount === most && { lacksNormalization: 'replan' as const }),
  };
  return { run, onSplit };
}
