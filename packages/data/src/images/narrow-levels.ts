/**
 * Networks get pixels as bytes. Microscopes, X-ray machines and thermal cameras use a narrow range
 * of their files' 16 bits, of which rounding to bytes would leave little.
 */
import { readWhole } from '../common/data-file.ts';
import { refuseData } from '../common/refuse-data.ts';
import { collecting } from '../common/unusable-files.ts';
import { counted } from '../common/wording.ts';
import { emptyRange, includeLevel, type LevelRange } from './formats/format.ts';
import type { ImageFile } from './headers.ts';
import { createDecoder } from './images.ts';

/** A range of 13 bits, which is 32 levels of a byte. */
const narrowRange = 2 ** 13;
/** A few files of 16 bits among others are no instrument's, and may well be faint. */
const leastShare = 0.05;

/** Throws `data-invalid` if the files of 16 bits together use a narrow range. */
export async function refuseNarrowLevels(images: readonly ImageFile[]): Promise<void> {
  const found = await findNarrowLevels(images);
  if (found === undefined) return;
  const { darkest, brightest } = found;
  refuseData(
    `${describe(found)} Stretch a copy of these images, and all that the model is asked about later, with the same numbers. ImageMagick does it in place: mogrify -level ${darkest - 1},${brightest} FILES`,
  );
}

/**
 * Throws `data-invalid` if new images for a model were not stretched. They may well use a narrow part
 * of the range of its training images, as those of one class do, so only dark ones are refused.
 */
export async function refuseUnstretched(images: readonly ImageFile[]): Promise<void> {
  const found = await findNarrowLevels(images);
  if (found !== undefined && found.brightest < narrowRange)
    refuseData(
      `${describe(found)} If the training images were stretched, stretch a copy of these with the same command. If they are meant to be so dark, save a copy with 8 bits: mogrify -depth 8 FILES`,
    );
}

interface NarrowLevels extends LevelRange {
  /** The first of the files. */
  readonly path: string;
}

function describe({ path, darkest, brightest }: NarrowLevels): string {
  const left = Math.round(brightest / 257) - Math.round(darkest / 257) + 1;
  return `The images of 16 bits, such as ${path}, use only the levels ${darkest} to ${brightest} of 65535. Networks get 8 bits, which would leave ${counted(left, 'level')}.`;
}

/** Decodes the files of 16 bits only until their range is wide. */
async function findNarrowLevels(images: readonly ImageFile[]): Promise<NarrowLevels | undefined> {
  const deep = images.filter(({ hasSixteenBits }) => hasSixteenBits);
  if (deep.length <= leastShare * images.length) return undefined;
  const decode = await createDecoder(deep.map(({ format }) => format));
  const range = emptyRange();
  for (const { path } of deep) {
    // Damage is reported where the pixels are read.
    const image = collecting(new Map(), () => decode(path, readWhole(path)));
    const { darkest, brightest } = image?.levels ?? emptyRange();
    includeLevel(range, darkest);
    includeLevel(range, brightest);
    if (range.brightest - range.darkest >= narrowRange) return undefined;
  }
  const { darkest, brightest } = range;
  // Black, white and one grey, as in a mask, stay apart.
  if (brightest === 0 || (darkest === brightest && brightest >= narrowRange)) return undefined;
  return { ...range, path: deep[0]!.path };
}
