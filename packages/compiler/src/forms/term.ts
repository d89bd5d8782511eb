/** A term says how to compute each element of a tensor from tensors in memory. */
import type { Formula } from '../graph/formula.ts';
import type { Reducer } from '../graph/node.ts';
import { isSameShape, type Shape, sumOf } from '../graph/shape.ts';
import { type Layout, reshapeLayout } from './layout.ts';

/** The layouts within a fold have further strides, for the axes of its depth. */
export type Term = { readonly operands: readonly Term[] } & (
  | { readonly kind: 'word'; readonly word: number }
  | { readonly kind: 'load'; readonly layout: Layout }
  | { readonly kind: 'apply'; readonly formula: Formula }
  | { readonly kind: 'fold'; readonly reducer: Reducer; readonly depth: Shape }
);

export const load = (layout: Layout): Term => ({ kind: 'load', layout, operands: [] });

/** A term and all that it is made of, each once, and after its operands. */
function partsOf(term: Term, found = new Set<Term>()): Set<Term> {
  if (found.has(term)) return found;
  for (const operand of term.operands) partsOf(operand, found);
  return found.add(term);
}

export const layoutsOf = (term: Term): Layout[] =>
  [...partsOf(term)].flatMap((part) => (part.kind === 'load' ? part.layout : []));

export const foldsOf = (term: Term): Extract<Term, { kind: 'fold' }>[] =>
  [...partsOf(term)].filter((part) => part.kind === 'fold');

/** The number of primitives in a term's formulas. */
export const costOf = (term: Term): number =>
  sumOf([...partsOf(term)].map((part) => (part.kind === 'apply' ? part.formula.cost : 0)));

export function changeLayouts(term: Term, change: (layout: Layout) => Layout): Term {
  const changed = new Map<Term, Term>();
  for (const part of partsOf(term)) {
    const operands = part.operands.map((operand) => changed.get(operand)!);
    changed.set(part, part.kind === 'load' ? load(change(part.layout)) : { ...part, operands });
  }
  return changed.get(term)!;
}

/** The same elements under another shape, if all of the term's layouts can express that. */
export function reshapeTerm(term: Term, from: Shape, to: Shape): Term | undefined {
  if (isSameShape(from, to)) return term;
  let fits = true;
  const reshaped = changeLayouts(term, (layout) => {
    const found = reshapeLayout(layout, from, to);
    fits &&= found !== undefined;
    return found ?? layout;
  });
  return fits ? reshaped : undefined;
}
