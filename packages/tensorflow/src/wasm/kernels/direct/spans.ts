/**
 * Which taps (positions in a filter) of a convolution meet the image, and which its padding. Direct
 * convolutions leave out the products with the padding. Pure.
 */
import type { Slide } from '@lockstep/compiler';

/** Adjacent outputs, for which the same taps meet the image. */
export interface Span {
  readonly firstOutput: number;
  readonly outputs: number;
  readonly firstTap: number;
  readonly taps: number;
  /** The input that the first tap of the first output meets. */
  readonly firstInput: number;
}

/**
 * Divides the outputs into spans, for all taps or for `onlyTap`. Outputs that meet only padding are in
 * none.
 */
export function spansOf(slide: Slide, onlyTap?: number): Span[] {
  const { size, positions, stride, dilation, before } = slide;
  const spans: Span[] = [];
  for (let output = 0; output < positions; output += 1) {
    const origin = output * stride - before;
    const firstTap = Math.max(onlyTap ?? 0, Math.ceil(-origin / dilation));
    const lastTap = Math.min(onlyTap ?? slide.taps - 1, Math.floor((size - 1 - origin) / dilation));
    const taps = lastTap - firstTap + 1;
    const last = spans.at(-1);
    if (last?.firstTap === firstTap && last.taps === taps)
      spans[spans.length - 1] = { ...last, outputs: last.outputs + 1 };
    else if (taps > 0)
      spans.push({
        firstOutput: output,
        outputs: 1,
        firstTap,
        taps,
        firstInput: origin + firstTap * dilation,
      });
  }
  return spans;
}
