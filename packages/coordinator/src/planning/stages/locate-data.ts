/** Gets the spec of the data for the recipe, and finds its files and the tokenizer. */
import {
  type DataPlan,
  hasTestSplit,
  type Listings,
  planData,
  type PlanRequest,
} from '@lockstep/data/core';
import {
  LockstepError,
  type NumberSpec,
  type Recipe,
  type RecipeArguments,
} from '@lockstep/shared';
import { type DataFlags, requestOf, tableChoicesOf } from '../../training/data/open-data.ts';
import { findChangedReading, logChangedReading } from '../changed-reading.ts';
import { firstNamedBase } from '../initial-weights/bases.ts';
import { locateModel } from '../initial-weights/source.ts';
import type { ConfiguredModel, LocatedData, PlanContext } from '../plan.ts';
import { neededPairs, needsClasses } from '../recipe-needs.ts';
import { findTokenizer } from '../resources.ts';
import { type ValidationFlags, validationShareOf } from '../trained-rows.ts';

type Flags = DataFlags & ValidationFlags;

export async function locateData(
  flags: Flags,
  { recipe, file, given, needs, description }: ConfiguredModel,
  listings: Listings,
  { source, stored, open, log }: PlanContext,
): Promise<LocatedData> {
  // Without either flag, the tokenizer is that of a base that the recipe names.
  const ownBase =
    source === undefined && flags.tokenizer === undefined
      ? firstNamedBase({ recipe, recipeFile: file, source })
      : undefined;
  const model = ownBase === undefined ? source : await locateModel(ownBase, log);
  const tokenizer = description.tokenizer ?? (await findTokenizer(flags, model, log));
  const resolved = { ...flags, ...description.resolvedFlags, tokenizer: tokenizer?.path };
  const request: PlanRequest = {
    ...requestOf(resolved, 'train', recipe, stored?.data),
    table: {
      ...tableChoicesOf(resolved, given?.target !== undefined),
      isGenerated: given?.columns?.[0]?.counts !== undefined,
    },
    pairs: given && neededPairs(needs, given.settings),
    classOrder: description.classOrder,
    findsClasses:
      given !== undefined && needsClasses(needs, given.settings) && !hasOwnClasses(recipe, given),
  };
  // A command that reads no samples must work when the files are gone.
  if (open !== undefined) return { request, spec: undefined, tokenizer };
  const validation = description.validation ?? flags.validation;
  const plan = withValidationShare(
    await planData(request, listings),
    { ...flags, validation },
    recipe,
  );
  const ofValidation = plan.spec.validation !== undefined && {
    hasTestSplit: await hasTestSplit(plan),
  };
  const changed = stored && (await findChangedReading(plan, recipe, stored, listings));
  if (changed === undefined) return { request: plan, spec: plan.spec, tokenizer, ...ofValidation };
  const { spec, change } = changed;
  logChangedReading(change, spec.hasLearnedTest === true, log);
  const reread = { ...plan, spec };
  return { request: reread, spec, change, tokenizer, ...ofValidation };
}

/** Sets a share of the training split aside. A stored run has the flags that decide it in its config.json. */
function withValidationShare<Plan extends DataPlan>(
  plan: Plan,
  flags: ValidationFlags,
  { name, earlyStopping }: Recipe,
): Plan {
  const { reader, isPrivate } = plan.spec;
  const isPossible =
    earlyStopping !== undefined && !isPrivate && ['table', 'arrays'].includes(reader.kind);
  const validation = validationShareOf(flags, isPossible ? earlyStopping : undefined);
  if (validation === 0) return plan;
  if (!isPossible)
    throw new LockstepError(
      'usage',
      `--validation needs a table or arrays, and a recipe with earlyStopping, which '${name}' is not for this data. Give --validation 0, and choose a model with --hold-out and --keep-best.`,
    );
  return { ...plan, spec: { ...plan.spec, validation } };
}

/** Whether a recipe sets a number of classes itself, and so expects the labels of the files. */
function hasOwnClasses({ data }: Recipe, given: RecipeArguments): boolean {
  const label = data?.['label'] as NumberSpec | undefined;
  return label !== undefined && label.classes !== given.data.label.classes;
}
