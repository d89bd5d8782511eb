import { along, fold, type Node, repeated, view, type ViewAxis } from '../graph/node.ts';
import { inBlocks } from './blocks.ts';
import { broadcastShape } from './movement.ts';
import { reducers } from './reductions.ts';

/** A product with no more columns, such as a discriminator's last layer, is cut as if it had so many results. */
const fewColumns = 16;
const assumedResults = 2 ** 15;

/**
 * Multiplies matrices, whose leading axes broadcast. Each element is one chain of fused
 * multiply-adds along the inner axis, or the sum of a few `inBlocks`. A row does not depend on how
 * many others there are, unless `a` is transposed, as for the gradient of a weight.
 */
export function matMul(a: Node, b: Node, transposesA = false, transposesB = false): Node {
  const batch = broadcastShape(a.shape.slice(0, -2), b.shape.slice(0, -2));
  const axisOf = ({ shape }: Node, fromEnd: number): ViewAxis =>
    along(shape.length - fromEnd, shape.at(-fromEnd)!);
  const batchOf = (x: Node): ViewAxis[] =>
    batch.map((size, axis) => {
      const fromEnd = batch.length + 2 - axis;
      return (x.shape.at(-fromEnd) ?? 1) === 1 ? repeated(size) : axisOf(x, fromEnd);
    });
  const [rows, depthOfA] = transposesA
    ? [axisOf(a, 1), axisOf(a, 2)]
    : [axisOf(a, 2), axisOf(a, 1)];
  const [depthOfB, columns] = transposesB
    ? [axisOf(b, 1), axisOf(b, 2)]
    : [axisOf(b, 2), axisOf(b, 1)];
  const factors = [
    view(a, [...batchOf(a), rows, repeated(columns.size), depthOfA]),
    view(b, [...batchOf(b), repeated(rows.size), columns, depthOfB]),
  ];
  const product = fold(reducers.dot, factors, 1);
  if (transposesA) return inBlocks(product);
  return columns.size <= fewColumns ? inBlocks(product, assumedResults) : product;
}
