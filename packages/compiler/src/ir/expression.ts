/** An expression says how to compute each element of a tensor from tensors in memory. */
import type { Formula } from '../graph/formula.ts';
import type { Node, Reducer } from '../graph/node.ts';
import { isSameShape, type Shape, sumOf } from '../graph/shape.ts';
import { type Layout, reshapeLayout } from './layout.ts';

/**
 * Pads a load with zeros along one axis, in place of a padded copy. `layout` gives each element's index
 * along that axis, and an element whose index lies outside its buffer is +0.
 */
export interface Bound {
  readonly layout: Layout;
  /** The load's stride along that axis. */
  readonly stride: number;
}

/** The layouts within a fold have further strides, for the axes of its depth. */
export type Expression = Pick<Node, 'origin'> & { readonly operands: readonly Expression[] } & (
    | { readonly kind: 'word'; readonly word: number }
    | { readonly kind: 'load'; readonly layout: Layout; readonly bounds: readonly Bound[] }
    | { readonly kind: 'apply'; readonly formula: Formula }
    | { readonly kind: 'fold'; readonly reducer: Reducer; readonly depth: Shape }
  );

export const load = (layout: Layout, bounds: readonly Bound[] = []): Expression => ({
  kind: 'load',
  layout,
  bounds,
  operands: [],
});

/** The layout of an expression that only reads memory, and pads nothing. */
export const plainLayoutOf = (expression: Expression): Layout | undefined =>
  expression.kind === 'load' && expression.bounds.length === 0 ? expression.layout : undefined;

/** An expression and all that it is made of, each once, and after its operands. */
function partsOf(expression: Expression, found = new Set<Expression>()): Set<Expression> {
  if (found.has(expression)) return found;
  for (const operand of expression.operands) partsOf(operand, found);
  return found.add(expression);
}

export const layoutsOf = (expression: Expression): Layout[] =>
  [...partsOf(expression)].flatMap((part) => (part.kind === 'load' ? part.layout : []));

export const foldsOf = (expression: Expression): Extract<Expression, { kind: 'fold' }>[] =>
  [...partsOf(expression)].filter((part) => part.kind === 'fold');

/** The number of primitives in an expression's formulas. */
export const costOf = (expression: Expression): number =>
  sumOf([...partsOf(expression)].map((part) => (part.kind === 'apply' ? part.formula.cost : 0)));

export function changeLayouts(
  expression: Expression,
  change: (layout: Layout) => Layout,
): Expression {
  const changed = new Map<Expression, Expression>();
  for (const part of partsOf(expression)) {
    if (part.kind === 'load') {
      const bounds = part.bounds.map((bound) => ({ ...bound, layout: change(bound.layout) }));
      changed.set(part, load(change(part.layout), bounds));
    } else
      changed.set(part, { ...part, operands: part.operands.map((each) => changed.get(each)!) });
  }
  return changed.get(expression)!;
}

/**
 * Reads an expression under another shape. Undefined unless `reshapeLayout` can do so for all its
 * layouts.
 */
export function reshapeExpression(
  expression: Expression,
  from: Shape,
  to: Shape,
): Expression | undefined {
  if (isSameShape(from, to)) return expression;
  let fits = true;
  const reshaped = changeLayouts(expression, (layout) => {
    const found = reshapeLayout(layout, from, to);
    fits &&= found !== undefined;
    return found ?? layout;
  });
  return fits ? reshaped : undefined;
}
