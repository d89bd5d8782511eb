/** A phase's gradient as nodes: the parts that it is joined from, and how they are added. Pure. */
import {
  apply,
  concat,
  narrow,
  type Node,
  reshape,
  scatterAdd,
  withoutReshape,
} from '@lockstep/compiler';
import { type Bounds, elementCount, overlaps, smallestAddend } from '@lockstep/shared';
import type { Typed } from './kernels/rule.ts';

export const floats = (node: Node): Typed => ({ node, dtype: 'float32' });
export const sizeOf = ({ shape }: Node): number => elementCount(shape);
export const lengthOf = (parts: readonly Node[]): number =>
  parts.reduce((sum, part) => sum + sizeOf(part), 0);
const flat = (node: Node): Node => reshape(node, [sizeOf(node)]);

/** What a function returns has the same bits on every processor, even if it is NaN. */
export const canonical = (node: Node): Node =>
  node.kind === 'scatterAdd' ? node : apply('canonicalize', node);

/** The elements of some parts, one after the other. */
export const join = (parts: readonly Node[]): Node =>
  concat(
    parts.map((part) => flat(canonical(part))),
    0,
  );

/** The gradients of the parameters that a flat gradient is joined from, ready to be added to others. */
export function addendsOf(gradient: Node): Node[] {
  const part = withoutReshape(gradient);
  return part.kind === 'concat' && part.shape.length === 1
    ? part.operands.flatMap(addendsOf)
    : [withoutTiny(part)];
}

/**
 * Sets tiny elements to zero. No sum of gradients is then a denormal, so it is the same in generated
 * code, which flushes those, and in the coordinator, which does not. Of an embedding's gradient, the
 * rows are treated before they are added.
 */
function withoutTiny(part: Node): Node {
  if (part.kind !== 'scatterAdd') return apply('flushBelow', part, smallestAddend);
  const [rows, indices] = part.operands as [Node, Node];
  return scatterAdd(canonical(withoutTiny(rows)), indices, part.shape[1]!);
}

/** A range of a gradient. */
export function joinRange(parts: readonly Node[], range: Bounds): Node {
  let end = 0;
  const slices = parts.flatMap((part) => {
    const start = end;
    end += sizeOf(part);
    if (!overlaps({ start, end }, range)) return [];
    const from = Math.max(start, range.start);
    return narrow(flat(canonical(part)), 0, from - start, Math.min(end, range.end) - from);
  });
  return concat(slices, 0);
}

/** A smaller table is filled in less time than a further output takes. */
const smallestSparseTable = 2 ** 15;
/** Unless a table is so many times as large as a shard's rows, the plan adds them faster itself. */
const leastSparseRatio = 16;

/** Whether a part is an embedding's gradient that is better returned as the rows that were looked up. */
const isLargeTable = (part: Node): boolean =>
  part.kind === 'scatterAdd' &&
  part.shape[0] === 1 &&
  sizeOf(part) >= Math.max(smallestSparseTable, leastSparseRatio * sizeOf(part.operands[0]!));

/** The rows and the indices of a sparse part. */
export function rowsOf({ operands: [rows, indices] }: Node): Node[] {
  return [reshape(rows!, rows!.shape.slice(1)), flat(indices!)];
}

/** A sparse part, or the dense ones between two such. */
export interface PartGroup extends Bounds {
  readonly isSparse: boolean;
  /** The indices of the parts. */
  readonly parts: number[];
}

export function groupParts(parts: readonly Node[], mayBeSparse: boolean): PartGroup[] {
  const groups: PartGroup[] = [];
  parts.forEach((part, index) => {
    const isSparse = mayBeSparse && isLargeTable(part);
    const last = groups.at(-1);
    const [start, end] = [last?.end ?? 0, (last?.end ?? 0) + sizeOf(part)];
    if (last === undefined || last.isSparse || isSparse)
      groups.push({ start, end, isSparse, parts: [index] });
    else groups[groups.length - 1] = { ...last, end, parts: [...last.parts, index] };
  });
  return groups;
}
