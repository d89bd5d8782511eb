/** The nests of `gather` and `scatterAdd`, for `fuse.ts`. Each goes through the indices, and then along a row. */
import { reportFields } from '../../ir/kernel.ts';
import { type Buffer, type Layout, reshapeLayout, temporary } from '../../ir/layout.ts';
import {
  createNest,
  type Assignment,
  type Lookup,
  mergeLoops,
  nestFor,
  type Op,
} from '../../ir/nest.ts';
import { load, type Expression } from '../../ir/expression.ts';
import type { Node } from '../../graph/node.ts';
import { type Shape, sizeOf } from '../../graph/shape.ts';
import { formulas } from '../../operators/elementwise.ts';
import type { Home } from './homes.ts';
import { hasFold, inMemory, type Value, type Values } from './values.ts';

const report: Buffer = { kind: 'report', size: reportFields.length };

/** The first row of a table [batch, height, width], for each index. */
const firstRows = (tables: Layout): Layout => ({ ...tables, strides: tables.strides.with(1, 0) });

export function createLookups(ops: Op[], values: Values) {
  const placeFor = ({ shape }: Node, home: Home | undefined): Layout =>
    (home && reshapeLayout(home.layout, home.shape, shape)) ?? temporary(shape);

  /** The index of each element of the rows [batch, count, width]. */
  function spread(indices: Value, shape: Shape): Layout {
    const layout = values.layoutOf(indices, shape.slice(0, 2));
    return { ...layout, strides: [...layout.strides, 0] };
  }

  /** `shape` may split the axes of the rows, whose `width` is then the product of its last ones. */
  function push(
    [result, index]: readonly [Layout, Layout],
    expression: Expression,
    [shape, width]: readonly [Shape, number],
    lookup: Omit<Lookup, 'pointers'>,
  ): void {
    const noted = { buffer: report, offset: 0, strides: shape.map(() => 0) };
    const { nest, places } = createNest(result, shape, expression, [index, noted]);
    // A gather loads nothing else, and a sum begins with the table.
    const { pointer: table } = nest.assignments[0] as Extract<Assignment, { kind: 'load' }>;
    const isOuter = (axis: number): boolean => sizeOf(shape.slice(axis)) > width;
    const rows = {
      loops: mergeLoops(nest.loops.filter((_, axis) => isOuter(axis))),
      lookup: { ...lookup, pointers: { table, index: 1, report: 2 } },
    };
    const loops = mergeLoops(nest.loops.filter((_, axis) => !isOuter(axis)));
    ops.push({ nest: { ...nest, loops, rows }, places });
  }

  return {
    gather(node: Node, tables: Value, indices: Value, home: Home | undefined): Value {
      const { shape } = node;
      const [, height, width] = node.operands[0]!.shape as [number, number, number];
      const source = values.layoutOf(tables, node.operands[0]!.shape);
      const result = placeFor(node, home);
      const lookup = { operation: 'gather', height, stride: source.strides[1]! } as const;
      push([result, spread(indices, shape)], load(firstRows(source)), [shape, width], lookup);
      return inMemory(result, shape);
    },

    scatterAdd(node: Node, rows: Value, indices: Value, home: Home | undefined): Value {
      const [, height, width] = node.shape as [number, number, number];
      const result = placeFor(node, home);
      if (hasFold(rows)) values.store(rows);
      const layouts = [firstRows(result), spread(indices, node.operands[0]!.shape)];
      const inOwnShape = layouts.map((each) =>
        reshapeLayout(each, node.operands[0]!.shape, rows.shape),
      );
      const keepsShape =
        inOwnShape.every((each) => each !== undefined) && hasRows(rows.shape, width);
      const shape = keepsShape ? rows.shape : node.operands[0]!.shape;
      const [target, index] = (keepsShape ? inOwnShape : layouts) as [Layout, Layout];
      const operands = [load(target), values.expressionOf(rows, shape)];
      const sum: Expression = { kind: 'apply', formula: formulas.add, operands };
      const lookup = { operation: 'scatterAdd', height, stride: result.strides[1]! } as const;
      ops.push(nestFor(result, node.shape, { kind: 'word', word: 0, operands: [] }));
      push([target, index], sum, [shape, width], lookup);
      return inMemory(result, node.shape);
    },
  };
}

/** Whether some last axes of a shape make up a row of this width. */
const hasRows = (shape: Shape, width: number): boolean =>
  [...shape.keys(), shape.length].some((axis) => sizeOf(shape.slice(axis)) === width);
