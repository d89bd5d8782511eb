/**
 * Pads tensors with zeros as they are loaded, for `fuse.ts`. On a GPU, to test two indices costs less
 * than to write the borders of an image, or to copy one that is padded in several ways.
 */
import { findReaders, type Graph } from '../../graph/graph.ts';
import { type Node, type NodeOf, uniformWord } from '../../graph/node.ts';
import { sumOf } from '../../graph/shape.ts';
import { type Expression, load } from '../../ir/expression.ts';
import { type Layout, reshapeLayout } from '../../ir/layout.ts';
import type { Value, Values } from './values.ts';

const isZero = (node: Node): boolean => uniformWord(node) === 0;

/** For each element of a concatenation, its index along the axis, in the one part that is not zero. */
function indexLayout({ operands, axis, shape }: NodeOf<'concat'>): Layout {
  const inner = operands.findIndex((part) => !isZero(part));
  return {
    buffer: { kind: 'axis', size: operands[inner]!.shape[axis]! },
    offset: 0 - sumOf(operands.slice(0, inner).map((part) => part.shape[axis]!)),
    strides: shape.map((_, each) => Number(each === axis)),
  };
}

/** Returns the test whether a concatenation only pads a tensor, along an axis that its readers keep. */
export function createPaddingTest(graph: Graph): (node: NodeOf<'concat'>) => boolean {
  const readers = findReaders(graph);
  const keepsAxis = (node: NodeOf<'concat'>, { kind, shape }: Node): boolean =>
    kind !== 'reshape' || reshapeLayout(indexLayout(node), node.shape, shape) !== undefined;
  return (node) =>
    node.operands.filter((part) => !isZero(part)).length === 1 &&
    readers.get(node)!.every((reader) => keepsAxis(node, reader));
}

/** The value of a concatenation that has passed that test. */
export function padLoad(node: NodeOf<'concat'>, parts: readonly Value[], values: Values): Value {
  const { operands, axis, shape } = node;
  const inner = operands.findIndex((part) => !isZero(part));
  const value = parts[inner]!;
  const read = (): Expression => values.expressionOf(value, operands[inner]!.shape);
  values.store(value);
  const present = read();
  // The proof of bounds takes each bound for another axis.
  if (present.kind !== 'load' || present.bounds.some(({ layout }) => layout.strides[axis] !== 0))
    values.copy(value);
  const { layout, bounds } = read() as Extract<Expression, { kind: 'load' }>;
  const bound = { layout: indexLayout(node), stride: layout.strides[axis]! };
  const offset = layout.offset + bound.layout.offset * bound.stride;
  return { shape, expression: load({ ...layout, offset }, [...bounds, bound]) };
}
