/**
 * Names the layer in whose table an index is missing. A compiled step knows no layers, so each
 * layer's tables are noted while the step is recorded, and found by the size that the error gives.
 */
import { builtInClassOf, type Layer } from '@lockstep/models/core';

const tableSizes = new WeakMap<Layer, Set<number>>();

/** Notes that a layer gathers from a tensor of this shape. */
export function noteTable(layer: Layer, shape: readonly number[]): void {
  tableSizes.set(layer, new Set([...(tableSizes.get(layer) ?? []), ...shape]));
}

/** By the networks of a recipe, and by the size of the table: the lookups in its own functions. */
const lookups = new WeakMap<object, Map<number, Set<string>>>();

/** Notes a lookup outside of layers. `subject` has its place: 'gather in flow.ts:12'. */
export function noteLookup(networks: object, size: number, subject: string): void {
  const bySize = lookups.get(networks) ?? new Map<number, Set<string>>();
  lookups.set(networks, bySize.set(size, new Set([...(bySize.get(size) ?? []), subject])));
}

export const listLookups = (networks: object, size: number): string[] => [
  ...(lookups.get(networks)?.get(size) ?? []),
];

/** The errors of TF.js's kernels and Lockstep's, and that of TensorFlow. */
const outOfRange =
  /(?:index value|index|id|\] =) (-?\d+) is (?:not in|out of range) \[0, (\d+)([\])])/;

export interface MissingIndex {
  readonly index: number;
  readonly size: number;
  /** The layers that have a table of this size. */
  readonly layers: readonly Layer[];
}

/** Undefined for an error of another kind. */
export function findMissingIndex(
  message: string,
  layers: readonly Layer[],
): MissingIndex | undefined {
  const [, index, limit, bracket] = outOfRange.exec(message) ?? [];
  if (index === undefined) return undefined;
  const size = Number(limit) + Number(bracket === ']');
  const hasTable = (layer: Layer): boolean =>
    builtInClassOf(layer) === 'Embedding'
      ? Reflect.get(layer, 'inputDim') === size
      : tableSizes.get(layer)?.has(size) === true;
  return { index: Number(index), size, layers: layers.filter(hasTable) };
}
