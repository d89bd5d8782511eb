/** Renders several samples of music, sound or video as one image, and as one file to play. */
import type { Sample } from '@lockstep/data/media';
import {
  gridColumns,
  gridPictures,
  joinRows,
  type Logger,
  type Recipe,
  textGenerator,
} from '@lockstep/shared';
import { encodeGrid } from '../common/grid.ts';
import type { Previewer } from '../common/output-kind.ts';
import type { RunDescription } from '../common/trained-model.ts';
import { createCopyCheck } from '../scores/copy-check.ts';
import type { MediaFile, RecipeMedia } from './media-output.ts';

/** The number of token sequences in a preview. */
const previewSequences = 4;

export function createMediaPreviewer(
  run: RunDescription,
  media: RecipeMedia,
  log: Logger,
): Previewer {
  const request = previewRequest(run.recipe, media);
  return {
    title: 'Samples',
    format: 'png',
    request,
    async render(values) {
      const samples = media.samplesIn(values, request.count, request.writing?.prompt);
      return {
        bytes: await encodeDrawings(media, samples),
        attachment: { ...(await encodePlayable(media, samples)), remark: 'beside it to play' },
      };
    },
    checkCopies: createCopyCheck(run, request.count, log),
  };
}

/** Training waits for a preview, so a model of tokens generates no more than its context. */
function previewRequest(recipe: Recipe, { medium, format }: RecipeMedia): Previewer['request'] {
  const text = textGenerator(recipe);
  if (text === undefined) return { count: gridPictures(recipe) };
  const writing = medium.tokensOf!(format);
  const length = Math.max(1, Math.min(writing.length, text.context - writing.prompt.length));
  return { count: previewSequences, writing: { ...writing, length } };
}

/** The most pixels in a row of a grid. Wide samples get fewer columns. */
const widestRow = 1024;

/** Draws samples as one PNG, with at most `gridColumns` in a row. */
export function encodeDrawings(
  { output, format }: RecipeMedia,
  samples: readonly Sample[],
): Promise<Buffer> {
  const drawings = samples.map((sample) => output.draw(sample, format));
  const [height, width, channels] = drawings[0]!.shape;
  return encodeGrid(joinRows(drawings.map(({ levels }) => levels)), {
    count: samples.length,
    shape: channels === 3 ? [height, width, 3] : [height, width],
    range: [0, 255],
    columns: Math.max(1, Math.min(gridColumns, samples.length, Math.floor(widestRow / width))),
    ...(samples.length === 1 && { gutter: 0 }),
  });
}

/** The most samples that are played one after the other, and side by side. */
const mostPreviewed = { wav: 16, gif: 128 } as const;

/**
 * Encodes samples as one file that browsers play. If they are too many to listen to, it takes the
 * first of each row of a grid.
 */
export function encodePlayable(
  { output, format }: RecipeMedia,
  samples: readonly Sample[],
): Promise<MediaFile> {
  const most = mostPreviewed[output.previewEnding];
  const every = output.previewEnding === 'wav' && samples.length > most ? gridColumns : 1;
  const chosen = samples.filter((_, index) => index % every === 0).slice(0, most);
  return output.preview(chosen, format, Math.min(gridColumns, chosen.length));
}
