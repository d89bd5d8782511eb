/**
 * How a warp multiplies what lies in shared memory: with chains of fused multiply-adds, or on tensor
 * cores. Each way has its own layout of a factor, so that a warp's reads go to different banks.
 */
import { wordOf } from '../graph/primitives.ts';
import { range } from '../graph/shape.ts';
import { writeWord } from './formulas.ts';
import { fixed, type Index, plus } from './indices.ts';
import { type KernelWriter, warpSize } from './kernel.ts';
import { widestVector } from './memory.ts';
import type { GpuTile } from './tiles.ts';

/** One stage of a factor in shared memory. Its *lines* are the product's rows, or its columns. */
export interface SharedLayout {
  /** Whether the steps of a line are neighbours, and not the lines of a step. */
  readonly isDeep: boolean;
  readonly size: number;
  readonly lineStride: number;
  /** The offset of the steps with this number, if the depth is counted in vectors of `width`. */
  readonly ofSteps: (number: Index, width: number) => Index;
}

export interface Multiplier {
  readonly layouts: readonly SharedLayout[];
  /** Adds so many steps to the totals. `starts` has the offset of each factor's stage. */
  readonly multiply: (starts: readonly Index[], steps: number) => void;
  /** The registers of this thread's results, with the row and the column of each in the block's tile. */
  readonly totals: readonly {
    readonly register: string;
    readonly row: Index;
    readonly column: Index;
  }[];
}

/** A warp's lanes are 8 *groups* of 4 *members*, as tensor cores see them. */
const [groupCount, memberCount] = [8, 4];

function locateThread({ indices, thread }: KernelWriter, { block, warp }: GpuTile) {
  const [number, lane] = indices.divide(thread, warpSize);
  const [group, member] = indices.divide(lane, memberCount);
  const corner = indices
    .divide(number, block[1] / warp[1])
    .map((each, side) => indices.multiplyAdd(each, warp[side]!));
  return { group, member, corner };
}

/**
 * Deals the lines of a warp to `takers`, and returns those of one. Where lines are neighbours in shared
 * memory, a taker gets whole vectors of them.
 */
function dealLines(
  { indices }: KernelWriter,
  first: Index,
  count: number,
  taker: Index,
  takers: number,
  isDeep: boolean,
): Index[] {
  const width = isDeep ? 1 : Math.min(widestVector, count / takers);
  const own = indices.multiplyAdd(taker, width, first);
  return range(count / takers).map((at) => plus(own, (at % width) + (at - (at % width)) * takers));
}

/** Returns, for each of `lines`, the registers of some steps. */
function readLines(
  { indices, memory, tiles }: KernelWriter,
  { lineStride }: SharedLayout,
  start: Index,
  lines: readonly Index[],
  steps: readonly Index[],
): string[][] {
  const accesses = lines.flatMap((line) =>
    steps.map((step) => ({
      at: indices.multiplyAdd(start, 1, indices.multiplyAdd(line, lineStride, step)),
    })),
  );
  const registers = memory.load(tiles, accesses);
  return lines.map((_, at) => registers.slice(at * steps.length, (at + 1) * steps.length));
}

/** A thread has one chain for each of its results, with the bits of a CPU. */
export function openChains(
  kernel: KernelWriter,
  tile: GpuTile,
  areDeep: readonly boolean[],
): Multiplier {
  const { writer, indices } = kernel;
  const layouts = areDeep.map((isDeep, side): SharedLayout => {
    const [lineStride, stepStride] = isDeep ? [tile.depth + 4, 1] : [1, tile.block[side]! + 8];
    const size = isDeep ? tile.block[side]! * lineStride : tile.depth * stepStride;
    return {
      isDeep,
      size,
      lineStride,
      ofSteps: (number, width) => indices.multiplyAdd(number, width * stepStride),
    };
  });
  const { group, member, corner } = locateThread(kernel, tile);
  const lines = [
    dealLines(kernel, corner[0]!, tile.warp[0], group, groupCount, areDeep[0]!),
    dealLines(kernel, corner[1]!, tile.warp[1], member, memberCount, areDeep[1]!),
  ] as const;
  const totals = lines[0].map((row) =>
    lines[1].map((column) => ({ row, column, register: writer.compute('r', 'mov.b32', 0) })),
  );
  return {
    layouts,
    totals: totals.flat(),
    multiply(starts, count) {
      for (let first = 0; first < count; first += widestVector) {
        // Steps beyond the depth are left out, since adding their zeros would turn -0 into +0.
        const steps = range(Math.min(widestVector, count - first));
        const [a, b] = layouts.map((layout, side) =>
          readLines(
            kernel,
            layout,
            starts[side]!,
            lines[side]!,
            steps.map((step) => layout.ofSteps(fixed(first + step), 1)),
          ),
        );
        for (const step of steps)
          totals.forEach((row, i) =>
            row.forEach(({ register }, j) =>
              writer.line(
                `fma.rn.ftz.f32 ${register}, ${a![i]![step]}, ${b![j]![step]}, ${register}`,
              ),
            ),
          );
      }
    },
  };
}

/** Tensor cores take the depth in slabs of so many steps, of which each member has four neighbours. */
const slab = 16;

/**
 * Tensor cores drop the last 13 bits of a factor, which would shrink every product. Times this number, it
 * grows by half of what they drop, on average. Unlike an addition to its bits, that keeps every NaN, and
 * a number that needs none of those bits stays exact.
 */
const roundingUp = 1 + Math.LN2 * 2 ** -11;

/** A warp multiplies pieces of 16 rows, 8 columns and 8 steps. Every tile groups the steps alike. */
export function openTensorCores(
  kernel: KernelWriter,
  tile: GpuTile,
  areDeep: readonly boolean[],
): Multiplier {
  const { writer, indices } = kernel;
  const { multiplyAdd, divide } = indices;
  const { group, member, corner } = locateThread(kernel, tile);
  const strides = areDeep.map((isDeep, side) => {
    const [lines, padded] = [tile.block[side]!, tile.block[side]! + 8];
    return isDeep
      ? { line: slab, slab: (lines + 1) * slab, member: memberCount, step: 1 }
      : { line: 1, slab: slab * padded, member: padded, step: memberCount * padded };
  });
  const layouts = strides.map((stride, side): SharedLayout => ({
    isDeep: areDeep[side]!,
    size: (tile.depth / slab) * stride.slab,
    lineStride: stride.line,
    ofSteps(number, width) {
      const [ofSlab, inSlab] = divide(number, slab / width);
      const [ofMember, own] = divide(inSlab, memberCount / width);
      return multiplyAdd(
        ofSlab,
        stride.slab,
        multiplyAdd(ofMember, stride.member, multiplyAdd(own, width * stride.step)),
      );
    },
  }));
  const linesOf = (side: number, taker: Index): Index[] =>
    dealLines(kernel, corner[side]!, tile.warp[side]!, taker, groupCount, areDeep[side]!);
  const lines = [linesOf(0, group), linesOf(1, group)] as const;
  // A thread gets the results of its group's rows, in the columns that two other groups have read.
  const columns = [0, 1].map((next) => linesOf(1, multiplyAdd(member, 2, fixed(next))));
  const totals = lines[0].map((row) =>
    lines[1].map((_, j) =>
      columns.map((own) => ({ row, column: own[j]!, register: writer.compute('r', 'mov.b32', 0) })),
    ),
  );
  const factor = writeWord(writer, wordOf(roundingUp));
  return {
    layouts,
    totals: totals.flat(2),
    multiply(starts, count) {
      for (const at of range(Math.ceil(count / slab))) {
        const [a, b] = strides.map((stride, side) => {
          const first = multiplyAdd(member, stride.member, fixed(at * stride.slab));
          const steps = range(memberCount).map((step) => plus(first, step * stride.step));
          return readLines(kernel, layouts[side]!, starts[side]!, lines[side]!, steps).map((line) =>
            line.map((value) => writer.compute('r', 'mul.rn.ftz.f32', value, factor)),
          );
        });
        for (const step of [0, 2])
          for (let i = 0; i < a!.length; i += 2)
            b!.forEach((column, j) => {
              const sums = [...totals[i]![j]!, ...totals[i + 1]![j]!].map(
                ({ register }) => register,
              );
              const rows = [step, step + 1].flatMap((each) => [a![i]![each], a![i + 1]![each]]);
              const operands = [sums, rows, column.slice(step, step + 2), sums].map(
                (each) => `{${each.join(', ')}}`,
              );
              writer.line(
                `mma.sync.aligned.m16n8k8.row.col.f32.tf32.tf32.f32 ${operands.join(', ')}`,
              );
            });
      }
    },
  };
}
