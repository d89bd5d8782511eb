/**
 * Plays an animation as browsers do. GIF, WebP and APNG all paint patches on a canvas, and say what
 * becomes of each after it was shown.
 */
import { median } from '@lockstep/shared';
import type { Extent, RasterImage } from '../../images/formats/format.ts';
import { turnUpright } from '../../images/formats/orientation.ts';
import { type FileHeader, storedHeader } from '../../images/images.ts';
import { layOverWhite } from '../../images/pixels.ts';
import { UnusableSource } from '../medium.ts';
import { decoding, everyStep, type Footage } from './footage.ts';

export interface Patch extends Extent {
  readonly left: number;
  readonly top: number;
  readonly delayMs: number;
  /**
   * The pixels that the next patch finds in this one's place: this one's, transparent ones, or the
   * earlier ones.
   */
  readonly disposal: 'keep' | 'clear' | 'restore';
  /** Paints the patch on the canvas. Throws an Error that says what is wrong with the file. */
  paint(canvas: RasterImage): void;
}

/**
 * The most pixels of all frames together, which take some minutes to decode. A small file can claim
 * many more.
 */
const mostPixels = 2 ** 32;
/**
 * The most usual frames that one frame is held for. Animations often pause for seconds at their
 * end.
 */
const longestHold = 16;

/** Throws `UnusableSource`. */
export function animationOf(header: FileHeader, patches: readonly Patch[]): Footage {
  const { width, height } = storedHeader(header);
  if (patches.length === 0) throw new UnusableSource('it has no frames');
  if (
    patches.some((patch) => patch.left + patch.width > width || patch.top + patch.height > height)
  )
    throw new UnusableSource("a frame is larger than the size in the file's header");
  if (patches.length * width * height > mostPixels)
    throw new UnusableSource(
      `it has ${patches.length} frames of ${width} x ${height} pixels, which is over the limit: convert it to MP4`,
    );
  // Browsers show frames without a delay for 100 ms, and files rely on that.
  const delays = patches.map(({ delayMs }) => (delayMs <= 10 ? 100 : delayMs));
  const medianDelay = median(delays);
  // GIF counts in 10 ms, so 30 frames a second have delays of 30 and 40 ms. Each of these is one
  // frame, and the rate is their mean.
  const holds = delays.map((delay) =>
    Math.min(longestHold, Math.max(1, Math.round(delay / medianDelay))),
  );
  const single = delays.filter((_, index) => holds[index] === 1);
  const shown = holds.flatMap((hold, index) => Array.from({ length: hold }, () => index));
  return {
    width: header.width,
    height: header.height,
    length: shown.length,
    frameMs: single.reduce((sum, delay) => sum + delay) / single.length,
    *frames(step) {
      const canvas = { width, height, rgba: new Uint8Array(4 * width * height) };
      const painting = painted(canvas, patches);
      let count = 0;
      for (const index of everyStep(shown.length, step)) {
        for (; count <= shown[index]!; count += 1) decoding(() => painting.next());
        const rgba = canvas.rgba.slice();
        layOverWhite(rgba);
        yield turnUpright({ width, height, rgba }, header.orientation);
      }
    },
  };
}

/** Pauses whenever the canvas shows the next frame. */
function* painted(canvas: RasterImage, patches: readonly Patch[]): Generator<void> {
  for (const patch of patches) {
    const before = patch.disposal === 'restore' ? canvas.rgba.slice() : undefined;
    patch.paint(canvas);
    yield;
    if (before !== undefined) canvas.rgba.set(before);
    if (patch.disposal !== 'clear') continue;
    for (let y = patch.top; y < patch.top + patch.height; y += 1)
      canvas.rgba.fill(
        0,
        4 * (y * canvas.width + patch.left),
        4 * (y * canvas.width + patch.left + patch.width),
      );
  }
}

/**
 * Puts `part` on the canvas: over what is there if `isBlended`, and otherwise in its place. Colours
 * are not multiplied by their alpha.
 */
export function paste(
  { rgba, width }: RasterImage,
  part: RasterImage,
  left: number,
  top: number,
  isBlended: boolean,
): void {
  for (let y = 0, from = 0; y < part.height; y += 1)
    for (
      let x = 0, to = 4 * ((top + y) * width + left);
      x < part.width;
      x += 1, from += 4, to += 4
    ) {
      const own = 255 * part.rgba[from + 3]!;
      const below = isBlended ? rgba[to + 3]! * (255 - part.rgba[from + 3]!) : 0;
      for (let channel = 0; channel < 3; channel += 1)
        rgba[to + channel] = Math.round(
          (own * part.rgba[from + channel]! + below * rgba[to + channel]!) / (own + below || 1),
        );
      rgba[to + 3] = Math.round((own + below) / 255);
    }
}
