/**
 * Chooses the order in which the tiles of a fold are computed, for `tile.ts`: the one that fetches
 * least from beyond the second cache.
 */
import { range, sumOf } from '../graph/shape.ts';
import type { Machine } from '../ir/machine.ts';
import { countOf, type Loop, type Nest } from '../ir/nest.ts';
import type { Level, Tiling } from '../ir/tiling.ts';
import { depthOf, evenPiece, type Fold, foldsIn, footprintOf, workOf } from './cycles.ts';

export type Blocks = Pick<Tiling, 'levels' | 'depthBlock'>;

/** `sizes`: those of a tile. */
export function chooseBlocks(
  nest: Nest,
  laneLoop: number,
  sizes: readonly number[],
  machine: Machine,
): Blocks {
  const [fold, ...joined] = foldsIn(nest) as [Fold, ...Fold[]];
  const orders = listOrders(nest, laneLoop, sizes);
  let best = { cycles: Infinity, blocks: { levels: orders[0]! } as Blocks };
  const all = [...nest.loops, ...foldsIn(nest).flatMap(({ depth }) => depth)];
  if (totalFootprint(all) <= machine.cacheSize) return best.blocks;
  const depthBlocks = [undefined, ...(joined.length === 0 ? listDepthBlocks(fold, machine) : [])];
  for (const depthBlock of depthBlocks)
    for (const levels of orders) {
      const blocks = { levels, ...(depthBlock && { depthBlock }) };
      const cycles =
        fetchingCycles(nest, blocks, machine) + resumingCycles(nest, blocks, laneLoop, machine);
      // Simpler ones come first.
      if (cycles < 0.9 * best.cycles) best = { cycles, blocks };
    }
  return best.blocks;
}

/** Sizes of pieces of a loop: all of it, half of it and so on, in whole tiles. */
function halvings(count: number, tileSize: number): number[] {
  const tiles = Math.ceil(count / tileSize);
  return range(Math.ceil(Math.log2(tiles))).map(
    (times) => tileSize * Math.ceil(tiles / 2 ** times),
  );
}

/**
 * In a product, the lanes go along the columns of one factor, which all rows read. Either a block of
 * columns serves all rows, or each strip of columns serves a block of rows.
 */
function listOrders(nest: Nest, laneLoop: number, sizes: readonly number[]): Level[][] {
  const { loops } = nest;
  const levelsOf = (order: readonly number[]): Level[] =>
    order.map((loop) => ({ loop, size: sizes[loop]! }));
  const { pointers } = workOf(nest, foldsIn(nest)[0]!.operands);
  const columns = pointers.find((pointer) => loops[laneLoop]!.steps[pointer] !== 0) ?? 0;
  const others = range(loops.length).filter((loop) => loop !== laneLoop);
  const rows = others.filter((loop) => loops[loop]!.steps[columns] === 0);
  const batch = levelsOf(others.filter((loop) => !rows.includes(loop)));
  const blocksOf = (loop: number): Level[] =>
    halvings(loops[loop]!.count, sizes[loop]!).map((size) => ({ loop, size }));
  const rowByRow = levelsOf([...rows, laneLoop]);
  if (rows.length === 0) return [[...batch, ...rowByRow]];
  return [
    [...batch, ...rowByRow],
    ...blocksOf(laneLoop)
      .slice(1)
      .map((block) => [...batch, block, ...rowByRow]),
    ...blocksOf(rows[0]!).map((block) => [...batch, block, ...levelsOf([laneLoop, ...rows])]),
  ];
}

/** Blocks of about `shortestDepthBlock` steps, of twice as many, and so on. The longest comes first. */
function listDepthBlocks(fold: Fold, { shortestDepthBlock }: Machine): Level[] {
  const { depth } = fold;
  const sizeFrom = (loop: number): number => countOf(depth.slice(loop));
  const doublings = Math.ceil(Math.log2(depthOf(fold) / shortestDepthBlock));
  return range(Math.min(5, Math.max(0, doublings)))
    .toReversed()
    .map((times) => {
      const wanted = shortestDepthBlock * 2 ** times;
      const loop = depth.findLastIndex((_, at) => sizeFrom(at) > wanted);
      return { loop, size: evenPiece(depth[loop]!.count, Math.floor(wanted / sizeFrom(loop + 1))) };
    });
}

/** The loops of a depth, as far as one of its blocks has them. */
const withinBlock = (depth: readonly Loop[], block: Level | undefined): Loop[] =>
  depth.map((loop, at) =>
    block === undefined || at > block.loop
      ? loop
      : { ...loop, count: at === block.loop ? block.size : 1 },
  );

const totalFootprint = (loops: readonly Loop[]): number =>
  sumOf(loops[0]!.steps.map((_, pointer) => footprintOf(pointer, loops)));

/**
 * If one iteration of a loop fits into the cache, the whole loop fetches each element once. The loops
 * around it fetch all of that again. An element takes about a cycle.
 */
function fetchingCycles(
  nest: Nest,
  { levels, depthBlock }: Blocks,
  { cacheSize }: Machine,
): number {
  const depths = foldsIn(nest).flatMap(({ depth }) => depth);
  const inBlock = withinBlock(depths, depthBlock);
  let outer = { loops: [...nest.loops, ...depths], times: 1 };
  let inner = { loops: [...nest.loops, ...inBlock], times: countOf(depths) / countOf(inBlock) };
  for (const { loop, size } of levels) {
    if (totalFootprint(inner.loops) <= cacheSize) break;
    const { count, steps } = inner.loops[loop]!;
    const loops = inner.loops.with(loop, { count: Math.min(count, size), steps });
    [outer, inner] = [inner, { loops, times: inner.times * Math.ceil(count / size) }];
  }
  const fetched = totalFootprint(inner.loops) <= cacheSize ? outer : inner;
  return fetched.times * totalFootprint(fetched.loops);
}

/** Between two blocks of the depth, the totals are stored and loaded, and the loops begin anew. */
function resumingCycles(
  nest: Nest,
  { depthBlock }: Blocks,
  laneLoop: number,
  { lanes, resumeCycles }: Machine,
): number {
  if (depthBlock === undefined) return 0;
  const [{ depth }] = foldsIn(nest) as [Fold];
  const blocks = countOf(depth) / countOf(withinBlock(depth, depthBlock));
  const isScattered = nest.loops[laneLoop]!.steps[0] !== 1;
  return ((blocks + 1) * countOf(nest.loops) * resumeCycles) / (isScattered ? 3 : lanes);
}
