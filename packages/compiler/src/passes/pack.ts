/**
 * Copies a factor of a large product into the order in which its tiles read it, as BLAS libraries do.
 * Otherwise each step along the depth lands on another page, where the processor does not prefetch,
 * and rows whose length is a power of two evict one another from the caches.
 */
import { type Place, temporary } from '../ir/layout.ts';
import type { Machine } from '../ir/machine.ts';
import { type Assignment, countOf, type Loop, nestFor, type NestOp } from '../ir/nest.ts';
import { load } from '../ir/expression.ts';
import { type TiledOp, tileSizeOf } from '../ir/tiling.ts';
import { range } from '../graph/shape.ts';
import { type Fold, foldsIn, footprintOf, workOf } from './cycles.ts';

/** Returns the copies, and the op that reads them. */
export function pack(
  op: TiledOp,
  { packsFrom }: Machine,
): { readonly copies: NestOp[]; readonly op: TiledOp } {
  const copies: NestOp[] = [];
  let packed = op;
  foldsIn(op.nest).forEach((fold, index) => {
    for (const pointer of workOf(op.nest, fold.operands).pointers)
      if (isWorthPacking(op, fold, pointer, packsFrom))
        packed = packFactor(packed, foldsIn(packed.nest)[index]!, pointer, copies);
  });
  return { copies, op: packed };
}

function isWorthPacking(
  { nest, tiling }: TiledOp,
  { depth }: Fold,
  pointer: number,
  least: Machine['packsFrom'],
): boolean {
  const moves = ({ steps }: Loop): boolean => steps[pointer] !== 0;
  const moving = [...nest.loops, ...depth].filter(moves);
  const tiled = nest.loops.filter((loop, at) => moves(loop) && tileSizeOf(tiling, at) > 1);
  const step = Math.abs(depth.at(-1)?.steps[pointer] ?? 0);
  // Rows that lie whole pages apart share a few sets of the second cache too.
  const uses = countOf(nest.loops.filter((loop) => !moves(loop))) * (step % 1024 === 0 ? 3 : 1);
  return (
    step >= least.step &&
    countOf(depth) * foldsIn(nest).length >= least.depth &&
    uses >= least.uses &&
    tiled.length === 1 &&
    // The windows of a convolution overlap, and would be copied many times.
    countOf(moving) <= footprintOf(pointer, moving)
  );
}

/** The copy has the axes: loops that only choose tiles, the tiles along one loop, the depth, and the tile's width. */
function packFactor(op: TiledOp, fold: Fold, pointer: number, copies: NestOp[]): TiledOp {
  const { nest, tiling, places } = op;
  const moving = range(nest.loops.length).filter((loop) => nest.loops[loop]!.steps[pointer] !== 0);
  const tiled = moving.find((loop) => tileSizeOf(tiling, loop) > 1)!;
  const outer = moving.filter((loop) => loop !== tiled);
  const { count, steps } = nest.loops[tiled]!;
  const width = Math.min(count, tileSizeOf(tiling, tiled));
  const axes = [
    ...outer.map((loop) => nest.loops[loop]!),
    { count: Math.ceil(count / width), steps: steps.map((each) => each * width) },
    ...fold.depth,
    { count: width, steps },
  ];
  const shape = axes.map((axis) => axis.count);
  const target = temporary(shape);
  const source = { ...places[pointer]!, strides: axes.map((axis) => axis.steps[pointer]!) };
  const whole = Math.floor(count / width);
  const from = <T extends Place & { strides: readonly number[] }>(layout: T, tile: number): T => ({
    ...layout,
    offset: layout.offset + tile * layout.strides[outer.length]!,
  });
  copies.push(nestFor(target, shape.with(outer.length, whole), load(source)));
  if (count % width > 0) {
    const rest = shape.with(outer.length, 1).with(shape.length - 1, count % width);
    copies.push(nestFor(from(target, whole), rest, load(from(source, whole))));
  }

  const withStep = (loop: Loop, step: number, stepInTile = step): Loop => ({
    count: loop.count,
    steps: loop.steps.with(pointer, step),
    stepsInTile: (loop.stepsInTile ?? loop.steps).with(pointer, stepInTile),
  });
  const loops = nest.loops.map((loop, at) => {
    if (at === tiled) return withStep(loop, target.strides[outer.length]! / width, 1);
    return withStep(loop, outer.includes(at) ? target.strides[outer.indexOf(at)]! : 0);
  });
  const depth = fold.depth.map((loop, at) =>
    withStep(loop, target.strides[outer.length + 1 + at]!),
  );
  const assignments = nest.assignments.map((each): Assignment =>
    each === fold ? { ...fold, depth } : each,
  );
  return { ...op, nest: { ...nest, loops, assignments }, places: places.with(pointer, target) };
}
