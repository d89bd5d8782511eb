/**
 * A network's initial weights, drawn from the seed without TensorFlow, so that they do not depend
 * on a worker or a backend.
 *
 * Each parameter has its own random sequence, keyed by (seed, stream, index of the parameter), so
 * changing one parameter leaves the others as they were. Values are computed in float64 and rounded
 * once to float32.
 */
import { normals, sequence, uniform } from '../rng.ts';
import type { ElementInitializer, Layout, Parameter } from './manifest.ts';
import { fillOrthogonal } from './orthogonal.ts';
import { atOnce, inParts, type Chunked, partLength } from '../chunked.ts';
import { elementCount } from '../shape.ts';

/**
 * How many deviations a truncated normal may be from its mean. Those beyond are drawn again, as in
 * Keras and TF.js.
 */
const truncationDeviations = 2;
const normalsAtATime = 256;

/**
 * Draws a network's initial weights as one array. Throws a plain error if the parameters do not
 * fill it back to back.
 */
export function initialFlat(manifest: Layout, seed: number, stream: number): Float32Array {
  return atOnce(initialFlatInParts(manifest, seed, stream));
}

export function* initialFlatInParts(
  manifest: Layout,
  seed: number,
  stream: number,
): Chunked<Float32Array> {
  const flat = new Float32Array(manifest.length);
  let offset = 0;
  for (const [index, parameter] of manifest.parameters.entries()) {
    const end = parameter.offset + elementCount(parameter.shape);
    if (parameter.offset !== offset || end > flat.length)
      throw new Error(
        `initialFlat: ${parameter.name} does not start where the previous parameter ends`,
      );
    yield* fill(flat.subarray(offset, end), parameter, sequence(seed, stream, index, 0));
    offset = end;
  }
  if (offset !== flat.length)
    throw new Error(
      `initialFlat: the parameters fill only ${offset} of the buffer's ${flat.length} elements`,
    );
  return flat;
}

function* fill(
  values: Float32Array,
  { initializer, shape, name }: Parameter,
  next: () => number,
): Chunked<void> {
  switch (initializer.kind) {
    case 'identity':
      for (let index = 0; index < shape[0]!; index += 1)
        values[index * (shape[0]! + 1)] = initializer.gain;
      return;
    case 'orthogonal':
      return fillOrthogonal(values, shape, initializer.gain, oneByOne(next));
    case 'values':
      return values.set(initializer.values);
    case 'parts': {
      let offset = 0;
      for (const part of initializer.parts)
        yield* fillElements(
          values.subarray(offset, (offset += part.length)),
          part.initializer,
          next,
        );
      if (offset !== values.length)
        throw new Error(
          `initialFlat: the parts of ${name} have ${offset} of ${values.length} elements`,
        );
      return;
    }
    default:
      return yield* fillElements(values, initializer, next);
  }
}

/** Returns a function that gives one random normal at each call. */
function oneByOne(next: () => number): () => number {
  let drawn: Float64Array = new Float64Array(0);
  let used = 0;
  return () => {
    if (used === drawn.length) [drawn, used] = [normals(next, normalsAtATime), 0];
    used += 1;
    return drawn[used - 1]!;
  };
}

function* fillElements(
  values: Float32Array,
  initializer: ElementInitializer,
  next: () => number,
): Chunked<void> {
  switch (initializer.kind) {
    case 'constant':
      return yield* inParts(values.length, (start, end) =>
        values.fill(initializer.value, start, end),
      );
    case 'uniform': {
      // [min, max); rounding to float32 may reach `max`.
      const { min, max } = initializer;
      return yield* inParts(values.length, (start, end) => {
        for (let index = start; index < end; index += 1)
          values[index] = min + (max - min) * uniform(next);
      });
    }
    case 'normal':
      return yield* fillNormal(values, initializer, Infinity, next);
    case 'truncated-normal':
      return yield* fillNormal(values, initializer, truncationDeviations, next);
  }
}

/**
 * Fills `values` with random normals in their order, without those beyond `limit` deviations: one
 * in 22 for a limit of 2.
 */
function* fillNormal(
  values: Float32Array,
  { mean, deviation }: { readonly mean: number; readonly deviation: number },
  limit: number,
  next: () => number,
): Chunked<void> {
  let index = 0;
  for (let draws = 0; index < values.length; draws += 1) {
    if (draws > 0 && draws % (partLength / normalsAtATime) === 0) yield;
    // Draws more than are needed at the end. Only further parts of the same parameter use the
    // sequence after that.
    for (const normal of normals(next, normalsAtATime)) {
      if (index === values.length || Math.abs(normal) > limit) continue;
      values[index] = mean + deviation * normal;
      index += 1;
    }
  }
}
