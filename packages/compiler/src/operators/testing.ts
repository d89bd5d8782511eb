/** What the tests of convolutions and pooling share: all small windows, and their definition. */
import { createGraph } from '../graph/graph.ts';
import { interpret } from '../graph/interpret.ts';
import type { Node } from '../graph/node.ts';
import { range, type Shape, sizeOf } from '../graph/shape.ts';
import type { Slide } from './windows.ts';

/** Whole numbers from -5 to 5 without a pattern, whose sums and products are exact. */
export const numbers = (shape: Shape): Float32Array =>
  Float32Array.from({ length: sizeOf(shape) }, (_, at) =>
    Math.round(5 * Math.sin(at * at + sizeOf(shape))),
  );

export const valuesOf = (node: Node): Float32Array =>
  new Float32Array(interpret(createGraph([node]), [])[0]!.buffer);

/**
 * Every window of up to 4 taps on a side of up to 5 pixels, with each stride and dilation, and with
 * padding up to beyond the window. Each is one side of an image whose other sides differ from it.
 */
export function enumerateSlides(): Slide[][] {
  const all: Slide[] = [];
  for (const size of [1, 2, 5])
    for (const taps of [1, 2, 3, 4])
      for (const stride of [1, 2, 3])
        for (const dilation of taps === 2 || taps === 3 ? [1, 2] : [1]) {
          const span = (taps - 1) * dilation + 1;
          for (const before of range(span + 2))
            for (const after of [0, span]) {
              const positions = Math.floor((before + size + after - span) / stride) + 1;
              if (positions > 0) all.push({ size, positions, taps, stride, dilation, before });
            }
        }
  const others: Slide[] = [
    { size: 2, positions: 2, taps: 2, stride: 1, dilation: 1, before: 1 },
    { size: 2, positions: 1, taps: 2, stride: 1, dilation: 1, before: 0 },
  ];
  // The long form has each slide as each side of one, two and three. The short one takes these places in turn.
  const places = [1, 2, 3].flatMap((rank) => range(rank).map((side) => [rank, side] as const));
  const isLong = process.env['LOCKSTEP_LONG'] === '1';
  return all.flatMap((slide, index) =>
    (isLong ? places : [places[[0, 1, 2, 0, 1, 2, 3, 0, 1, 2, 4, 0, 5][index % 13]!]!]).map(
      ([rank, side]) => others.slice(0, rank - 1).toSpliced(side, 0, slide),
    ),
  );
}

/** Calls `visit` for each tap of each window that reads a pixel. All three count in row-major order. */
export function forEachTap(
  batch: number,
  sides: readonly Slide[],
  visit: (position: number, tap: number, pixel: number) => void,
): void {
  const descend = (
    slides: readonly Slide[],
    position: number,
    tap: number,
    pixel: number,
  ): void => {
    if (slides.length === 0) return visit(position, tap, pixel);
    const { size, positions, taps, stride, dilation, before } = slides[0]!;
    for (const at of range(positions))
      for (const by of range(taps)) {
        const read = at * stride + by * dilation - before;
        if (read >= 0 && read < size)
          descend(slides.slice(1), position * positions + at, tap * taps + by, pixel * size + read);
      }
  };
  for (const sample of range(batch)) descend(sides, sample, 0, sample);
}
