/**
 * Chooses how a nest is cut: into *tiles*, whose elements are in registers together, and into blocks
 * that fit the caches. The chain of each element keeps its order, so no choice changes a bit.
 */
import type { Machine } from '../ir/machine.ts';
import type { Loop, Nest } from '../ir/nest.ts';
import type { Level, Tiling } from '../ir/tiling.ts';
import { range, sizeOf, sumOf } from '../graph/shape.ts';
import { chooseBlocks } from './blocks.ts';
import {
  accessCycles,
  chooseLaneLoop,
  depthOf,
  evenPiece,
  type Fold,
  foldsIn,
  footprintOf,
  workOf,
} from './cycles.ts';

/** What stays in the first cache of most processors, in elements. */
const firstCacheSize = 6144;

export function tile(nest: Nest, machine: Machine): Tiling {
  const { loop: laneLoop, cycles } = chooseLaneLoop(nest, machine);
  if (laneLoop === -1) return { laneLoop, cycles, levels: [] };
  const [fold] = foldsIn(nest).toSorted((left, right) => depthOf(right) - depthOf(left));
  const cuts = fold ? tileFold(nest, fold, laneLoop, machine) : tileMap(nest, laneLoop, machine);
  return { laneLoop, cycles, ...cuts };
}

type Cuts = Pick<Tiling, 'levels' | 'depthBlock' | 'prefetched'>;

const levelsOf = (order: readonly number[], sizes: readonly number[]): Level[] =>
  order.map((loop) => ({ loop, size: sizes[loop]! }));

/** Four vectors at a time keep the processor busy while each waits for its last result. */
function tileMap({ loops }: Nest, laneLoop: number, { lanes }: Machine): Cuts {
  const { count, steps } = loops[laneLoop]!;
  const others = range(loops.length).filter((loop) => loop !== laneLoop);
  const sizes = loops.map(() => 1).with(laneLoop, 4 * lanes);
  // A transposition goes down a strip, so that it uses all of each cache line. Its tiles are squares (`transpose.ts`).
  const scattered = steps.findIndex((step) => Math.abs(step) >= 16);
  const down = others.find((loop) => loops[loop]!.steps[scattered] === 1);
  if (down !== undefined) {
    const order = [...others.filter((loop) => loop !== down), laneLoop, down];
    const sideOf = (side: number): Level[] =>
      [laneLoop, down].map((loop) => ({ loop, size: side }));
    return {
      levels: [
        ...levelsOf(order.slice(0, -2), sizes),
        ...sideOf(16),
        ...(lanes < 16 ? sideOf(lanes) : []),
      ],
    };
  }
  const rows = others.at(-1);
  if (rows !== undefined) sizes[rows] = Math.max(1, Math.floor(4 / Math.ceil(count / lanes)));
  const levels = levelsOf([...others, laneLoop], sizes);
  // Strips that lie side by side are read together, a few rows at a time, which the processor prefetches.
  const isStrip = (step: number, pointer: number): boolean =>
    step === count && Math.abs(loops[rows!]!.steps[pointer]!) >= 256;
  const strips = others.slice(0, -1).findIndex((loop) => loops[loop]!.steps.some(isStrip));
  return {
    levels: strips === -1 ? levels : levels.toSpliced(strips, 0, { loop: rows!, size: 16 }),
  };
}

function tileFold(nest: Nest, fold: Fold, laneLoop: number, machine: Machine): Cuts {
  const sizes = chooseTile(nest, fold, laneLoop, machine);
  const folds = foldsIn(nest);
  const inTile = nest.loops.map((loop, at) => ({
    ...loop,
    count: Math.min(loop.count, sizes[at]!),
  }));
  const isContiguous = (pointer: number): boolean =>
    inTile.some(({ count, steps }) => count > 1 && steps[pointer] === 1);
  // What the first cache does not hold from tile to tile comes from the second, or from further away.
  const prefetched = folds.flatMap(({ operands, depth }) =>
    workOf(nest, operands).pointers.filter(
      (pointer) =>
        isContiguous(pointer) &&
        footprintOf(pointer, [
          ...nest.loops.filter(({ steps }) => steps[pointer] === 1),
          ...depth,
        ]) *
          folds.length >
          firstCacheSize,
    ),
  );
  return { ...chooseBlocks(nest, laneLoop, sizes, machine), prefetched };
}

/** Returns the size of the tile along each loop: some vectors, times some rows along one or two loops. */
function chooseTile(nest: Nest, fold: Fold, laneLoop: number, machine: Machine): number[] {
  const { loops } = nest;
  const { lanes, registers } = machine;
  const { pointers, primitives } = workOf(nest, fold.operands);
  const operations = primitives + fold.reducer.formula.cost;
  const { count: width, steps: alongLanes } = loops[laneLoop]!;
  const rowLoops = range(loops.length).filter((loop) => loop !== laneLoop);
  const moves = (loop: number, pointer: number): boolean => loops[loop]!.steps[pointer] !== 0;

  const footprints = new Map(
    pointers.map((pointer) => [pointer, footprintOf(pointer, [loops[laneLoop]!, ...fold.depth])]),
  );

  /** The cycles of one step of the depth. A chain can take a step every four cycles. */
  function stepCycles(vectors: number, rows: number, rowLoop: number | undefined): number {
    let [loading, streaming] = [0, 0];
    for (const pointer of pointers) {
      const stride = alongLanes[pointer]!;
      const ownRows = rowLoop !== undefined && moves(rowLoop, pointer) ? rows : 1;
      const count = (stride ? vectors : 1) * ownRows;
      loading += count * accessCycles(stride, lanes);
      // Whole vectors tend to come from the second cache.
      if (stride !== 0 && footprints.get(pointer)! * ownRows > firstCacheSize)
        streaming += (count * lanes) / 16;
    }
    return Math.max((rows * vectors * operations) / 2, loading, 4) + loading / 4 + streaming;
  }

  let best = { cycles: Infinity, sizes: loops.map(() => 1) };
  function consider(sizes: number[], rowLoop?: number): void {
    const tiles = pieces(width, sizes[laneLoop]!).flatMap(([columns, times]) =>
      rowLoops
        .map((loop) => pieces(loops[loop]!.count, sizes[loop]!))
        .reduce(
          (all, next) => all.flatMap(([a, m]) => next.map(([b, n]): Piece => [a * b, m * n])),
          [[1, times]],
        )
        .map(([rows, count]) => count * stepCycles(Math.ceil(columns / lanes), rows, rowLoop)),
    );
    const cycles = sumOf(tiles) * (evictsItself(loops, sizes, laneLoop, pointers) ? 1.5 : 1);
    // Of equal tiles, that whose rows are nearest to one another wins.
    if (cycles <= best.cycles) best = { cycles, sizes };
  }

  for (const vectors of range(Math.min(8, Math.ceil(width / lanes))).map((count) => count + 1)) {
    const sizes = loops.map(() => 1).with(laneLoop, vectors * lanes);
    const totals = operations === 1 ? registers - vectors - 1 : Math.min(8, registers - 7);
    const most = Math.floor(totals / vectors);
    if (most > 0) consider(sizes);
    for (const first of most > 1 ? rowLoops : []) {
      const { count } = loops[first]!;
      // No more than seven rows can share a set of the cache (`evictsItself`).
      for (const size of new Set([
        Math.min(count, most),
        evenPiece(count, most),
        evenPiece(count, Math.min(most, 7)),
        range(most + 1).findLast((divisor) => count % divisor === 0)!,
      ]))
        consider(sizes.with(first, size), first);
      if (2 * count > most) continue;
      const isAlike = (loop: number): boolean =>
        loop !== first &&
        pointers.every((pointer) => moves(loop, pointer) === moves(first, pointer));
      for (const second of rowLoops.filter(isAlike)) {
        const size = evenPiece(loops[second]!.count, Math.floor(most / count));
        consider(sizes.with(first, count).with(second, size), first);
      }
    }
  }
  return best.sizes;
}

type Piece = readonly [size: number, times: number];

function pieces(count: number, size: number): Piece[] {
  const all: Piece[] = [
    [size, Math.floor(count / size)],
    [count % size, 1],
  ];
  return all.filter(([length, times]) => length * times > 0);
}

/** Whether the rows of a tile lie whole pages apart, so that too many of them share a set of the cache. */
function evictsItself(
  loops: readonly Loop[],
  sizes: readonly number[],
  laneLoop: number,
  pointers: readonly number[],
): boolean {
  const page = 1024;
  return pointers.some((pointer) => {
    const clashes = loops.map(({ steps }, loop) => {
      const alignment = Math.min(page, steps[pointer]! & -steps[pointer]!);
      return loop === laneLoop ? 1 : Math.max(1, (sizes[loop]! * alignment) / page);
    });
    return sizeOf(clashes) > 7;
  });
}
