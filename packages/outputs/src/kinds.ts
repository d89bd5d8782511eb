/** The list of the kinds of output. To add one, write its folder, and append it here. */
import type { Recipe } from '@lockstep/shared';
import type { OutputKind } from './common/output-kind.ts';
import { image } from './image/index.ts';
import { mediaOutputs } from './media-outputs.ts';
import { createMediaKind } from './media/media-kind.ts';
import { table } from './table/index.ts';
import { text } from './text/index.ts';
import { translation } from './translation/index.ts';

/** General kinds come first: music is tokens as text is. No other kind matches where `image` does. */
export const outputKinds: readonly OutputKind[] = [
  image,
  translation,
  text,
  table,
  ...mediaOutputs.map(createMediaKind),
];

/** Returns the last kind that matches a recipe, or undefined if it makes no samples or images. */
export function findOutputKind(recipe: Recipe): OutputKind | undefined {
  return outputKinds.findLast((kind) => kind.matches(recipe));
}
