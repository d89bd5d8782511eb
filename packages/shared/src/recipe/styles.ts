/**
 * Operations on the styles of a recipe that has `styles`: truncation, style mixing, and paths
 * between images.
 */

/** The most images whose styles are mixed, or that a path visits. */
export const maximumSources = 32;
/** Frames of a path from one image to the next. */
export const framesPerLeg = 24;
/** Number of random styles whose mean is the center of truncation. */
export const meanStyleSamples = 256;

export interface Styling {
  /** Each style is moved to the mean style of its class: 1 leaves it, 0 makes it the mean. */
  readonly truncation: number;
  readonly arrangement?: Arrangement;
}

/**
 * `mix`: a table of so many coarse styles by as many fine ones. `path`: a loop through so many
 * images.
 */
export interface Arrangement {
  readonly kind: 'mix' | 'path';
  readonly sources: number;
}

/**
 * An image between two others, by their numbers: how far its coarse and its fine style are from the
 * first, from 0 to 1.
 */
export interface Blend {
  readonly from: number;
  readonly to: number;
  readonly coarse: number;
  readonly fine: number;
}

export function unblended(image: number): Blend {
  return { from: image, to: image, coarse: 0, fine: 0 };
}

/**
 * The images of an arrangement, in order. A table of mixed styles has the source of each fine style
 * above its column, and that of each coarse style before its row; its corner repeats image 0.
 */
export function blendsOf({ kind, sources }: Arrangement): Blend[] {
  if (kind === 'path')
    return Array.from({ length: sources * framesPerLeg }, (_, frame) => {
      const from = Math.floor(frame / framesPerLeg);
      const share = eased((frame % framesPerLeg) / framesPerLeg);
      return { from, to: (from + 1) % sources, coarse: share, fine: share };
    });
  const side = sources + 1;
  return Array.from({ length: side * side }, (_, cell) => {
    const row = Math.floor(cell / side);
    const column = cell % side;
    const from = Math.max(0, row - 1);
    const to = sources + column - 1;
    return column === 0
      ? unblended(from)
      : row === 0
        ? unblended(to)
        : { from, to, coarse: 0, fine: 1 };
  });
}

/** Makes a way from 0 to 1 begin and end slowly. */
export function eased(share: number): number {
  return share * share * (3 - 2 * share);
}

/** The point at a share of the way from one vector to another. The ends are exact. */
export function lerp(from: Float32Array, to: Float32Array, share: number): Float32Array {
  return from.map((value, index) => value * (1 - share) + to[index]! * share);
}

export function meanOf(vectors: readonly Float32Array[]): Float32Array {
  return vectors[0]!.map(
    (_, index) => vectors.reduce((sum, vector) => sum + vector[index]!, 0) / vectors.length,
  );
}

/** Cuts values [count, ...] into their rows. */
export function splitRows(values: Float32Array, count: number): Float32Array[] {
  const length = values.length / count;
  return Array.from({ length: count }, (_, row) =>
    values.subarray(row * length, (row + 1) * length),
  );
}

export function joinRows(rows: readonly ArrayLike<number>[]): Float32Array {
  const values = new Float32Array(rows.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const row of rows) values.set(row, (end += row.length) - row.length);
  return values;
}
