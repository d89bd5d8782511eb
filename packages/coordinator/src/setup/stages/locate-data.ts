/** Gets the spec of the data for the recipe, and finds its files and the tokenizer. */
import { type Listings, planData, type PlanRequest } from '@lockstep/data';
import { type DataFlags, requestOf, tableChoicesOf } from '../../training/data/open-data.ts';
import { firstNamedBase } from '../initial-weights/bases.ts';
import { locateModel } from '../initial-weights/source.ts';
import type { ConfiguredModel, LocatedData, PlanContext } from '../plan.ts';
import { findTokenizer } from '../resources.ts';

export async function locateData(
  flags: DataFlags,
  { recipe, file, given, description }: ConfiguredModel,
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
    classOrder: description.classOrder,
  };
  // A command that reads no samples must work when the files are gone.
  if (open !== undefined) return { request, spec: stored?.data?.spec, tokenizer };
  const plan = await planData(request, listings);
  return { request: plan, spec: plan.spec, tokenizer };
}
