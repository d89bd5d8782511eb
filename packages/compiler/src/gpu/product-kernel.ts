/**
 * The kernel of a matrix product, and of what follows it in its nest. A block of threads has a tile of the
 * results. In each turn it multiplies some steps of the depth from shared memory, while the factors of
 * the next turns are copied there. The results pass through shared memory too, so that neighbouring
 * threads finish and store neighbouring ones.
 */
import { range } from '../graph/shape.ts';
import { countOf, type NestOp } from '../ir/nest.ts';
import { chooseVectors, openCopier } from './copy-factor.ts';
import { computeResults, inVectors, splitLoop, unrolled } from './elements.ts';
import { fixed, type Index, type Offsets, plus } from './indices.ts';
import { beginKernel, type Card, type GpuKernel, isAmpere, type KernelWriter } from './kernel.ts';
import { widestVector } from './memory.ts';
import { type Multiplier, openChains, openTensorCores } from './multiply.ts';
import type { Product } from './product.ts';
import { type GpuTile, threadsOf } from './tiles.ts';

/** Where a block's tile lies. */
interface Position {
  /** The offsets of its product within the batch. */
  readonly start: Offsets;
  /** Which tile it is along the rows, and along the columns. */
  readonly tiles: readonly Index[];
}

export function writeProductKernel(
  op: NestOp,
  card: Card,
  product: Product,
  tile: GpuTile,
): GpuKernel {
  const { factors, batch } = product;
  const [down, across] = factors.map(({ side }, at) =>
    Math.ceil(countOf(side) / tile.block[at]!),
  ) as [number, number];
  const kernel = beginKernel(op, card, countOf(batch) * down * across, threadsOf(tile));
  const { indices } = kernel;
  // Blocks that read the same elements run at the same time, as those for the phases of a transposed
  // convolution do: those are the loops that lie between the rows and the columns in the result.
  const firstRows = factors[0].side[0];
  const inner = batch.filter(
    (loop) => op.nest.loops.indexOf(loop) > op.nest.loops.indexOf(firstRows!),
  );
  const outer = batch.filter((loop) => !inner.includes(loop));
  const [ofRows, ofInner] = indices.divide(kernel.block, countOf(inner) * across);
  const [inOuter, row] = indices.divide(ofRows, down);
  const [inInner, column] = indices.divide(ofInner, across);
  const start = indices.offsetsAt(
    inInner,
    inner,
    indices.offsetsAt(inOuter, outer, kernel.start()),
  );
  const position = { start, tiles: [row, column] };
  finishResults(kernel, product, tile, position, multiplyTile(kernel, product, tile, position));
  return kernel.finish();
}

/** Goes through the depth, and returns the totals. */
function multiplyTile(
  kernel: KernelWriter,
  product: Product,
  tile: GpuTile,
  { start, tiles }: Position,
): Multiplier['totals'] {
  const { writer, indices } = kernel;
  const vectors = product.factors.map((factor) => chooseVectors(kernel, product, factor));
  const open = product.isTf32 ? openTensorCores : openChains;
  const { layouts, multiply, totals } = open(
    kernel,
    tile,
    vectors.map(({ isDeep }) => isDeep),
  );
  const copiers = product.factors.map((factor, side) =>
    openCopier(kernel, product, {
      ...vectors[side]!,
      factor,
      layout: layouts[side]!,
      start,
      tile: tiles[side]!,
      lines: tile.block[side]!,
      steps: tile.depth,
    }),
  );
  const depth = countOf(product.depth);
  const turns = Math.ceil(depth / tile.depth);
  const ahead = tile.stages - 1;
  const whenAsynchronous = (text: string): void =>
    void (isAmpere(kernel.card) && writer.line(text));

  /** The offset of each factor in the stage of a turn. */
  function stagesOf(turn: Index): Index[] {
    const first = indices.multiplyAdd(
      indices.divide(turn, tile.stages)[1],
      layouts[0]!.size + layouts[1]!.size,
    );
    return [first, plus(first, layouts[0]!.size)];
  }
  function copy(turn: Index | undefined): () => void {
    const ends =
      turn === undefined ? [] : stagesOf(turn).map((stage, side) => copiers[side]!(turn, stage));
    whenAsynchronous('cp.async.commit_group');
    return () => ends.forEach((end) => end());
  }
  function takeTurn(turn: Index, steps: number, isCopying: boolean): void {
    whenAsynchronous(`cp.async.wait_group ${ahead - 1}`);
    // Now this turn's stage is complete, and no thread reads the last turn's any more.
    writer.line('bar.sync 0');
    const endCopy = copy(isCopying ? plus(turn, ahead) : undefined);
    multiply(stagesOf(turn), steps);
    endCopy();
  }

  for (const turn of range(ahead)) copy(turn < turns ? fixed(turn) : undefined)();
  const wholeTurns = Math.floor(depth / tile.depth);
  indices.repeat(wholeTurns, (turn) => takeTurn(turn, tile.depth, turns > ahead));
  if (wholeTurns < turns) takeTurn(fixed(wholeTurns), depth % tile.depth, false);
  whenAsynchronous('cp.async.wait_group 0');
  writer.line('bar.sync 0');
  return totals;
}

/** The rows that a thread finishes together, so that their loads are under way at the same time. */
const rowsTogether = 4;

/** Computes the rest of the nest from the totals, and stores what lies within the product. */
function finishResults(
  kernel: KernelWriter,
  product: Product,
  tile: GpuTile,
  { start, tiles }: Position,
  totals: Multiplier['totals'],
): void {
  const { writer, indices, memory, threads } = kernel;
  const inShared = (row: Index, column: Index): Index =>
    indices.multiplyAdd(row, tile.block[1] + 4, column);
  memory.store(
    kernel.tiles,
    totals.map(({ row, column }) => ({ at: inShared(row, column) })),
    totals.map(({ register }) => register),
  );
  writer.line('bar.sync 0');

  const [{ side: rows }, { side }] = product.factors;
  const width = (side.at(-1)?.count ?? 1) % widestVector === 0 ? widestVector : 1;
  const columns = inVectors(side, width);
  const lanes = width === 1 ? [] : [splitLoop(side.at(-1)!, width)[1]];
  const vectors = tile.block[1] / width;
  const near = Math.min(threads, vectors);
  const apart = threads / near;
  const together = Math.min(rowsTogether, tile.block[0] / apart);
  const [firstRow, firstVector] = indices.divide(kernel.thread, near);
  const ofFactors = product.factors.flatMap(({ pointers }) => pointers);
  const own = start.map((each, pointer) => (ofFactors.includes(pointer) ? undefined : each));

  indices.repeat(vectors / near, (part) => {
    const vector = indices.multiplyAdd(part, near, firstVector);
    const column = {
      index: indices.multiplyAdd(tiles[1]!, vectors, vector),
      count: countOf(columns),
      stride: 0,
    };
    const ofColumn = indices.offsetsAt(indices.clamp(column.index, column.count), columns, own);
    indices.repeat(tile.block[0] / apart / together, (turn) => {
      const elements = range(together).flatMap((at) => {
        const inTile = indices.multiplyAdd(turn, together * apart, plus(firstRow, at * apart));
        const row = {
          index: indices.multiplyAdd(tiles[0]!, tile.block[0], inTile),
          count: countOf(rows),
          stride: 0,
        };
        const first = inShared(inTile, indices.multiplyAdd(vector, width));
        return unrolled(
          indices.offsetsAt(indices.clamp(row.index, row.count), rows, ofColumn),
          lanes,
        ).map((offsets, lane) => ({
          offsets,
          total: { at: plus(first, lane) },
          conditions: [column, row],
        }));
      });
      const known = new Map([
        [
          product.fold,
          memory.load(
            kernel.tiles,
            elements.map(({ total }) => total),
          ),
        ],
      ]);
      const results = computeResults(
        kernel,
        elements.map(({ offsets }) => offsets),
        known,
      );
      memory.store(
        kernel.spaceOf(0),
        elements.map(({ offsets, conditions }) => ({ at: offsets[0]!, conditions })),
        results,
      );
    });
  });
}
