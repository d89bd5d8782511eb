/**
 * Cuts a product C = A B into tiles, and gets a kernel for each size of tile. The rows of A and C,
 * and the shared axis, may each be several axes of a tensor, with any strides. B is a matrix that
 * `kernels.packPanels` has packed.
 */
import { compileKernels, instantiateOver } from '@lockstep/shared';
import { createLruCache } from '../../../recording/lru-cache.ts';
import { type Accumulation, generateTileKernel, type TileKernel } from './tile-kernel.ts';

/** A tile's sums and the factors of one step fit into a processor's 16 vector registers. */
const tileRows = 4;
/** The columns of a tile, and of a panel of B (`shared/assembly/copies.ts`). */
export const panelColumns = 8;
const mostKernels = 1024;

/** An axis, with its strides: floats for A and C, and rows for B. */
export interface Axis {
  readonly count: number;
  readonly a: number;
  readonly b?: number;
  readonly c?: number;
}

export interface StridedProduct {
  /** Where the product begins, in the units of the strides. */
  readonly start: { readonly a: number; readonly b: number; readonly c: number };
  /** The axes of A and C. */
  readonly rowAxes: readonly Axis[];
  /** The axes of A and B. Products are added in their order, the last axis fastest. */
  readonly sharedAxes: readonly Axis[];
  /** The size of the whole packed matrix B. */
  readonly packedRows: number;
  readonly columns: number;
  readonly accumulation: Accumulation;
}

/** Computes with the operands at these addresses. */
export type RunProduct = (a: number, b: number, c: number) => void;
export type PlanProduct = (product: StridedProduct) => RunProduct;

type Kernel = (...addressesAndCounts: number[]) => void;

/** `count` tiles of `size` rows or columns, from row or column `first` on. */
interface Tiles {
  readonly first: number;
  readonly size: number;
  readonly count: number;
}

/**
 * Returns the function that plans products in a WebAssembly memory. Rows are computed from first to
 * last, and panels from last to first. So where rows of C overlap, an element gets the sums of its
 * rows in their order.
 */
export function createProductPlanner(memory: object): PlanProduct {
  const kernels = createLruCache<Kernel>(mostKernels);
  const compile = (kernel: TileKernel): Kernel =>
    kernels.get(JSON.stringify(kernel), () => {
      const module = compileKernels(generateTileKernel(kernel));
      return (instantiateOver(module, memory) as { run: Kernel }).run;
    });
  return (product) => {
    const { rowAxes, sharedAxes, columns } = product;
    if ([...rowAxes, ...sharedAxes].some(({ count }) => count === 0)) return () => {};
    const tiled = rowAxes.reduce((best, axis) => (wasteOf(axis) < wasteOf(best) ? axis : best));
    const calls = cut(tiled.count, tileRows)
      .flatMap((rows) =>
        cut(columns, panelColumns)
          .toReversed()
          .map((panels) => planCall(product, tiled, rows, panels)),
      )
      .map(({ kernel, ...call }) => ({ ...call, run: compile(kernel) }));
    return (a, b, c) => {
      for (const { run, start, counts } of calls)
        run(a + 4 * start.a, b + 4 * start.b, c + 4 * start.c, ...counts);
    };
  };
}

/** Tiles for each row, if an axis is cut into tiles: a small one takes nearly as long as a full one. */
const wasteOf = ({ count }: Axis): number => Math.ceil(count / tileRows) / count;

/** Cuts a length into full tiles, and a smaller one for the rest. */
function cut(length: number, size: number): Tiles[] {
  const rest = length % size;
  return [
    { first: 0, size, count: (length - rest) / size },
    { first: length - rest, size: rest, count: 1 },
  ].filter((tiles) => tiles.size * tiles.count > 0);
}

/** Plans the call that computes all tiles of one size. Their rows lie along the axis `tiled`. */
function planCall(
  { start, rowAxes, sharedAxes, packedRows, accumulation }: StridedProduct,
  tiled: Axis,
  rows: Tiles,
  panels: Tiles,
) {
  const { a, c = 0 } = tiled;
  const overRows = { count: rows.count, a: tileRows * a, c: tileRows * c };
  const overPanels = { count: panels.count, a: 0, b: -packedRows, c: -panelColumns };
  // A panel stays in the cache while the last axis passes.
  const outer = rowAxes
    .map((axis) => (axis === tiled ? overRows : axis))
    .toSpliced(-1, 0, overPanels);
  const stridesOf = (axis: Axis) => ({ a: axis.a, b: (axis.b ?? 0) * panels.size, c: axis.c ?? 0 });
  const kernel: TileKernel = {
    rows: rows.size,
    rowStrides: { a, c },
    columns: panels.size,
    outer: outer.map(stridesOf),
    summing: sharedAxes.map(stridesOf),
    accumulation,
  };
  const lastPanel = panels.first + (panels.count - 1) * panelColumns;
  return {
    kernel,
    counts: [...outer, ...sharedAxes].map(({ count }) => count),
    start: {
      a: start.a + rows.first * a,
      b: lastPanel * packedRows + start.b * panels.size,
      c: start.c + rows.first * c + lastPanel,
    },
  };
}
