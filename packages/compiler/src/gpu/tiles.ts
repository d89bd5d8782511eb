/** The ways to divide a product among blocks and warps. None of them changes a bit. */
import { type Card, isAmpere, warpSize } from './kernel.ts';
import { countOf } from '../ir/nest.ts';
import type { Product } from './product.ts';

/** Rows and columns. */
type Sides = readonly [number, number];

export interface GpuTile {
  /** The results of a block of threads. */
  readonly block: Sides;
  /** The results of each of its warps. */
  readonly warp: Sides;
  /** The steps of the depth that the block takes in one turn. */
  readonly depth: number;
  /** The turns for which shared memory has room: one is multiplied while the next are copied. */
  readonly stages: number;
}

const areaOf = ([rows, columns]: Sides): number => rows * columns;

export const threadsOf = ({ block, warp }: GpuTile): number =>
  (warpSize * areaOf(block)) / areaOf(warp);

export const describeTile = ({ block, warp, depth, stages }: GpuTile): string =>
  `${block.join('x')} by ${warp.join('x')}, ${stages} x ${depth} deep`;

const blockSides = [16, 32, 64, 128, 256];
const warpTiles: readonly Sides[] = [
  [16, 8],
  [16, 16],
  [32, 16],
  [16, 32],
  [32, 32],
  [64, 16],
  [64, 32],
  [32, 64],
  [64, 64],
];

/** All tiles that a product can have on a card, the likeliest first. */
export function tilesFor(product: Product, card: Card): GpuTile[] {
  const sizes = product.factors.map(({ side }) => countOf(side));
  const depth = countOf(product.depth);
  const [rows, columns] = sizes.map((size) =>
    blockSides.filter((side) => side === 16 || side < 2 * size),
  );
  const pipelines = isAmpere(card)
    ? [
        [16, 4],
        [32, 2],
        [32, 3],
      ]
    : [[16, 2]];
  return rows!
    .flatMap((height) => columns!.map((width): Sides => [height, width]))
    .flatMap((block) => warpTiles.map((warp) => ({ block, warp })))
    .flatMap((sides) =>
      pipelines.map(([steps, stages]) => ({ ...sides, depth: steps!, stages: stages! })),
    )
    .filter((tile) => {
      const { block, warp } = tile;
      return (
        block.every((side, at) => side >= warp[at]!) &&
        [64, 128, 256].includes(threadsOf(tile)) &&
        // A chain needs registers for the factors of four steps, beside its total.
        areaOf(warp) <= warpSize * (product.isTf32 ? 128 : 64) &&
        (tile.depth === 16 || depth > 32 * (tile.stages - 1)) &&
        sharedBytesOf(tile, depth) <= card.sharedBytes
      );
    })
    .map((tile) => ({ tile, cycles: estimateCycles(product, tile, card) }))
    .toSorted((left, right) => left.cycles - right.cycles)
    .map(({ tile }) => tile);
}

/** No less than the kernel needs, for its factors and later for its results. */
function sharedBytesOf({ block, depth, stages }: GpuTile, steps: number): number {
  const ofFactors = block.map((side) => Math.max(side * (depth + 4), depth * (side + 8)) + 16);
  const turns = Math.min(stages, Math.ceil(steps / depth));
  return 4 * Math.max(turns * (ofFactors[0]! + ofFactors[1]!), block[0] * (block[1] + 4));
}

/** A rough guess at the time of a multiprocessor. Large products try several tiles on the card. */
function estimateCycles(
  { factors, batch, depth, isTf32 }: Product,
  tile: GpuTile,
  card: Card,
): number {
  const { block, warp } = tile;
  const blocks = factors.reduce(
    (count, { side }, at) => count * Math.ceil(countOf(side) / block[at]!),
    countOf(batch),
  );
  const warps = threadsOf(tile) / warpSize;
  const turns = Math.ceil(countOf(depth) / tile.depth);
  const arithmetic = areaOf(block) / (isTf32 ? 512 : 128);
  const reads = (warps * (warp[0] + warp[1])) / (isTf32 ? 32 : 64);
  const copies = (block[0] + block[1]) / 10;
  const work =
    turns * (tile.depth * (arithmetic + reads + copies) + 10 * warps) +
    areaOf(block) / 6 +
    40 * warps;
  const registers = areaOf(warp) / warpSize + (isTf32 ? 0.75 : 0.5) * (warp[0] + warp[1]) + 30;
  const resident = Math.max(
    1,
    Math.floor(
      Math.min(
        2 ** 16 / (registers * threadsOf(tile)),
        card.sharedBytes / sharedBytesOf(tile, countOf(depth)),
      ),
    ),
  );
  const each = Math.ceil(blocks / card.multiprocessors);
  // A block alone waits for its copies, and keeps at most one scheduler busy with each warp.
  const alone = (1.5 * 4 * work) / Math.min(4, warps) + (turns * 500) / (tile.stages - 1) + 1500;
  return Math.max(each * work, Math.ceil(each / resident) * alone) + 0.1 * each * work;
}
