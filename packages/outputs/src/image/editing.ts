/** `coordinator sample --from`: variations of an image, and inpainting. */
import { readPicture, readImageSize } from '@lockstep/data/core';
import {
  type GenerateRequest,
  LockstepError,
  msg,
  option,
  type UserMessage,
} from '@lockstep/shared';
import { slugifyStem } from '../common/file-names.ts';
import { defaultStrength, type editingFlags } from '../common/flags.ts';
import type { RunDescription } from '../common/trained-model.ts';
import type { TypedFlags } from '../common/output-kind.ts';
import { imageLayout } from './layout.ts';

/**
 * The least brightness, of 255, of a mask's pixel that is filled in. It is low, since scaling down
 * makes a thin white stroke dark grey.
 */
const markedFrom = 32;

interface EditingPlan {
  readonly request: Pick<GenerateRequest, 'input'>;
  /** The part of the directory's name that records these flags. */
  readonly suffix: string;
}

/**
 * Reads `--from` for a worker: the image's bytes, then a 0 or 1 for each pixel. Returns undefined
 * without that flag. Throws `usage`.
 */
export async function planEditing(
  model: RunDescription,
  flags: TypedFlags<typeof editingFlags>,
): Promise<EditingPlan | undefined> {
  const { from, mask, strength = mask === undefined ? defaultStrength : 1 } = flags;
  const { recipe } = model;
  if (from === undefined && (mask ?? flags.strength) === undefined) return undefined;
  if (from === undefined)
    refuse(
      msg`${option(mask === undefined ? 'strength' : 'mask')} needs an image to start from: add ${option({ from: 'FILE' })}.`,
    );
  if (recipe.edit === undefined)
    refuse(
      msg`${option('from')}: the recipe '${recipe.name}' cannot start from an image, since it has no 'edit' function. Use a run of --recipe pictures.`,
    );
  const [height, width, channels = 1] = imageLayout(model, 1).shape;
  const isCropped = model.dataRequest.pictureSize?.includes('x') !== true;
  const read = (path: string, colours: number): Promise<Float32Array> =>
    readPicture(path, { shape: [height, width, colours], range: [0, 255], isCropped });
  const image = await read(from, channels);
  if (mask !== undefined) await checkProportions(from, mask, { width, height });
  const marks =
    mask === undefined
      ? new Float32Array(height * width).fill(1)
      : (await read(mask, 1)).map((grey) => Number(grey >= markedFrom));
  if (mask !== undefined && new Set(marks).size === 1)
    refuse(
      msg`${option({ mask })} marks ${marks[0] === 0 ? 'none' : 'all'} of the model's ${width} x ${height} pixels. Paint it white where the image is filled in, and black where it is kept; what is transparent counts as white.`,
    );
  const names = [from, ...(mask === undefined ? [] : [mask])].map(slugifyStem);
  return {
    request: {
      input: { call: 'edit', samples: Uint8Array.from([...image, ...marks], Math.round), strength },
    },
    suffix: `from-${names.join('-mask-')}-strength-${strength}`,
  };
}

/**
 * Refuses a mask with other proportions than the image. Each is cropped or stretched to the model's
 * size, so the marks would lie elsewhere.
 */
async function checkProportions(
  from: string,
  mask: string,
  model: { readonly width: number; readonly height: number },
): Promise<void> {
  const image = await readImageSize(from);
  const marks = await readImageSize(mask);
  if (marks.width === model.width && marks.height === model.height) return;
  // Scaling rounds a side to whole pixels.
  const tolerance = Math.max(image.width, image.height, marks.width, marks.height);
  if (Math.abs(image.width * marks.height - image.height * marks.width) < tolerance) return;
  refuse(
    msg`${option({ mask })} has ${marks.width} x ${marks.height} pixels, and ${from} ${image.width} x ${image.height}: their proportions differ. Paint the mask on a copy of the image.`,
  );
}

function refuse(sentence: UserMessage): never {
  throw new LockstepError('usage', sentence);
}
