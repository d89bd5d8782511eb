/** Finds for a dry run what a real run learns from its first worker: the layers, and the shards. */
import {
  consentInRecipe,
  explainUnproved,
  findNormalizing,
  type Inspection,
  LockstepError,
  type Logger,
  type ModelSummary,
} from '@lockstep/shared';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import { reactionToSplit } from '../training/core/end.ts';
import { planSplitCheck } from './check-shards.ts';
import { reshardTraining } from './plan-next.ts';
import type { PlannedTraining } from './plan-training.ts';

export type Summarize = (inspection: Inspection & { ask: 'summary' }) => Promise<ModelSummary>;

interface Preview {
  /** With the shards that the model allows. */
  readonly planned: PlannedTraining;
  /** Undefined if this machine cannot build the networks, which a worker's still may. */
  readonly summary: ModelSummary | undefined;
}

/** The faults of the recipe itself. The second is that of a function that draws random numbers. */
const refusals: readonly string[] = ['recipe-invalid', 'numerics-mismatch'];

/** Throws `recipe-invalid` and `numerics-mismatch` where the real run would. */
export async function previewModel(
  planned: PlannedTraining,
  checkpoint: Checkpoint | undefined,
  program: { readonly summarize: Summarize; readonly log: Logger },
  cleanups: Cleanups,
): Promise<Preview> {
  const { summarize, log } = program;
  const { plan, recipe, context } = planned;
  const { run, onSplit } = planSplitCheck(planned, checkpoint);
  // The proof traces the loss, which needs the files of the bases.
  const lacksBases = recipe.bases !== undefined;
  let summary: ModelSummary;
  try {
    const { recipeFile } = plan;
    summary = await summarize({ ask: 'summary', run: lacksBases ? plan.run : run, recipeFile });
  } catch (error) {
    if (!(error instanceof LockstepError) || refusals.includes(error.code)) throw error;
    log.warn(`The layers are not listed, and the run may get other shards. ${error.message}`);
    return { planned, summary: undefined };
  }
  if (lacksBases && run.checksSplit && run.shardCount > 1 && context.split === undefined)
    log.info(
      'The loss is not checked without its base. If it is no mean over samples, the run needs --shards 1.',
    );
  const normalizes = findNormalizing(summary.manifests).length > 0;
  const split = { ...summary.split, ...(normalizes && { normalizes }) };
  const reaction = reactionToSplit(onSplit, split);
  if (reaction === undefined) return { planned, summary };
  if (reaction === 'refuse')
    throw new LockstepError(
      'recipe-invalid',
      explainUnproved(split.obstacle!, run.shardCount, consentInRecipe),
    );
  const resharded = await reshardTraining(planned, split, cleanups);
  // Other shards need a proof of their own.
  return planSplitCheck(resharded, checkpoint).run.checksSplit
    ? previewModel(resharded, checkpoint, program, cleanups)
    : { planned: resharded, summary };
}
