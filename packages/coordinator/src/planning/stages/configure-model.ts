/**
 * Makes the recipe. A trial recipe says which batch and bases it has. These may change its
 * arguments: so that it fits into memory, and trains the tokens that its base has never seen.
 */
import { type LoadedRecipe, defaultRecipes } from '@lockstep/models/core';
import { LockstepError, type MemoryNeed, type Needs, type RecipeArguments } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { type BatchFlags, chooseBatch } from '../batch.ts';
import { fitToMemory, type MemoryFlags } from '../memory.ts';
import type {
  ConfiguredModel,
  DataDescription,
  PlanContext,
  Pretrained,
  ResolvedDataFlags,
  SelectedRecipe,
} from '../plan.ts';
import { planTokenRows } from '../token-rows.ts';
import { makeTrial } from '../trial-recipe.ts';

type Flags = BatchFlags & MemoryFlags & Pick<Options, 'epsilon'>;

export async function configureModel(
  flags: Flags,
  { base }: Pretrained,
  { definition, needs }: SelectedRecipe,
  description: DataDescription,
  context: PlanContext,
): Promise<ConfiguredModel> {
  const trial = makeTrial(definition, description.given, base, context.source);
  checkFlagsApply(description.resolvedFlags, trial, needs);
  const fit = needs.memory && (await fitShards(flags, needs.memory, trial, context));
  const sources = { recipe: trial.recipe, recipeFile: trial.file, source: context.source };
  const fitted = fit?.given ?? trial.given;
  // The token rows to train are found in the weights of the base, which a dry run does not download.
  const rows = context.isDryRun
    ? {}
    : await planTokenRows(fitted, needs, sources, description.tokenizer, context);
  const args = rows.given ?? fitted;
  const loaded = args === trial.given ? trial : definition.make(args);
  return { ...loaded, definition, needs, description, fittingRows: fit?.rows, bases: rows.bases };
}

function checkFlagsApply(
  { set, target }: ResolvedDataFlags,
  { recipe, given }: LoadedRecipe,
  needs: Needs,
): void {
  if (given === undefined && set !== undefined)
    throw new LockstepError(
      'usage',
      `--set changes settings of a recipe, and '${recipe.name}' has none: change its file instead.`,
    );
  if (target !== undefined && !needs.target)
    throw new LockstepError(
      'usage',
      `--target applies only to recipes that predict a column, and '${recipe.name}' does not. Drop --target, or give --recipe ${defaultRecipes.table}.`,
    );
}

/** Turns on gradient checkpointing, or makes shards smaller, if a worker's memory requires it. */
async function fitShards(
  flags: Flags,
  memory: MemoryNeed,
  trial: LoadedRecipe,
  { devices, local, log }: PlanContext,
): Promise<{ readonly given: RecipeArguments; readonly rows: number | undefined }> {
  const { shardRows } = chooseBatch(flags, trial.recipe, devices, trial.given!.samples);
  // A private run computes one sample at a time.
  const defaultRows = flags.epsilon === undefined ? shardRows : 1;
  const { given, rows } = await fitToMemory(memory, trial.given!, defaultRows, flags, log, local);
  return { given, rows: rows < defaultRows ? rows : undefined };
}
