/**
 * Classes, words and columns have numbers, which change when data gets new ones. Here given weights
 * follow their names. Pure.
 */
import { elementCount, nameFirst, type Parameter } from '@lockstep/shared';

/** A dimension of weights whose elements have names: in the given weights, and in the recipe. */
export interface Axis {
  /**
   * `classes`: those of a field. `condition`: the classes or words that a model generates by, which
   * may follow other inputs in a dimension. `features`: several fields side by side.
   */
  readonly kind: 'classes' | 'condition' | 'features';
  readonly there: readonly string[];
  readonly here: readonly string[];
}

/** For each dimension of a weight, the axis that it is, if that has changed. */
export type Placement = readonly (Axis | undefined)[];

/**
 * Finds the axes of a weight that has the shape `there` in the source. Undefined if there are none,
 * or they do not explain its shape.
 */
export function placementOf(
  { name, shape, offset }: Pick<Parameter, 'name' | 'shape' | 'offset'>,
  there: readonly number[],
  axes: readonly Axis[] = [],
): Placement | undefined {
  if (there.length !== shape.length) return undefined;
  const placement = shape.map((size, dimension) => {
    const fitting = axes.filter(
      (axis) =>
        size - axis.here.length === there[dimension]! - axis.there.length &&
        size >= axis.here.length,
    );
    const exact = (kind: Axis['kind']): Axis | undefined =>
      fitting.find((axis) => axis.kind === kind && axis.here.length === size);
    const asInput = offset === 0 && dimension === 0 ? exact('features') : undefined;
    // Where the size has stayed, only a network's first layer and embeddings can be told from
    // weights that happen to have it.
    if (size === there[dimension])
      return (
        asInput ??
        (dimension === 0 && name.endsWith('/embeddings') ? exact('condition') : undefined)
      );
    return (
      asInput ??
      exact('classes') ??
      exact('features') ??
      fitting.find(({ kind }) => kind === 'condition')
    );
  });
  const isExplained = placement.every(
    (axis, dimension) => axis !== undefined || shape[dimension] === there[dimension],
  );
  return isExplained && placement.some((axis) => axis !== undefined) ? placement : undefined;
}

/**
 * Copies a weight of the shape `there` into one of the shape `here`, name by name. New classes keep
 * the values in `target`. New input features get zeros, so that the model answers as it did until
 * it has learned them.
 */
export function copyByNames(
  values: Float32Array,
  there: readonly number[],
  target: Float32Array,
  here: readonly number[],
  placement: Placement,
): void {
  const sources = here.map((size, dimension) => sourcesOf(placement[dimension], size));
  const copy = (dimension: number, from: number, to: number): void => {
    if (dimension === here.length) return void (target[to] = values[from]!);
    const isInput = dimension === 0 && here.length > 1 && placement[0]?.kind === 'features';
    const width = elementCount(here.slice(dimension + 1));
    sources[dimension]!.forEach((source, index) => {
      if (source !== undefined)
        copy(dimension + 1, from * there[dimension]! + source, to * here[dimension]! + index);
      else if (isInput) target.fill(0, index * width, (index + 1) * width);
    });
  };
  copy(0, 0, 0);
}

/**
 * For each element of a dimension, its index in the given weight. The elements of an axis come
 * last.
 */
function sourcesOf(axis: Axis | undefined, size: number): (number | undefined)[] {
  const others = size - (axis?.here.length ?? 0);
  const indices = new Map(axis?.there.map((name, index) => [name, others + index]));
  return Array.from({ length: size }, (_, index) =>
    index < others ? index : indices.get(axis!.here[index - others]!),
  );
}

const maximumNamed = 24;

/**
 * A sentence about the classes and words to generate by that the given weights know nothing of, or
 * ''.
 */
export function describeNew(axes: readonly Axis[] = []): string {
  const { here = [], there = [] } = axes.find(({ kind }) => kind === 'condition') ?? {};
  const added = here.filter((name) => !there.includes(name));
  return added.length === 0 ? '' : ` It has yet to learn ${nameFirst(added, maximumNamed)}.`;
}
