import { along, fold, type Node, repeated, view, type ViewAxis } from '../graph/node.ts';
import { broadcastShape } from './movement.ts';
import { reducers } from './reductions.ts';

/**
 * Multiplies matrices, whose leading axes broadcast. Each element is one chain of fused
 * multiply-adds along the inner axis, so a row does not depend on how many others there are.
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
  return fold(reducers.dot, factors, 1);
}
