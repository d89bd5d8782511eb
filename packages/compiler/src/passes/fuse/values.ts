/** The bookkeeping of `fuse.ts`: tensors that are not computed before something needs them in memory. */
import { isContiguous, type Layout, reshapeLayout, temporary } from '../../ir/layout.ts';
import { nestFor, type Op } from '../../ir/nest.ts';
import {
  foldsOf,
  load,
  plainLayoutOf,
  reshapeExpression,
  type Expression,
} from '../../ir/expression.ts';
import type { Shape } from '../../graph/shape.ts';
import type { Home } from './homes.ts';

/**
 * The elements of a node, in their order. `shape` is whichever suits the expression, so a reshape costs
 * nothing here. Once they are in memory, the expression is replaced by a load.
 */
export interface Value {
  shape: Shape;
  expression: Expression;
}

export const inMemory = (layout: Layout, shape: Shape): Value => ({
  shape,
  expression: load(layout),
});

export const hasFold = ({ expression }: Value): boolean => foldsOf(expression).length > 0;

export type Values = ReturnType<typeof createValues>;

/** The functions append to `ops` what they have to compute. */
export function createValues(ops: Op[]) {
  /** Writes a value into new, contiguous memory. */
  function copy(value: Value): void {
    const layout = temporary(value.shape);
    ops.push(nestFor(layout, value.shape, value.expression));
    value.expression = load(layout);
  }

  /** Computes a value, unless it is in memory or a single number. */
  function store(value: Value): void {
    if (value.expression.kind !== 'load' && value.expression.kind !== 'word') copy(value);
  }

  /** A value's expression under this shape. Contiguous memory can take any. */
  function expressionOf(value: Value, shape: Shape): Expression {
    const expression = reshapeExpression(value.expression, value.shape, shape);
    if (expression !== undefined) return expression;
    copy(value);
    return expressionOf(value, shape);
  }

  function layoutOf(value: Value, shape: Shape): Layout {
    if (plainLayoutOf(value.expression) === undefined) copy(value);
    return plainLayoutOf(expressionOf(value, shape))!;
  }

  function contiguousLayoutOf(value: Value): Layout {
    const layout = plainLayoutOf(value.expression);
    if (layout === undefined || !isContiguous(layout, value.shape)) copy(value);
    return layoutOf(value, value.shape);
  }

  /** Writes a value into a home, unless it is there. One that had to be computed is then read from there. */
  function moveInto(value: Value, { layout, shape }: Home): void {
    const present = reshapeExpression(value.expression, value.shape, shape);
    const there = present && plainLayoutOf(present);
    const isThere =
      there?.buffer === layout.buffer &&
      there.offset === layout.offset &&
      shape.every((size, axis) => size === 1 || there.strides[axis] === layout.strides[axis]);
    if (isThere) return;
    const reshaped = reshapeLayout(layout, shape, value.shape);
    // The home's gaps would cut a product into narrow strips.
    if (reshaped === undefined && hasFold(value)) copy(value);
    ops.push(
      reshaped === undefined
        ? nestFor(layout, shape, expressionOf(value, shape))
        : nestFor(reshaped, value.shape, value.expression),
    );
    if (value.expression.operands.length > 0) Object.assign(value, inMemory(layout, shape));
  }

  /**
   * Finds one shape for the expressions of several values with as many elements. A fold keeps its own, or
   * is computed first.
   */
  function align(values: readonly Value[]): {
    readonly shape: Shape;
    readonly expressions: Expression[];
  } {
    const folding = values.filter(hasFold);
    for (const { shape } of folding.length > 0 ? folding.slice(0, 1) : values) {
      const expressions = values.map((value) =>
        reshapeExpression(value.expression, value.shape, shape),
      );
      if (expressions.every((expression) => expression !== undefined))
        return { shape, expressions };
    }
    if (folding.length > 0) {
      copy(folding[0]!);
      return align(values);
    }
    const { shape } = values.at(-1)!;
    return { shape, expressions: values.map((value) => expressionOf(value, shape)) };
  }

  return { copy, store, expressionOf, layoutOf, contiguousLayoutOf, moveInto, align };
}
