/** Describes an op in a line, for profiles. */
import { sumOf } from '../graph/shape.ts';
import { countOf, type Loop, type NestOp } from '../ir/nest.ts';
import type { OpSummary } from '../ir/plan.ts';
import { type TiledOp, tileSizeOf } from '../ir/tiling.ts';
import { depthOf, foldsIn, footprintOf } from './cycles.ts';

export function summarize(op: TiledOp): OpSummary {
  const { nest, tiling, origin = '' } = op;
  const tile = nest.loops.map(
    (_, loop) => `${tileSizeOf(tiling, loop)}${loop === tiling.laneLoop ? 'v' : ''}`,
  );
  return { ...summarizeNest(op, nest.loops[tiling.laneLoop]), origin, tile: tile.join('x') };
}

/** `inner`: the loop along which neighbouring elements are computed together. */
export function summarizeNest(
  { nest, places }: NestOp,
  inner = nest.loops.at(-1),
): Omit<OpSummary, 'origin' | 'tile'> {
  const folds = foldsIn(nest);
  const loops = [...(nest.rows?.loops ?? []), ...nest.loops];
  const countsOf = (list: readonly Loop[]): number[] => list.map(({ count }) => count);
  const steps = nest.assignments.flatMap((each) => {
    if (each.kind === 'apply') return each.formula.name;
    if (each.kind !== 'fold') return [];
    return `${each.reducer.formula.name}(${countsOf(each.depth).join('x')})`;
  });
  const isScattered = inner?.steps.some((step) => step !== 0 && step !== 1);
  const moving = nest.rows?.lookup.operation ?? (isScattered ? 'transpose' : 'copy');
  const all = [...loops, ...folds.flatMap(({ depth }) => depth)];
  const products = folds.filter(({ operands }) => operands.length === 2);
  return {
    name: `[${countsOf(loops).join('x')}] ${[...new Set(steps)].join(' ') || moving}`,
    flops: 2 * countOf(loops) * sumOf(products.map(depthOf)),
    bytes:
      4 *
      sumOf(
        places.map(({ buffer }, pointer) =>
          buffer.kind === 'axis' ? 0 : Math.min(buffer.size, footprintOf(pointer, all)),
        ),
      ),
  };
}
