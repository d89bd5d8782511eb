/**
 * Translates an image of any size: it is padded to a size that the networks take, and a large one
 * goes through in overlapping tiles. Pure, and also runs in browsers.
 */
import { copyWindow, type PixelImage } from '@lockstep/data';
import { realRows, type Translation } from '@lockstep/shared';
import { toPixelByte } from '../common/pixel-byte.ts';

export interface TiledTranslation {
  readonly translation: Translation;
  /**
   * The networks take heights and widths that are multiples of this, from twice this on. Undefined
   * if they take only the size of training, to which images must have been scaled.
   */
  readonly sizeStep: number | undefined;
  /** Computes the output for one tile of this [height, width]. */
  readonly compute: (
    values: Float32Array,
    size: readonly [number, number],
  ) => Promise<Float32Array>;
}

/** The usual side of a tile. An activation of 64 channels then takes 67 MB. */
const usualSide = 512;
/** The width of the band in which one tile fades into the next, for networks that normalize. */
const fadeWidth = 16;

/** A tile's place along one axis, and the pixels from `from` to below `to` that it gives. */
interface Span {
  readonly start: number;
  readonly length: number;
  readonly from: number;
  readonly to: number;
  /** The pixels below this are blended with those of the tile before. */
  readonly fadesUntil: number;
}

/**
 * Cuts one axis into tiles. They start at multiples of `step`, so that strided layers sample the
 * same pixels as in the whole image. The outer `margin` of a tile lacks context, and is dropped.
 */
export function cutAxis(size: number, step: number, margin: number, side = usualSide): Span[] {
  const roundUp = (pixels: number): number => Math.ceil(pixels / step) * step;
  const padded = Math.max(2 * step, roundUp(size));
  const overlap = roundUp(2 * margin + fadeWidth);
  const length = Math.min(padded, Math.max(roundUp(side), 2 * overlap));
  const spans: Span[] = [];
  for (let next = 0; spans.at(-1)?.to !== size; next += length - overlap) {
    // The last tile is moved back, since one size of tile is one shape to compute.
    const start = Math.min(next, padded - length);
    const fadesUntil = spans.at(-1)?.to ?? 0;
    const to = start + length === padded ? size : Math.min(size, start + length - margin);
    spans.push({ start, length, from: Math.max(0, fadesUntil - fadeWidth), to, fadesUntil });
  }
  return spans;
}

/** `onProgress` gets the share of the tiles that is done. */
export async function translateImage(
  { translation, sizeStep, compute }: TiledTranslation,
  image: PixelImage,
  onProgress?: (share: number) => void | Promise<void>,
): Promise<PixelImage> {
  const { input, target, scale } = translation;
  // A network has learned to use no more context than half of a training image.
  const margin = Math.min(128, Math.max(32, input.spec.shape[0]! / 2, input.spec.shape[1]! / 2));
  const [rows, columns] = [image.height, image.width].map((size) =>
    sizeStep === undefined
      ? [{ start: 0, length: size, from: 0, to: size, fadesUntil: 0 }]
      : cutAxis(size, sizeStep, Math.ceil(margin)),
  ) as [Span[], Span[]];
  const [height, width, channels] = [
    scale * image.height,
    scale * image.width,
    target.spec.shape[2]!,
  ];
  const result = { width, height, channels, pixels: new Uint8Array(height * width * channels) };
  let done = 0;
  for (const row of rows)
    for (const column of columns) {
      const window = {
        top: row.start,
        left: column.start,
        height: row.length,
        width: column.length,
      };
      const values = realRows(input.spec, copyWindow(image, window).pixels);
      const output = await compute(values, [row.length, column.length]);
      paste(output, scaled(row, scale), scaled(column, scale), target.spec.range, result);
      done += 1;
      await onProgress?.(done / (rows.length * columns.length));
    }
  return result;
}

const scaled = (span: Span, scale: number): Span =>
  Object.fromEntries(Object.entries(span).map(([name, pixels]) => [name, scale * pixels])) as never;

function paste(
  tile: Float32Array,
  row: Span,
  column: Span,
  [black, white]: readonly [number, number],
  { width, channels, pixels }: PixelImage,
): void {
  const weightAt = (at: number, { from, fadesUntil }: Span): number =>
    at < fadesUntil ? (at - from + 0.5) / (fadesUntil - from) : 1;
  for (let y = row.from; y < row.to; y += 1)
    for (let x = column.from; x < column.to; x += 1) {
      const weight = weightAt(y, row) * weightAt(x, column);
      const from = ((y - row.start) * column.length + x - column.start) * channels;
      const to = (y * width + x) * channels;
      for (let channel = 0; channel < channels; channel += 1) {
        const level = toPixelByte((tile[from + channel]! - black) / (white - black));
        pixels[to + channel] = Math.round(weight * level + (1 - weight) * pixels[to + channel]!);
      }
    }
}
