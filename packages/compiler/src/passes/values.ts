/** The bookkeeping of `fuse.ts`: tensors that are not computed before something needs them in memory. */
import { isContiguous, type Layout, reshapeLayout, temporary } from '../forms/layout.ts';
import { nestFor, type Step } from '../forms/nest.ts';
import { foldsOf, load, reshapeTerm, type Term } from '../forms/term.ts';
import type { Shape } from '../graph/shape.ts';
import type { Home } from './homes.ts';

/**
 * The elements of a node, in their order. `shape` is whichever suits the term, so a reshape costs
 * nothing here. Once they are in memory, the term is replaced by a load.
 */
export interface Value {
  shape: Shape;
  term: Term;
}

export const inMemory = (layout: Layout, shape: Shape): Value => ({ shape, term: load(layout) });

export const hasFold = ({ term }: Value): boolean => foldsOf(term).length > 0;

export type Values = ReturnType<typeof createValues>;

/** The functions append to `steps` what they have to compute. */
export function createValues(steps: Step[]) {
  /** Writes a value into new, contiguous memory. */
  function copy(value: Value): void {
    const layout = temporary(value.shape);
    steps.push(nestFor(layout, value.shape, value.term));
    value.term = load(layout);
  }

  /** Computes a value, unless it is in memory or a single number. */
  function store(value: Value): void {
    if (value.term.kind !== 'load' && value.term.kind !== 'word') copy(value);
  }

  /** A value's term under this shape. Contiguous memory can take any. */
  function termOf(value: Value, shape: Shape): Term {
    const term = reshapeTerm(value.term, value.shape, shape);
    if (term !== undefined) return term;
    copy(value);
    return termOf(value, shape);
  }

  function layoutOf(value: Value, shape: Shape): Layout {
    if (value.term.kind !== 'load') copy(value);
    return (termOf(value, shape) as Extract<Term, { kind: 'load' }>).layout;
  }

  function contiguousLayoutOf(value: Value): Layout {
    if (value.term.kind !== 'load' || !isContiguous(value.term.layout, value.shape)) copy(value);
    return layoutOf(value, value.shape);
  }

  /** Writes a value into a home, unless it is there. One that had to be computed is then read from there. */
  function moveInto(value: Value, { layout, shape }: Home): void {
    const present = reshapeTerm(value.term, value.shape, shape);
    const there = present?.kind === 'load' ? present.layout : undefined;
    const isThere =
      there?.buffer === layout.buffer &&
      there.offset === layout.offset &&
      shape.every((size, axis) => size === 1 || there.strides[axis] === layout.strides[axis]);
    if (isThere) return;
    const reshaped = reshapeLayout(layout, shape, value.shape);
    // The home's gaps would cut a product into narrow strips.
    if (reshaped === undefined && hasFold(value)) copy(value);
    steps.push(
      reshaped === undefined
        ? nestFor(layout, shape, termOf(value, shape))
        : nestFor(reshaped, value.shape, value.term),
    );
    if (value.term.operands.length > 0) Object.assign(value, inMemory(layout, shape));
  }

  /**
   * Finds one shape for the terms of several values with as many elements. A fold keeps its own, or
   * is computed first.
   */
  function align(values: readonly Value[]): { readonly shape: Shape; readonly terms: Term[] } {
    const folding = values.filter(hasFold);
    for (const { shape } of folding.length > 0 ? folding.slice(0, 1) : values) {
      const terms = values.map((value) => reshapeTerm(value.term, value.shape, shape));
      if (terms.every((term) => term !== undefined)) return { shape, terms };
    }
    if (folding.length > 0) {
      copy(folding[0]!);
      return align(values);
    }
    const { shape } = values.at(-1)!;
    return { shape, terms: values.map((value) => termOf(value, shape)) };
  }

  return { store, termOf, layoutOf, contiguousLayoutOf, moveInto, align };
}
