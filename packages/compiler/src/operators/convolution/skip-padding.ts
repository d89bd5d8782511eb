/**
 * Leaves the zeros of the padding out of a convolution: a sixth of its products on an image of 7 x 7.
 * The results at the edges become products of their own, with fewer taps. The other terms keep their
 * order, so a finite result keeps its value.
 */
import { concat, fold, type Node, view } from '../../graph/node.ts';
import { range, sizeOf, sumOf } from '../../graph/shape.ts';
import { narrowed, type View } from '../blocks.ts';
import { pad, type Padding } from '../movement.ts';
import { reducers } from '../reductions.ts';

type Span = readonly [first: number, count: number];

/** Neighbouring results along one axis whose chains have the same steps within the image. */
type Run = Readonly<Record<'results' | 'steps', Span>>;

/** Whether a side is worth cutting, given the share of all products that this saves. */
type Pays = (share: number, products: number, pieces: number) => boolean;

const savesEnough: Pays = (share, products, pieces) =>
  share >= 1 / 16 && share * products >= 2 ** 17 * (pieces - 1);

/** What stays in the second cache, in elements. */
const cacheSize = 2 ** 18;

/** `finish` gets each product. */
export function skipPadding(
  product: Node,
  image: Node,
  borders: Padding,
  finish = (piece: Node): Node => piece,
  pays = savesEnough,
): Node {
  const [windows, other] = product.operands as [Node, Node];
  if (windows.kind !== 'view' || other.kind !== 'view') return finish(product);
  // Each piece reads the other factor again.
  if (sizeOf(other.operands[0]!.shape) > cacheSize) return finish(product);
  const { axes, start, shape } = windows;
  const rank = product.shape.length;
  const cuts = borders.map(([before], side) => {
    // Two axes go along a side: one of the result, and one of the depth.
    const [result = -1, step = -1] = range(axes.length).filter(
      (axis) => axes[axis]!.source === side && axes[axis]!.step !== 0,
    );
    if (step === -1) return undefined;
    const runs = findRuns(shape[result]!, shape[step]!, (at, by) => {
      const pixel = start[side]! - before + at * axes[result]!.step + by * axes[step]!.step;
      return pixel >= 0 && pixel < image.shape[side]!;
    });
    const kept = sumOf(runs.map(({ results, steps }) => results[1] * steps[1]));
    const share = 1 - kept / (shape[result]! * shape[step]!);
    const isCut =
      pays(share, sizeOf(shape), runs.length) && runs.every(({ steps }) => steps[1] > 0);
    return isCut ? { result, step, runs } : undefined;
  });
  const sources = [
    pad(
      image,
      borders.map((each, side) => (cuts[side] ? [0, 0] : each)),
    ),
    other.operands[0]!,
  ];
  const compute = (views: readonly View[], [cut, ...rest]: readonly Cut[]): Node => {
    if (cut === undefined) {
      const factors = views.map((each, index) => view(sources[index]!, each.axes, each.start));
      return finish(fold(reducers.dot, factors, shape.length - rank));
    }
    const pieces = cut.runs.map(({ results, steps }) =>
      views.map((each) => narrowed(narrowed(each, cut.result, ...results), cut.step, ...steps)),
    );
    return concat(
      pieces.map((each) => compute(each, rest)),
      cut.result,
    );
  };
  const unpadded = start.map((index, side) => index - (cuts[side] ? borders[side]![0] : 0));
  return compute(
    [{ axes, start: unpadded }, other],
    cuts.filter((each) => each !== undefined),
  );
}

interface Cut extends Readonly<Record<'result' | 'step', number>> {
  readonly runs: readonly Run[];
}

function findRuns(
  results: number,
  steps: number,
  isInside: (result: number, step: number) => boolean,
): Run[] {
  const runs: Run[] = [];
  for (const result of range(results)) {
    const inside = range(steps).filter((step) => isInside(result, step));
    const own: Span = [inside[0] ?? 0, inside.length];
    const goesOn = runs.at(-1)?.steps.every((each, index) => each === own[index]);
    const first = goesOn === true ? runs.pop()!.results[0] : result;
    runs.push({ results: [first, result + 1 - first], steps: own });
  }
  return runs;
}
