/**
 * Transposes a factor of a product where that pays, for `fuse.ts`. The lanes of a vector lie along one
 * axis of the result, and each factor should be contiguous or constant along it. With a transposed
 * matrix, or with fewer channels than lanes, that may hold for no long axis.
 */
import { type Layout, temporary, viewLayout } from '../../ir/layout.ts';
import type { Machine } from '../../ir/machine.ts';
import { nestFor, type NestOp, type Op } from '../../ir/nest.ts';
import { load, type Expression } from '../../ir/expression.ts';
import { findReaders, type Graph } from '../../graph/graph.ts';
import type { Node, NodeOf } from '../../graph/node.ts';
import { range, sizeOf, sumOf } from '../../graph/shape.ts';
import { chooseLaneLoop } from '../cycles.ts';

/** A copy of a tensor in which another axis is contiguous. It is made when it is first chosen. */
interface Transposed {
  readonly layout: Layout;
  readonly op: NestOp;
  /** The cycles of the copy, divided among the folds that could use it. */
  readonly cycles: number;
  isMade: boolean;
}

/** Returns the function that gives a fold its best operands. `layoutOf` gives a node in memory. */
export function createOrienter(
  graph: Graph,
  machine: Machine,
  ops: Op[],
  layoutOf: (node: Node) => Layout,
): (node: NodeOf<'fold'>, expression: Expression) => Expression {
  const readers = findReaders(graph);
  const copies = new Map<Node, Transposed[]>();

  function transposed(source: Node, axis: number): Transposed {
    const { shape } = source;
    const known = copies.get(source) ?? copies.set(source, []).get(source)!;
    if (known[axis] !== undefined) return known[axis];
    const moved = temporary([...shape.toSpliced(axis, 1), shape[axis]!]);
    const layout = { ...moved, strides: moved.strides.slice(0, -1).toSpliced(axis, 0, 1) };
    const op = nestFor(layout, shape, load(layoutOf(source)));
    const views = readers.get(source)!.filter(({ kind }) => kind === 'view');
    const uses = sumOf(views.map((view) => readers.get(view)!.length));
    const cycles = chooseLaneLoop(op.nest, machine).cycles / uses;
    return (known[axis] = { layout, op, cycles, isMade: false });
  }

  return (node, expression) => {
    // No copy pays for a sum, or for a product that takes less than a cycle for each vector.
    if (expression.operands.length < 2) return expression;
    const { shape } = node;
    const result = temporary(shape);
    const cyclesOf = (each: Expression): number =>
      chooseLaneLoop(nestFor(result, shape, each).nest, machine).cycles;
    const plain = { expression, needed: [] as Transposed[], cycles: cyclesOf(expression) };
    const vectors = sizeOf(node.operands[0]!.shape) / machine.lanes;
    if (plain.cycles < vectors) return expression;

    const candidates = range(shape.length).map((axis) => {
      const needed: Transposed[] = [];
      const operands = expression.operands.map((operand, index) => {
        const view = node.operands[index]!;
        if (operand.kind !== 'load' || view.kind !== 'view') return operand;
        if ([0, 1].includes(operand.layout.strides[axis]!) || view.axes[axis]!.step !== 1)
          return operand;
        needed.push(transposed(view.operands[0]!, view.axes[axis]!.source));
        return load(viewLayout(needed.at(-1)!.layout, view));
      });
      if (needed.length === 0) return plain;
      const copying = sumOf(needed.map(({ cycles, isMade }) => (isMade ? 0 : cycles)));
      const oriented = { ...expression, operands };
      return { expression: oriented, needed, cycles: copying + cyclesOf(oriented) };
    });
    const best = candidates.reduce(
      (least, each) => (each.cycles < least.cycles ? each : least),
      plain,
    );
    for (const copy of best.needed) {
      if (!copy.isMade) ops.push(copy.op);
      copy.isMade = true;
    }
    return best.expression;
  };
}
