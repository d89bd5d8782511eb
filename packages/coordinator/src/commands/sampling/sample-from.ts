/** `coordinator sample --from`: variations of an image, and inpainting. */
import { readPicture, readPictureSize } from '@lockstep/data';
import { filePath, LockstepError, type OptionTable, real, type ValuesOf } from '@lockstep/shared';
import type { GenerateRequest } from '../trained/generate.ts';
import { layoutOf } from '../trained/with-trained.ts';
import type { TrainedRun } from '../trained/trained-run.ts';
import { stemInName } from './suffix.ts';

const usualStrength = 0.5;
/**
 * How bright a mask's pixel is at least, of 255, to be filled in. Scaling down makes a thin white
 * stroke dark grey.
 */
const markedFrom = 32;

export const fromTable = {
  from: {
    describe: 'An image to make variations of, or a MIDI file or a clip to continue',
    placeholder: 'FILE',
    check: filePath,
  },
  mask: {
    describe:
      'With --from, for inpainting: an image or an animation that is white where it is filled in, and black where it is kept',
    placeholder: 'FILE',
    check: filePath,
  },
  strength: {
    defaultDescription: `${usualStrength}, or 1 with --mask`,
    describe: 'With --from: how much changes, from 0 (nothing) to 1 (all)',
    check: real(0, 1),
  },
} as const satisfies OptionTable;

interface Editing {
  readonly request: Pick<GenerateRequest, 'samples' | 'strength'>;
  /** For the end of the samples' directory name. */
  readonly suffix: string;
}

/**
 * What the worker needs for `--from`: the image's bytes, then a 0 or 1 for each pixel. Undefined
 * without it. Throws `usage`.
 */
export async function editingOf(
  run: TrainedRun,
  options: ValuesOf<typeof fromTable>,
): Promise<Editing | undefined> {
  const { from, mask, strength = mask === undefined ? usualStrength : 1 } = options;
  const { recipe } = run.prepared;
  if (from === undefined && (mask ?? options.strength) === undefined) return undefined;
  if (from === undefined)
    refuse(
      `--${mask === undefined ? 'strength' : 'mask'} needs an image to start from: add --from FILE.`,
    );
  if (recipe.edit === undefined)
    refuse(
      `--from: the recipe '${recipe.name}' cannot start from an image, since it has no edit. Use a run of --recipe pictures.`,
    );
  const [height, width, channels = 1] = layoutOf(run, 1).shape;
  const isCropped = run.options.pictureSize?.includes('x') !== true;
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
      `--mask ${mask} marks ${marks[0] === 0 ? 'none' : 'all'} of the model's ${width} x ${height} pixels. Paint it white where the image is filled in, and black where it is kept; what is transparent counts as white.`,
    );
  const names = [from, ...(mask === undefined ? [] : [mask])].map(stemInName);
  return {
    request: { samples: Uint8Array.from([...image, ...marks], Math.round), strength },
    suffix: `from-${names.join('-mask-')}-strength-${strength}`,
  };
}

/**
 * Image and mask are each cropped or stretched to the model's size, so with other proportions the
 * marks would lie elsewhere.
 */
async function checkProportions(
  from: string,
  mask: string,
  model: { readonly width: number; readonly height: number },
): Promise<void> {
  const [image, marks] = [await readPictureSize(from), await readPictureSize(mask)];
  if (marks.width === model.width && marks.height === model.height) return;
  // Scaling rounds a side to whole pixels.
  const tolerance = Math.max(image.width, image.height, marks.width, marks.height);
  if (Math.abs(image.width * marks.height - image.height * marks.width) < tolerance) return;
  refuse(
    `--mask ${mask} has ${marks.width} x ${marks.height} pixels, and ${from} ${image.width} x ${image.height}: their proportions differ. Paint the mask on a copy of the image.`,
  );
}

function refuse(sentence: string): never {
  throw new LockstepError('usage', sentence);
}
