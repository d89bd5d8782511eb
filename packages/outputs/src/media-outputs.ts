/** The list of the outputs of media. The page beside an exported model runs them in browsers. */
import type { RecipeMedium } from '@lockstep/data/media';
import type { MediaOutput, RecipeMedia } from './media/media-output.ts';
import { music } from './music/index.ts';
import { sound } from './sound/index.ts';
import { video } from './video/index.ts';

export const mediaOutputs: readonly MediaOutput[] = [music, sound, video];

/** Adds to a recipe's medium the output that writes its samples. */
export function withOutput(found: RecipeMedium): RecipeMedia {
  return { ...found, output: mediaOutputs.find(({ kind }) => kind === found.medium.kind)! };
}
