/**
 * The nodes of a graph: ten kinds of tensors of 32-bit words, none of them empty. Convolutions,
 * softmax and the rest are written in these (`../operators`). `interpret.ts` says what each computes.
 */
import { evaluate, type Formula } from './formula.ts';
import { wordOf } from './primitives.ts';
import { isSameShape, type Shape, sizeOf, sumOf } from './shape.ts';

/** An axis of a view. A step along it moves `step` elements along an axis of the source. */
export interface ViewAxis {
  readonly size: number;
  readonly source: number;
  /** 0 repeats an element, as broadcasting does. */
  readonly step: number;
}

/** How a fold combines elements: total = formula(total, ...elements), from `initial` on. */
export interface Reducer {
  readonly formula: Formula;
  readonly initial: number;
}

export type Operation =
  | { readonly kind: 'input'; readonly index: number }
  | { readonly kind: 'constant'; readonly words: Int32Array }
  | { readonly kind: 'map'; readonly formula: Formula }
  | { readonly kind: 'fold'; readonly reducer: Reducer }
  | { readonly kind: 'reshape' }
  | { readonly kind: 'view'; readonly axes: readonly ViewAxis[]; readonly start: readonly number[] }
  | { readonly kind: 'concat'; readonly axis: number }
  | { readonly kind: 'gather' }
  | { readonly kind: 'scatterAdd' }
  | { readonly kind: 'external'; readonly id: number };

export type Node = Operation & {
  readonly shape: Shape;
  readonly operands: readonly Node[];
  /** For people: the call of the user's program that the node belongs to. */
  origin?: string | undefined;
};
export type NodeOf<Kind extends Node['kind']> = Extract<Node, { readonly kind: Kind }>;

/** The operands of a node do not fit together, or it would be empty. */
export class ShapeError extends Error {}

function check(isValid: boolean, kind: Node['kind'], operands: readonly Node[]): void {
  if (isValid) return;
  const shapes = operands.map(({ shape }) => `[${shape.join(', ')}]`).join(', ');
  throw new ShapeError(`a node of the kind '${kind}' cannot have operands of the shapes ${shapes}`);
}

const haveOneShape = (operands: readonly Node[]): boolean =>
  operands.every(({ shape }) => isSameShape(shape, operands[0]!.shape));

export const input = (index: number, shape: Shape): Node => ({
  kind: 'input',
  index,
  shape,
  operands: [],
});

export function constant(values: Float32Array | Int32Array, shape: Shape): Node {
  const words = new Int32Array(values.buffer, values.byteOffset, values.length);
  check(words.length === sizeOf(shape), 'constant', []);
  return words.every((word) => word === words[0])
    ? filledWithWord(words[0]!, shape)
    : { kind: 'constant', words, shape, operands: [] };
}

/** A tensor whose elements are all this float32. It takes no memory. */
export const filled = (value: number, shape: Shape = []): Node =>
  filledWithWord(wordOf(value), shape);

function filledWithWord(word: number, shape: Shape): Node {
  check(sizeOf(shape) > 0, 'constant', []);
  const single: Node = { kind: 'constant', words: Int32Array.of(word), shape: [], operands: [] };
  const axes = shape.map(repeated);
  return shape.length === 0 ? single : { kind: 'view', axes, start: [], shape, operands: [single] };
}

/** The word of all elements of a tensor that `filled` could have made. */
export function uniformWord(node: Node): number | undefined {
  const source = node.kind === 'view' ? node.operands[0]! : node;
  return source.kind === 'constant' && source.shape.length === 0 ? source.words[0] : undefined;
}

/** Applies a formula element by element, to operands of one shape. */
export function map(formula: Formula, operands: readonly Node[]): Node {
  check(haveOneShape(operands), 'map', operands);
  const { shape } = operands[0]!;
  const words = operands.map(uniformWord);
  if (words.every((word) => word !== undefined))
    return filledWithWord(evaluate(formula, words), shape);
  // What all operands repeat along an axis is computed once.
  const views = operands.filter((each) => each.kind === 'view');
  const isRepeated = (size: number, axis: number): boolean =>
    size > 1 &&
    views.length === operands.length &&
    views.every(({ axes }) => axes[axis]!.step === 0);
  if (!shape.some(isRepeated)) return { kind: 'map', formula, shape, operands };
  const once = views.map(({ operands: [source], axes, start }) =>
    view(
      source!,
      axes.map((each, axis) => (isRepeated(each.size, axis) ? repeated(1) : each)),
      start,
    ),
  );
  return view(
    map(formula, once),
    shape.map((size, axis) => (isRepeated(size, axis) ? repeated(size) : along(axis, size))),
  );
}

/**
 * Reduces operands of one shape along their last `depthRank` axes, the *depth*. Each result is one
 * chain, which takes the elements in row-major order.
 */
export function fold(reducer: Reducer, operands: readonly Node[], depthRank: number): Node {
  const { shape } = operands[0]!;
  check(haveOneShape(operands) && depthRank <= shape.length, 'fold', operands);
  return { kind: 'fold', reducer, shape: shape.slice(0, shape.length - depthRank), operands };
}

export function reshape(x: Node, shape: Shape): Node {
  check(sizeOf(shape) === sizeOf(x.shape), 'reshape', [x]);
  const word = uniformWord(x);
  if (word !== undefined) return filledWithWord(word, shape);
  const source = withoutReshape(x);
  return isSameShape(source.shape, shape) ? source : { kind: 'reshape', shape, operands: [source] };
}

/** The node that computes the elements of this one. */
export const withoutReshape = (node: Node): Node =>
  node.kind === 'reshape' ? node.operands[0]! : node;

export const along = (source: number, size: number, step = 1): ViewAxis => ({ size, source, step });
export const repeated = (size: number): ViewAxis => ({ size, source: 0, step: 0 });
export const axesOf = ({ shape }: Node): ViewAxis[] => shape.map((size, axis) => along(axis, size));
/** The axes of one factor of a product, as another has them that does not depend on them. */
export const ignoring = (...axes: readonly ViewAxis[]): ViewAxis[] =>
  axes.map(({ size }) => repeated(size));

/**
 * Rearranges a tensor, from the element at `start` on. Slices, transpositions, broadcasts and the
 * sliding windows of a convolution are all views.
 */
export function view(
  x: Node,
  axes: readonly ViewAxis[],
  start: readonly number[] = x.shape.map(() => 0),
): Node {
  const isInside = x.shape.every((size, axis) => {
    const moves = axes.map((each) => (each.source === axis ? each.step * (each.size - 1) : 0));
    const [back, forth] = [Math.min, Math.max].map((end) => sumOf(moves.map((by) => end(by, 0))));
    return start[axis]! + back! >= 0 && start[axis]! + forth! < size;
  });
  check(isInside && axes.every(({ size }) => size > 0), 'view', [x]);
  const shape = axes.map(({ size }) => size);
  const word = uniformWord(x);
  if (word !== undefined) return filledWithWord(word, shape);
  const keepsOrder =
    sizeOf(shape) === sizeOf(x.shape) &&
    axes
      .filter(({ size }) => size > 1)
      .every(({ source, step }, at, all) => step === 1 && source > (all[at - 1]?.source ?? -1));
  return keepsOrder ? reshape(x, shape) : { kind: 'view', axes, start, shape, operands: [x] };
}

export function concat(parts: readonly Node[], axis: number): Node {
  const first = parts[0]!;
  const shape = first.shape.with(axis, sumOf(parts.map((part) => part.shape[axis]!)));
  const fits = parts.every((part) => isSameShape(part.shape.with(axis, shape[axis]!), shape));
  check(fits, 'concat', parts);
  return parts.length === 1 ? first : { kind: 'concat', axis, shape, operands: parts };
}

/**
 * Looks up rows: from tables [batch, height, width] and int32 indices [batch, count] to [batch,
 * count, width]. An index outside the table is an error.
 */
export function gather(tables: Node, indices: Node): Node {
  const operands = [tables, indices];
  const [batch, , width] = tables.shape;
  const fits = tables.shape.length === 3 && indices.shape.length === 2;
  check(fits && indices.shape[0] === batch, 'gather', operands);
  return { kind: 'gather', shape: [...indices.shape, width!], operands };
}

/**
 * The gradient of `gather`: adds rows [batch, count, width], in their order, to tables of zeros. A
 * row with a negative index is left out, and an index beyond the table is an error.
 */
export function scatterAdd(rows: Node, indices: Node, height: number): Node {
  const operands = [rows, indices];
  const fits = rows.shape.length === 3 && isSameShape(rows.shape.slice(0, 2), indices.shape);
  check(fits, 'scatterAdd', operands);
  return { kind: 'scatterAdd', shape: rows.shape.with(1, height), operands };
}

/** A tensor that the host computes. Equal ids stand for the same pure function. */
export const external = (id: number, operands: readonly Node[], shape: Shape): Node => ({
  kind: 'external',
  id,
  shape,
  operands,
});

/** Gives a node an origin, and so all that it is made of and that has none. */
export function noteOrigin(node: Node, origin: string): void {
  if (node.origin !== undefined || node.kind === 'input' || node.kind === 'constant') return;
  node.origin = origin;
  for (const operand of node.operands) noteOrigin(operand, origin);
}
