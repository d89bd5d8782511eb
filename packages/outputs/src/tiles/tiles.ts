/**
 * Translates an image of any size: it is padded to a size that the networks take, and a large one
 * goes through in overlapping tiles. Pure, and also runs in browsers.
 */
import { copyWindow, type PixelImage } from '@lockstep/data/core';
import { realRows, type Translation } from '@lockstep/shared';
import { toPixelByte } from '../common/pixel-byte.ts';

/** What a model was measured to need. Plain JSON. */
export interface Footprint {
  /** The peak memory of its tensors, for each pixel of the input. */
  readonly bytesPerPixel: number;
  /** How many pixels away an input still changes the output. Null if all pixels matter. */
  readonly reach: number | null;
}

export interface TiledTranslation {
  /** Without it, the image is taken whole. */
  readonly footprint?: Footprint | undefined;
  /** The budget for tensors, in place of `tileBytes` and `wholeImageBytes`. */
  readonly memoryBytes?: number | undefined;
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

/** The budget for the tensors of a tile. */
const tileBytes = 128e6;
/** The budget of a model whose tiles have seams. WebAssembly can address little more. */
const wholeImageBytes = 1.5e9;
/** Larger tiles are no faster. */
const usualSide = 512;
/** The context that a tile gets from its neighbours if no margin is enough. */
const seamMargin = 64;
/** The width of the band in which one tile fades into the next, in case they differ. */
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
  const longest = Math.max(Math.floor(side / step) * step, 2 * overlap);
  const count = Math.max(1, Math.ceil((padded - overlap) / (longest - overlap)));
  const length = roundUp(overlap + (padded - overlap) / count);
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

interface TilePlan {
  readonly rows: readonly Span[];
  readonly columns: readonly Span[];
  /** Set if these tiles have seams: the budget with which the image would be taken whole. */
  readonly wholeBytes?: number;
}

/** Chooses the largest tiles that the budget allows. They are at least twice their overlap. */
export function planTiles(
  { sizeStep, footprint, memoryBytes }: Omit<TiledTranslation, 'compute' | 'translation'>,
  { height, width }: Pick<PixelImage, 'height' | 'width'>,
): TilePlan {
  const cut = (margin: number, side: number): TilePlan => {
    const [rows, columns] = [height, width].map((size) =>
      sizeStep === undefined
        ? [{ start: 0, length: size, from: 0, to: size, fadesUntil: 0 }]
        : cutAxis(size, sizeStep, margin, side),
    ) as [Span[], Span[]];
    return { rows, columns };
  };
  const whole = cut(0, Infinity);
  if (footprint === undefined) return whole;
  const { bytesPerPixel, reach } = footprint;
  const budget = memoryBytes ?? (reach === null ? wholeImageBytes : tileBytes);
  const side = Math.sqrt(budget / bytesPerPixel);
  if (reach !== null) return cut(reach, Math.min(usualSide, side));
  const wholeBytes = bytesPerPixel * whole.rows[0]!.length * whole.columns[0]!.length;
  const tiled = cut(seamMargin, side);
  return wholeBytes <= budget || tiled.rows.length * tiled.columns.length === 1
    ? whole
    : { ...tiled, wholeBytes };
}

/** `onProgress` gets the share of the tiles that is done. */
export async function translateImage(
  { translation, compute, ...tiling }: TiledTranslation,
  image: PixelImage,
  onProgress?: (share: number) => void,
): Promise<PixelImage> {
  const { input, target, scale } = translation;
  const { rows, columns } = planTiles(tiling, image);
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
      onProgress?.(done / (rows.length * columns.length));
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
