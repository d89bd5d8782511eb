/** Draws samples of numbers as a plot. */
import { gridColumns } from '@lockstep/shared';
import { encodeGrid } from '../common/grid.ts';

/**
 * Width and height in pixels, before the grid enlarges them, of a plot of points; below, of a plot
 * of one curve.
 */
const plotSize = 240;
const curveSize = 40;
/** Most samples that are drawn as curves; the CSV table has all of them. */
const mostCurves = 1024;
const paper = 1;
const axis = 0.8;
/**
 * Share of a pixel's brightness that each point or curve takes: where many are, the plot is darker.
 */
const ink = 0.4;

/**
 * Draws samples of numbers as a PNG. Samples of two numbers are points in one plot; longer ones are
 * curves, each in its own plot, on one scale. Grey lines mark 0. The edges are round numbers, so
 * that they seldom change during training.
 */
export async function encodePlot(values: Float32Array, count: number): Promise<Buffer> {
  const length = values.length / count;
  if (length === 2) return encodePoints(values);
  const shown = Math.min(count, mostCurves);
  return encodeCurves(values.subarray(0, shown * length), shown, length);
}

async function encodePoints(values: Float32Array): Promise<Buffer> {
  const column = (first: number): Float32Array => values.filter((_, index) => index % 2 === first);
  const x = makeScale(column(0), plotSize);
  const y = makeScale(column(1), plotSize);
  const plot = emptyPlot(plotSize, y, x);
  for (let index = 0; index < values.length; index += 2)
    // A point has two by two pixels.
    for (const right of [0, 1])
      for (const up of [0, 1])
        mark(plot, plotSize, x(values[index]!) + right, y(values[index + 1]!) + up);
  return encodeGrid(plot, { count: 1, shape: [plotSize, plotSize], range: [0, paper], columns: 1 });
}

async function encodeCurves(values: Float32Array, count: number, length: number): Promise<Buffer> {
  const size = curveSize;
  const y = makeScale(values, size);
  const plots = new Float32Array(count * size ** 2);
  for (let sample = 0; sample < count; sample += 1) {
    const plot = emptyPlot(size, y);
    const curve = values.subarray(sample * length, (sample + 1) * length);
    for (let x = 0; x < size; x += 1) {
      const from = y(valueAt(curve, x / size));
      const to = y(valueAt(curve, (x + 1) / size));
      for (let row = Math.min(from, to); row <= Math.max(from, to); row += 1)
        mark(plot, size, x, row);
    }
    plots.set(plot, sample * size ** 2);
  }
  return encodeGrid(plots, { count, shape: [size, size], range: [0, paper], columns: gridColumns });
}

/** Maps a number to its pixel along an axis of a plot; to NaN if the number is not finite. */
type Scale = (value: number) => number;

/**
 * Makes the axis of a plot for these values, from a round number below all of them to one above
 * them.
 */
function makeScale(values: Float32Array, size: number): Scale {
  const finite = values.filter(Number.isFinite);
  const [least, most] =
    finite.length === 0
      ? [0, 1]
      : [finite.reduce((a, b) => Math.min(a, b)), finite.reduce((a, b) => Math.max(a, b))];
  const unit = 10 ** Math.floor(Math.log10(most - least || Math.abs(most) || 1)) / 2;
  const low = Math.floor(least / unit) * unit;
  const high = Math.max(Math.ceil(most / unit) * unit, low + unit);
  return (value) =>
    Number.isFinite(value) ? Math.round(((value - low) / (high - low)) * (size - 1)) : Number.NaN;
}

function emptyPlot(size: number, y: Scale, x: Scale = () => -1): Float32Array {
  const column = x(0);
  const row = size - 1 - y(0);
  return new Float32Array(size ** 2).map((_, index) =>
    index % size === column || Math.floor(index / size) === row ? axis : paper,
  );
}

function mark(plot: Float32Array, size: number, x: number, y: number): void {
  const index = (size - 1 - y) * size + x;
  if (x < size && y < size && index >= 0) plot[index]! *= 1 - ink;
}

/** Interpolates a curve at `part`, from 0 (its first number) to 1 (its last). */
function valueAt(curve: Float32Array, part: number): number {
  const position = part * (curve.length - 1);
  const before = Math.floor(position);
  return curve[before]! + (curve[Math.ceil(position)]! - curve[before]!) * (position - before);
}
