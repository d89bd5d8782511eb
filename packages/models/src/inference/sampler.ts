/**
 * Runs a recipe's `generate` and `edit` on plain arrays. A worker and a program's own process differ
 * only in their `Sampler`.
 */
import {
  type Apply,
  type EditSource,
  elementCount,
  type GenerateRequest,
  imageInput,
  invalidRecipe,
  realRows,
  type Recipe,
  sampleInput,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { createInputTensors, type Rows } from './input-rows.ts';
import { describeTensor } from './recipe-logits.ts';

type Networks = Readonly<Record<string, Apply>>;
type Tensors = Record<string, Tensor>;

/** A recipe with trained weights. */
export interface Sampler {
  readonly tf: Tf;
  readonly recipe: Recipe;
  /**
   * Calls a function with the networks, and reads its results. Calls with the same `key` compute the
   * same from their tensors.
   */
  readonly infer: (
    key: string,
    inputs: () => Tensors,
    call: (networks: Networks, inputs: Tensors) => Tensors,
  ) => Promise<Record<string, Float32Array>>;
  /** Calls the recipe's `generate`, or with a `source` its `edit`. */
  readonly callGenerate: (networks: Networks, inputs: Tensors, source?: EditSource) => unknown;
}

export interface SampleJob extends GenerateRequest {
  /** The seed of the run. */
  readonly seed: number;
  /** Called with the share of the job that is done, from 0 to 1. It may throw, to end the job. */
  readonly onProgress?: ((share: number) => Promise<void>) | undefined;
}

/** Generates samples [count, ...shape of `sampleInput`], with values in the range of that input. */
export async function generateFrom(
  sampler: Sampler,
  count: number,
  rows: Rows,
): Promise<Float32Array> {
  const { samples } = await sampler.infer(
    `generate ${count} from ${Object.keys(rows).toSorted().join()}`,
    () => createInputTensors(sampler.tf, sampler.recipe)(rows, count),
    (networks, inputs) => ({ samples: checkedSamples(sampler, networks, inputs, count) }),
  );
  return samples!;
}

/** Generates images from a given one. `bytes`: its pixels, then a 0 or 1 for each of them. */
export async function editFrom(
  sampler: Sampler,
  count: number,
  rows: Rows,
  bytes: Uint8Array,
  strength: number,
): Promise<Float32Array> {
  const { tf, recipe } = sampler;
  const { spec, rowBytes } = imageInput(recipe)!;
  const [height, width] = spec.shape as [number, number];
  const marks = bytes.subarray(rowBytes, rowBytes + height * width);
  const { samples } = await sampler.infer(
    `edit ${count} ${strength}`,
    () => ({
      ...createInputTensors(tf, recipe)(rows, count),
      'edited image': tf.tensor(realRows(spec, bytes.subarray(0, rowBytes)), [1, ...spec.shape]),
      ...(marks.includes(0) && {
        'edited mask': tf.tensor(Float32Array.from(marks), [1, height, width, 1]),
      }),
    }),
    (networks, { 'edited image': image, 'edited mask': mask, ...inputs }) => ({
      samples: checkedSamples(sampler, networks, inputs, count, { image: image!, mask, strength }),
    }),
  );
  return samples!;
}

function checkedSamples(
  { tf, recipe, callGenerate }: Sampler,
  networks: Networks,
  inputs: Tensors,
  count: number,
  source?: EditSource,
): Tensor {
  const found = callGenerate(networks, inputs, source);
  const wanted = [count, ...sampleInput(recipe)!.spec.shape];
  const fits =
    found instanceof tf.Tensor &&
    found.shape[0] === count &&
    found.size === elementCount(wanted) &&
    found.dtype === 'float32';
  if (fits) return found;
  const what = imageInput(recipe) === undefined ? 'numbers' : 'images';
  throw invalidRecipe(
    `Recipe '${recipe.name}': ${source === undefined ? 'generate' : 'edit'} must return float32 ${what} of shape [${wanted.join(', ')}], not ${describeTensor(tf, found)}.`,
  );
}
