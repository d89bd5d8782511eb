/** How a nest is cut: into *tiles*, whose elements are in registers together, and into blocks that fit the caches. */
import type { NestOp } from './nest.ts';

/** Goes through a loop in pieces of `size` iterations, and then through what is left. */
export interface Level {
  readonly loop: number;
  readonly size: number;
}

export interface Tiling {
  /** The loop along which the lanes lie. -1 if the nest has no loop. */
  readonly laneLoop: number;
  /** From the outermost on. The last level of each loop gives the tile's size along it. */
  readonly levels: readonly Level[];
  /**
   * If present, the nest has one fold, whose depth is taken in blocks: so many iterations of one of its
   * loops, for all elements. The totals wait in the result, where its formulas find them.
   */
  readonly depthBlock?: Level;
  /** The pointers of a fold that are asked for ahead of their use. */
  readonly prefetched?: readonly number[];
  /** About how long the nest takes. */
  readonly cycles: number;
}

export interface TiledOp extends NestOp {
  readonly tiling: Tiling;
}

export const tileSizeOf = ({ levels }: Tiling, loop: number): number =>
  levels.findLast((level) => level.loop === loop)!.size;
