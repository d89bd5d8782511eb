/** Finds the files of both splits for the recipe, and the tokenizer. */
import type { DataRequest, Detector } from '@lockstep/data';
import { requestOf, tableChoicesOf } from '../../training/data/open-data.ts';
import { firstNamedBase } from '../initial-weights/bases.ts';
import type { ConfiguredModel, LocatedData, PlanContext } from '../plan.ts';
import { findTokenizer } from '../resources.ts';
import type { SplitFlags } from '../training-split.ts';

export async function locateData(
  flags: SplitFlags,
  { recipe, file, given, description }: ConfiguredModel,
  detector: Detector,
  { stored, open, log }: PlanContext,
): Promise<LocatedData> {
  const initFrom =
    flags.initFrom ?? firstNamedBase({ recipe, recipeFile: file, initFrom: undefined });
  const tokenizer =
    description.tokenizer ?? (await findTokenizer({ tokenizer: flags.tokenizer, initFrom }, log));
  const resolved = { ...flags, ...description.resolvedFlags, tokenizer: tokenizer?.path };
  const request: DataRequest = {
    ...requestOf(resolved, 'train', recipe, stored?.data),
    table: {
      ...tableChoicesOf(resolved, given?.target !== undefined),
      isGenerated: given?.columns?.[0]?.counts !== undefined,
    },
    classOrder: description.classOrder,
  };
  // A command that reads no samples must work when the files are gone.
  return { request: open === undefined ? await detector.plan(request) : request, tokenizer };
}
