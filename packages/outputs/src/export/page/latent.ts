/** Latent space: all declared inputs of one image, as one vector. */
import {
  elementCount,
  inputRows,
  joinRows,
  type Recipe,
  splitRows,
  streams,
} from '@lockstep/shared';

export type Latent = ReturnType<typeof latentOf>;

const uniformDeviation = 1 / Math.sqrt(12);

/** Creates functions for vectors of a recipe's latent space. `seed` is the run's. */
export function latentOf({ inputs, styles }: Pick<Recipe, 'inputs' | 'styles'>, seed: number) {
  const parts: { readonly name: string; readonly start: number; readonly end: number }[] = [];
  let length = 0;
  for (const [name, { shape }] of Object.entries(inputs))
    parts.push({ name, start: length, end: (length += elementCount(shape)) });
  const moving = parts.filter(({ name }) => styles?.inputs.includes(name) ?? true);
  return {
    /** The number of dimensions in which an image can be moved. */
    length: moving.reduce((sum, { start, end }) => sum + end - start, 0),
    /**
     * Returns the latent vector of an image, by default the first, that
     * `coordinator sample --seed number` draws.
     */
    vectorOf(number: number, image = 0): Float32Array<ArrayBuffer> {
      const vector = new Float32Array(length);
      parts.forEach(({ name, start }, index) =>
        vector.set(
          inputRows(inputs[name]!, seed, streams.samples + index, number, image, 1),
          start,
        ),
      );
      return vector;
    },
    normals(count: number): Float32Array[] {
      const rows = inputRows(
        { shape: [length], distribution: 'normal' },
        seed,
        streams.samples + parts.length,
        0,
        0,
        count,
      );
      const vectors = splitRows(rows, count);
      for (const part of parts)
        if (!moving.includes(part))
          for (const vector of vectors) vector.fill(0, part.start, part.end);
      return vectors;
    },
    /**
     * Returns a latent vector moved by `change`, which is in standard deviations. Uniform numbers
     * stay between 0 and 1.
     */
    moved(vector: Float32Array, change: Float32Array): Float32Array {
      const moved = vector.slice();
      for (const { name, start, end } of parts) {
        const isUniform = inputs[name]!.distribution === 'uniform';
        for (let at = start; at < end; at += 1) {
          const value = vector[at]! + change[at]! * (isUniform ? uniformDeviation : 1);
          moved[at] = isUniform ? Math.min(1, Math.max(0, value)) : value;
        }
      }
      return moved;
    },
    /** Converts latent vectors to the recipe's declared inputs, with one row for each vector. */
    rowsOf(vectors: readonly Float32Array[]): Record<string, Float32Array> {
      const entries = parts.map(
        ({ name, start, end }) =>
          [name, joinRows(vectors.map((vector) => vector.subarray(start, end)))] as const,
      );
      return Object.fromEntries(entries);
    },
  };
}
