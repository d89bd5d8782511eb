/**
 * Sprite sheets: each row is an animation, without the empty cells at its end. A sheet of one
 * column is one animation.
 */
import type { Extent, RasterImage } from '../../images/formats/format.ts';
import { cropRaster } from '../../images/pixels.ts';
import { UnusableSource } from '../medium.ts';
import { everyStep, type Footage } from './footage.ts';

/**
 * Bounds of a grid that is guessed: the side of a cell in pixels, and the frames of the longest
 * animation.
 */
const leastSide = 8;
const leastFrames = 3;

/** Whether a rectangle has a pixel of another colour than the sheet's first. */
type HasInk = (left: number, top: number, width: number, height: number) => boolean;

function inkOf({ rgba, width: stride }: RasterImage): HasInk {
  return (left, top, width, height) => {
    for (let y = top; y < top + height; y += 1)
      for (let at = 4 * (y * stride + left); at < 4 * (y * stride + left + width); at += 4)
        if (rgba[at] !== rgba[0] || rgba[at + 1] !== rgba[1] || rgba[at + 2] !== rgba[2])
          return true;
    return false;
  };
}

/**
 * The cell of the finest grid whose lines cut no sprite. Undefined if that has too few frames to be
 * a sheet.
 */
export function cellOf(sheet: RasterImage): Extent | undefined {
  const hasInk = inkOf(sheet);
  const cell = {
    width: periodOf(Array.from({ length: sheet.width }, (_, x) => hasInk(x, 0, 1, sheet.height))),
    height: periodOf(Array.from({ length: sheet.height }, (_, y) => hasInk(0, y, sheet.width, 1))),
  };
  return runsOf(sheet, cell).some(({ length }) => length >= leastFrames) ? cell : undefined;
}

/**
 * The shortest period of some lines at which no two with ink are parted, and no empty cell comes
 * before one with ink.
 */
function periodOf(inked: readonly boolean[]): number {
  const last = inked.lastIndexOf(true);
  for (let period = leastSide; period < inked.length; period += 1) {
    if (inked.length % period !== 0) continue;
    const isCell = (start: number): boolean =>
      !(inked[start - 1] && inked[start]) && inked.slice(start, start + period).includes(true);
    if (everyStep(last + 1, period).every(isCell)) return period;
  }
  return inked.length;
}

/** The corners of the frames of each animation. */
function runsOf(
  sheet: RasterImage,
  { width, height }: Extent,
): (readonly [left: number, top: number])[][] {
  const hasInk = inkOf(sheet);
  const rows = everyStep(sheet.height, height).map((top) =>
    everyStep(sheet.width, width).map((left) => [left, top] as const),
  );
  return (width === sheet.width ? [rows.flat()] : rows)
    .map((run) =>
      run.slice(0, run.findLastIndex(([left, top]) => hasInk(left, top, width, height)) + 1),
    )
    .filter(({ length }) => length > 0);
}

/** The animations of a sheet. Throws `UnusableSource`. */
export function animationsIn(sheet: RasterImage, cell: Extent): Footage[] {
  const { width, height } = cell;
  if (sheet.width % width !== 0 || sheet.height % height !== 0)
    throw new UnusableSource(
      `its ${sheet.width} x ${sheet.height} pixels do not divide into cells of ${width} x ${height} (--set cell)`,
    );
  const frameAt = ([left, top]: readonly [number, number]): RasterImage =>
    cropRaster(sheet, { left, top, width, height });
  return runsOf(sheet, cell).map((run) => ({
    ...cell,
    length: run.length,
    frames: (step) => everyStep(run.length, step).map((index) => frameAt(run[index]!)),
  }));
}
