import { generatedMedium } from '@lockstep/data/media';
import type { Recipe } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import type { MediaOutput, RecipeMedia } from './media-output.ts';
import { createMediaPreviewer } from './preview.ts';
import { planMedia, sampleFlags } from './sample.ts';

/** Makes the kind of output for one medium. All media share their flags and their commands. */
export function createMediaKind(output: MediaOutput): OutputKind<typeof sampleFlags> {
  const mediaIn = (recipe: Recipe): RecipeMedia => ({ ...generatedMedium(recipe)!, output });
  return {
    name: output.kind,
    flags: { sample: sampleFlags, evaluate: {} },
    matches: (recipe) => generatedMedium(recipe)?.medium.kind === output.kind,
    createPreviewer: async (run, log) => createMediaPreviewer(run, mediaIn(run.recipe), log),
    planSamples: (context, flags) => planMedia(context, mediaIn(context.model.recipe), flags),
    evaluate: async (context, flags) =>
      (await import('./evaluate.ts')).evaluateMedia(context, mediaIn(context.model.recipe), flags),
  };
}
