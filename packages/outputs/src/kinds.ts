/** The list of the kinds of output. To add one, write its folder, and append it here. */
import { type Logger, type Recipe, translationsOf } from '@lockstep/shared';
import type { OutputKind, Previewer, RunDescription } from './common/output-kind.ts';
import { image } from './image/index.ts';
import { mediaOutputs } from './media-outputs.ts';
import { createMediaKind } from './media/media-kind.ts';
import { table } from './table/index.ts';
import { text } from './text/index.ts';
import { createTranslationPreviewer } from './translation/preview.ts';

/** General kinds come first: a spectrogram is an image too, and music is tokens as text is. */
export const outputKinds: readonly OutputKind[] = [
  image,
  text,
  table,
  ...mediaOutputs.map(createMediaKind),
];

/** Returns the last kind that matches a recipe, or undefined if the recipe generates nothing. */
export function findOutputKind(recipe: Recipe): OutputKind | undefined {
  return outputKinds.findLast((kind) => kind.matches(recipe));
}

/** Previews what a recipe generates, or else the images that it predicts. Undefined without both. */
export async function createPreviewer(
  run: RunDescription,
  log: Logger,
): Promise<Previewer | undefined> {
  const kind = findOutputKind(run.recipe);
  if (kind !== undefined) return kind.createPreviewer(run, log);
  return translationsOf(run.recipe).length > 0 ? createTranslationPreviewer(run, log) : undefined;
}
