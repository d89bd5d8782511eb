/**
 * Sliding windows, from which convolutions and pooling are made. Images are [batch, ...sides,
 * ...channels], with any number of sides.
 */
import {
  along,
  axesOf,
  filled,
  type Node,
  repeated,
  reshape,
  view,
  type ViewAxis,
} from '../graph/node.ts';
import { range, type Shape } from '../graph/shape.ts';
import { pad, type Padding, slice, stack } from './movement.ts';

/** How a window moves along one side. Its tap t at position p reads p * stride + t * dilation - before. */
export interface Slide {
  /** The length of the side. */
  readonly size: number;
  /** The number of positions of the window: the length of the side in the result. */
  readonly positions: number;
  readonly taps: number;
  readonly stride: number;
  readonly dilation: number;
  readonly before: number;
}

/** A padded image, and the axes by which a view goes through its windows. */
export interface Windows {
  readonly padded: Node;
  readonly borders: Padding;
  readonly batch: ViewAxis;
  readonly positions: readonly ViewAxis[];
  readonly taps: readonly ViewAxis[];
  readonly channels: readonly ViewAxis[];
}

export function windowsOf(x: Node, slides: readonly Slide[], padding = 0): Windows {
  const borders = slides.map(({ size, positions, taps, stride, dilation, before }) => {
    const span = (positions - 1) * stride + (taps - 1) * dilation + 1;
    return [before, Math.max(0, span - size - before)] as const;
  });
  return {
    padded: pad(x, [[0, 0], ...borders], padding),
    borders: [[0, 0], ...borders],
    batch: along(0, x.shape[0]!),
    positions: slides.map(({ positions, stride }, side) => along(1 + side, positions, stride)),
    taps: slides.map(({ taps, dilation }, side) => along(1 + side, taps, dilation)),
    channels: axesOf(x).slice(1 + slides.length),
  };
}

/**
 * The pixels of a side that lie at the same place within a stride, a *phase*, are read by the same
 * taps. `tap` is the first of these, which reads the phase's first pixel from the window at `position`.
 */
interface Phase {
  readonly taps: number;
  readonly tap: number;
  readonly tapStep: number;
  readonly position: number;
  readonly positionStep: number;
}

function phasesOf({ taps, stride, dilation, before }: Slide): Phase[] {
  const tapStep = range(stride).find((step) => ((step + 1) * dilation) % stride === 0)! + 1;
  return range(stride).map((place) => {
    const reading = range(taps).filter((tap) => (place + before - tap * dilation) % stride === 0);
    const [tap = 0] = reading;
    const position = reading.length === 0 ? 0 : (place + before - tap * dilation) / stride;
    const positionStep = -(tapStep * dilation) / stride;
    return { taps: reading.length, tap, tapStep, position, positionStep };
  });
}

/** The windows that contain the pixels of one phase, or of all that are joined. */
export interface ReadingWindows extends Omit<Windows, 'padded' | 'channels'> {
  /** Views a tensor with an element for each window. Beyond the image's windows, it is zero. */
  readonly ofWindows: (x: Node, axes: readonly ViewAxis[]) => Node;
  /** `positions` and `taps`, as axes of a filter [...taps, ...channels]. */
  readonly filterPositions: readonly ViewAxis[];
  readonly filterTaps: readonly ViewAxis[];
  readonly ofFilter: (filter: Node, axes: readonly ViewAxis[]) => Node;
}

/**
 * Makes an image in which each pixel is computed from the windows that contain it, as the gradient
 * of a convolution is. Each phase is computed by itself, so that no work goes to the taps that skip it.
 *
 * Two phases with as many taps differ by constant steps. With `mayJoin`, they are then computed
 * together: each side has a second axis among the `positions`, which goes through its phases.
 */
export function fromReadingWindows(
  shape: Shape,
  slides: readonly Slide[],
  computePhase: (windows: ReadingWindows) => Node,
  mayJoin = false,
): Node {
  const phases = slides.map(phasesOf);
  const counts = slides.map(({ size, stride }) => Math.ceil(size / stride));
  const borders = phases.map((all, side) => {
    const firsts = all.map((each) => each.position + (each.taps - 1) * each.positionStep);
    const last = Math.max(...all.map(({ position }) => position)) + counts[side]!;
    return [
      Math.max(0, -Math.min(...firsts)),
      Math.max(0, last - slides[side]!.positions),
    ] as const;
  });
  const channels = shape.slice(1 + slides.length);
  const isJoined =
    mayJoin &&
    phases.every((all) => all.length <= 2 && all.every(({ taps }) => taps === all[0]!.taps));
  /** The axis that goes through the phases of a side, if they are joined. */
  const ofPhases = (side: number, source: number, field: 'tap' | 'position'): ViewAxis[] => {
    const all = phases[side]!;
    return isJoined ? [along(source, all.length, all.at(-1)![field] - all[0]![field])] : [];
  };
  const compute = (chosen: readonly Phase[]): Node => {
    const side = chosen.length;
    // The phases of each side are interleaved: they become an axis behind that side's.
    if (side < slides.length)
      return stack(
        phases[side]!.map((phase) => compute([...chosen, phase])),
        2 + side,
      );
    if (chosen.some(({ taps }) => taps === 0))
      return filled(0, [shape[0]!, ...counts, ...channels]);
    const startOf = (x: Node, first: readonly number[]): number[] =>
      x.shape.map((_, axis) => first[axis] ?? 0);
    const positions = [0, ...chosen.map(({ position }, at) => position + borders[at]![0])];
    const taps = chosen.map(({ tap }) => tap);
    return computePhase({
      borders: [[0, 0], ...borders],
      batch: along(0, shape[0]!),
      positions: counts.flatMap((count, at) => [
        along(1 + at, count),
        ...ofPhases(at, 1 + at, 'position'),
      ]),
      filterPositions: counts.flatMap((count, at) => [repeated(count), ...ofPhases(at, at, 'tap')]),
      taps: chosen.map((phase, at) => along(1 + at, phase.taps, phase.positionStep)),
      filterTaps: chosen.map((phase, at) => along(at, phase.taps, phase.tapStep)),
      ofWindows: (x, axes) => view(pad(x, [[0, 0], ...borders]), axes, startOf(x, positions)),
      ofFilter: (filter, axes) => view(filter, axes, startOf(filter, taps)),
    });
  };
  const sides = counts.map((count, side) => count * slides[side]!.stride);
  const whole = reshape(compute(isJoined ? phases.map(([first]) => first!) : []), [
    shape[0]!,
    ...sides,
    ...channels,
  ]);
  return slice(
    whole,
    shape.map(() => 0),
    shape,
  );
}
