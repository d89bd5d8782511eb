/**
 * A nest of loops that writes one tensor. It reaches memory through numbered *pointers*, of which
 * number 0 is the result. It holds no address, so that equal nests share their code.
 */
import type { Formula } from '../graph/formula.ts';
import type { Node, Reducer } from '../graph/node.ts';
import { type Shape, sizeOf } from '../graph/shape.ts';
import type { Layout, Place } from './layout.ts';
import { type Bound, type Expression, foldsOf } from './expression.ts';

export interface Loop {
  readonly count: number;
  /** For each pointer, by how many elements an iteration moves it. */
  readonly steps: readonly number[];
  /** The steps within a tile, if they are others: a packed factor lies tile by tile (`pack.ts`). */
  readonly stepsInTile?: readonly number[];
}

/** The iterations of loops that lie within one another. */
export const countOf = (loops: readonly Loop[]): number => sizeOf(loops.map(({ count }) => count));

/** A `Bound`, whose index is the offset of a pointer. */
export interface PointerBound extends Pick<Bound, 'stride'> {
  readonly pointer: number;
}

/** An `Expression` as a list. Operands are indices of earlier entries, and the last entry is the result. */
export type Assignment = { readonly operands: readonly number[] } & (
  | { readonly kind: 'word'; readonly word: number }
  | { readonly kind: 'load'; readonly pointer: number; readonly bounds: readonly PointerBound[] }
  | { readonly kind: 'apply'; readonly formula: Formula }
  | { readonly kind: 'fold'; readonly reducer: Reducer; readonly depth: readonly Loop[] }
);

/** Moves a pointer to the row of a table that an index from the data names. */
export interface Lookup {
  readonly operation: 'gather' | 'scatterAdd';
  readonly height: number;
  /** The distance between the table's rows. */
  readonly stride: number;
  readonly pointers: Readonly<Record<'table' | 'index' | 'report', number>>;
}

export interface Nest {
  /** The loops over the result's elements. Their order is free: no element depends on another. */
  readonly loops: readonly Loop[];
  readonly assignments: readonly Assignment[];
  /** If present, `loops` go along one row, and these loops, in their order, through the indices. */
  readonly rows?: { readonly loops: readonly Loop[]; readonly lookup: Lookup };
}

/** A nest, with the place of each of its pointers. */
export interface NestOp extends Pick<Node, 'origin'> {
  readonly nest: Nest;
  readonly places: readonly Place[];
}

/** A call of the host's function `id`. Its result, and then its operands, are contiguous. */
export interface ExternalOp extends Pick<Node, 'origin'> {
  readonly id: number;
  readonly places: readonly Place[];
  /** The elements at each place. */
  readonly sizes: readonly number[];
}

/** What a plan does, one after the other. Each op writes to its first place. */
export type Op = NestOp | ExternalOp;

/** The most pointers of a nest on a CPU: x64 has no more registers to spare. */
export const mostPointers = 12;

interface Pointer {
  readonly layout: Layout;
  /** The fold whose depth moves it. */
  readonly fold: Expression | undefined;
}

/**
 * Makes the nest that writes an expression of this shape. `further` layouts get the pointers behind the
 * result's. The loops are one for each axis, until `mergeLoops`.
 */
export function createNest(
  result: Layout,
  shape: Shape,
  expression: Expression,
  further: readonly Layout[] = [],
): NestOp {
  const pointers = [result, ...further].map((layout): Pointer => ({ layout, fold: undefined }));
  const pointerTo = (layout: Layout, fold: Expression | undefined): number => {
    const found = pointers.findIndex((each) => each.fold === fold && isSame(each.layout, layout));
    return found === -1 ? pointers.push({ layout, fold }) - 1 : found;
  };
  const loopsOf = (counts: Shape, firstAxis: number, fold?: Expression): Loop[] =>
    counts.map((count, axis) => ({
      count,
      steps: pointers.map((each) =>
        fold === undefined || each.fold === fold ? each.layout.strides[firstAxis + axis]! : 0,
      ),
    }));

  /** A fold's loops are known once all pointers are. */
  const entries: (() => Assignment)[] = [];
  const listed = new Map<Expression | undefined, Map<Expression, number>>();
  const list = (part: Expression, fold: Expression | undefined): number => {
    const known = listed.get(fold) ?? listed.set(fold, new Map()).get(fold)!;
    if (known.has(part)) return known.get(part)!;
    const operands = part.operands.map((each) => list(each, part.kind === 'fold' ? part : fold));
    const pointer = part.kind === 'load' ? pointerTo(part.layout, fold) : 0;
    const bounds = (part.kind === 'load' ? part.bounds : []).map(({ layout, stride }) => ({
      pointer: pointerTo(layout, fold),
      stride,
    }));
    entries.push(() => {
      if (part.kind === 'load') return { kind: 'load', pointer, bounds, operands };
      if (part.kind !== 'fold') return { ...part, operands };
      return { ...part, operands, depth: mergeLoops(loopsOf(part.depth, shape.length, part)) };
    });
    return known.set(part, entries.length - 1).get(part)!;
  };
  list(expression, undefined);
  return {
    nest: { loops: loopsOf(shape, 0), assignments: entries.map((entry) => entry()) },
    places: pointers.map(({ layout: { buffer, offset } }) => ({ buffer, offset })),
    origin: (foldsOf(expression)[0] ?? expression).origin,
  };
}

const isSame = (left: Layout, right: Layout): boolean =>
  left.buffer === right.buffer &&
  left.offset === right.offset &&
  left.strides.every((stride, axis) => stride === right.strides[axis]);

/** Joins neighbouring loops that move every pointer as one loop would. The order of iterations stays. */
export function mergeLoops(loops: readonly Loop[]): Loop[] {
  const merged: Loop[] = [];
  for (const inner of loops.filter(({ count }) => count > 1)) {
    const outer = merged.at(-1);
    if (outer?.steps.every((step, pointer) => step === inner.steps[pointer]! * inner.count))
      merged[merged.length - 1] = { count: outer.count * inner.count, steps: inner.steps };
    else merged.push(inner);
  }
  return merged;
}

/** Makes the nest that writes an expression, with as few loops as possible, in the order of the result's memory. */
export function nestFor(result: Layout, shape: Shape, expression: Expression): NestOp {
  const { nest, ...op } = createNest(result, shape, expression);
  const ordered = nest.loops.toSorted((left, right) => right.steps[0]! - left.steps[0]!);
  return { ...op, nest: { ...nest, loops: mergeLoops(ordered) } };
}

/** A text that is equal for nests with equal code. */
export function describeNest({ loops, assignments, rows }: Nest): string {
  const describeLoops = (list: readonly Loop[]): string =>
    list
      .map(({ count, steps, stepsInTile }) => `${count}:${steps.join()}:${stepsInTile?.join()}`)
      .join(' ');
  const described = assignments.map((each) => {
    if (each.kind === 'word') return each.word;
    if (each.kind === 'load')
      return `*${[each, ...each.bounds].map(({ pointer }) => pointer).join()}`;
    if (each.kind === 'apply') return `${each.formula.name}(${each.operands.join()})`;
    const { formula, initial } = each.reducer;
    return `${formula.name}(${each.operands.join()}) from ${initial} ${describeLoops(each.depth)}`;
  });
  return [describeLoops(loops), ...described, rows && JSON.stringify(rows)].join(';');
}
