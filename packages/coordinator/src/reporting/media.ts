/**
 * Generated music, sound and video: what a run asks its workers for, and the image and the preview
 * of several samples.
 */
import { generatedMedium, type MediaFile, type RecipeMedium, type Sample } from '@lockstep/data';
import {
  gridColumns,
  type Recipe,
  textGenerator,
  type TextGenerationRequest,
} from '@lockstep/shared';
import { encodeGrid } from './grid.ts';

/** Number of token sequences that the model writes at a time during training. */
const shownSequences = 4;

/**
 * What a model of tokens generates during training, which waits for it: no more than its context.
 * Undefined for other models.
 */
export function shownTokens(
  recipe: Recipe,
): { readonly count: number; readonly writing: TextGenerationRequest } | undefined {
  const [generated, text] = [generatedMedium(recipe), textGenerator(recipe)];
  if (generated === undefined || text === undefined) return undefined;
  const writing = generated.medium.tokensOf!(generated.format);
  return {
    count: shownSequences,
    writing: {
      ...writing,
      length: Math.max(1, Math.min(writing.length, text.context - writing.prompt.length)),
    },
  };
}

/** The width of the samples in a row of a grid, in pixels, above which the row has fewer. */
const widestRow = 1024;

/** The drawings of samples as one PNG. `columns`: the most in a row. */
export function encodeDrawings(
  { medium, format }: RecipeMedium,
  samples: readonly Sample[],
  columns = gridColumns,
): Promise<Buffer> {
  const drawings = samples.map((sample) => medium.draw(sample, format));
  const [height, width, channels] = drawings[0]!.shape;
  const levels = new Float32Array(samples.length * height * width * channels);
  drawings.forEach((drawing, index) => levels.set(drawing.levels, index * drawing.levels.length));
  return encodeGrid(levels, {
    count: samples.length,
    shape: channels === 3 ? [height, width, 3] : [height, width],
    range: [0, 255],
    columns: Math.max(1, Math.min(columns, samples.length, Math.floor(widestRow / width))),
    ...(samples.length === 1 && { gutter: 0 }),
  });
}

/** The most samples that are played one after the other, and side by side. */
const mostPreviewed = { wav: 16, gif: 128 } as const;

/**
 * Samples as one file that browsers play. Of too many to listen to, it has the first of each row of
 * a grid.
 */
export function previewOf(
  { medium, format }: RecipeMedium,
  samples: readonly Sample[],
): Promise<MediaFile> {
  const most = mostPreviewed[medium.previewEnding];
  const every = medium.previewEnding === 'wav' && samples.length > most ? gridColumns : 1;
  const chosen = samples.filter((_, index) => index % every === 0).slice(0, most);
  return medium.preview(chosen, format, Math.min(gridColumns, chosen.length));
}
