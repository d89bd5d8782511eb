/** Interpolation in latent space, for `sample --path` with a recipe that has no `styles`. */
import {
  type Blend,
  conditionRows,
  gridColumns,
  type InputSpec,
  joinRows,
  streams,
} from '@lockstep/shared';
import { drawInputs } from './input-rows.ts';
import { generateFrom, type SampleJob, type Sampler } from './sampler.ts';

/**
 * Generates the frames of a path. Each call of the recipe gets the first row of a grid, so that all
 * frames have the same class, also if none was asked for.
 */
export async function generateNoisePath(
  sampler: Sampler,
  { seed, sampleSeed = 0, pictureClass, onProgress }: SampleJob,
  frames: readonly Blend[],
): Promise<Float32Array> {
  const { recipe } = sampler;
  const place = { seed, stream: streams.samples, round: sampleSeed, count: 1 };
  const draw = (name: string, image: number): Float32Array =>
    drawInputs(recipe, [name], { ...place, start: image })[name]!;
  const images: Float32Array[] = [];
  for (let start = 0; start < frames.length; start += gridColumns) {
    const row = frames.slice(start, start + gridColumns);
    const noise = Object.entries(recipe.inputs).map(
      ([name, { distribution }]) =>
        [
          name,
          joinRows(
            row.map(({ from, to, coarse }) =>
              blendNoise(draw(name, from), draw(name, to), coarse, distribution),
            ),
          ),
        ] as const,
    );
    const condition = conditionRows(recipe, 0, row.length, pictureClass);
    images.push(
      await generateFrom(sampler, row.length, { ...Object.fromEntries(noise), ...condition }),
    );
    await onProgress?.((start + row.length) / frames.length);
  }
  return joinRows(images);
}

/**
 * The noise at a share of the way between two others. A straight line between two normal vectors
 * would pass through shorter ones than are ever drawn: weights whose squares add up to 1 keep every
 * vector normal.
 */
export function blendNoise(
  first: Float32Array,
  last: Float32Array,
  share: number,
  distribution: InputSpec['distribution'],
): Float32Array {
  const rest = 1 - share;
  const scale = distribution === 'normal' ? 1 / Math.sqrt(rest ** 2 + share ** 2) : 1;
  return first.map((value, index) => (rest * value + share * last[index]!) * scale);
}
