/** The inputs of a recipe's functions, as plain arrays and as tensors. */
import {
  dataInputs,
  inputRows,
  type Recipe,
  stepName,
  type Tensor,
  type Tf,
} from '@lockstep/shared';

/**
 * Values of the inputs of a recipe's function, by name; row-major, samples first. `step` is one
 * number.
 */
export type Rows = Readonly<Record<string, Float32Array | Int32Array>>;

/**
 * Which rows of a recipe's random inputs to draw: [start, start + count) of round `round`, for the
 * i-th input from stream `stream + i`.
 */
interface Draw {
  readonly seed: number;
  readonly stream: number;
  readonly round: number;
  readonly start: number;
  readonly count: number;
}

/**
 * Draws the recipe's random inputs among `names` (data is left out), each as an array [count * row
 * length].
 */
export function drawInputs(
  recipe: Recipe,
  names: readonly string[],
  draw: Draw,
): Record<string, Float32Array> {
  const rows: Record<string, Float32Array> = {};
  Object.entries(recipe.inputs).forEach(([name, spec], index) => {
    if (names.includes(name))
      rows[name] = inputRows(
        spec,
        draw.seed,
        draw.stream + index,
        draw.round,
        draw.start,
        draw.count,
      );
  });
  return rows;
}

/**
 * Creates the function that turns values of a recipe's inputs, for `count` samples, into tensors.
 */
export function createInputTensors(
  tf: Tf,
  recipe: Recipe,
): (rows: Rows, count: number) => Record<string, Tensor> {
  const specs = {
    ...recipe.inputs,
    ...Object.fromEntries(dataInputs(recipe).map(({ name, spec }) => [name, spec])),
  };
  return (rows, count) => {
    const entries = Object.entries(rows).map(([input, values]) => {
      const shape = input === stepName ? [] : [count, ...specs[input]!.shape];
      return [input, tf.tensor(values, shape, values instanceof Int32Array ? 'int32' : 'float32')];
    });
    return Object.fromEntries(entries);
  };
}
