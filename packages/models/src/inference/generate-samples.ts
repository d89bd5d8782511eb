/** Generates the samples of a request that are no tokens: images, rows, sounds and clips. */
import {
  conditionRows,
  elementCount,
  free,
  gridColumns,
  gridPictures,
  type InputSpec,
  sampleInput,
  streams,
} from '@lockstep/shared';
import { drawInputs } from './input-rows.ts';
import { blendNoise } from './noise-path.ts';
import { editFrom, generateFrom, type SampleJob, type Sampler } from './sampler.ts';
import { styledImages } from './styled-images.ts';

/** The recipe's `generate` gets whole grids, one at a time: no more memory than in training. */
export async function generateSamples(sampler: Sampler, job: SampleJob): Promise<Float32Array> {
  if (job.styling !== undefined) return styledImages(sampler, job, job.styling);
  const { recipe } = sampler;
  const { count: total, seed, sampleSeed = 0, pictureClass, interpolates = false, input } = job;
  const portion = gridPictures(recipe);
  const length = elementCount(sampleInput(recipe)!.spec.shape);
  const all = new Float32Array(total * length);
  for (let start = 0; start < total; start += portion) {
    const count = Math.min(portion, total - start);
    const place = { seed, stream: streams.samples, round: sampleSeed, start, count };
    const rows = drawInputs(recipe, Object.keys(recipe.inputs), place);
    if (interpolates)
      for (const [name, { shape, distribution }] of Object.entries(recipe.inputs))
        interpolate(rows[name]!, elementCount(shape), distribution);
    const inputs = { ...rows, ...conditionRows(recipe, start, count, pictureClass) };
    const drawn = await (input?.call === 'edit'
      ? editFrom(sampler, count, inputs, input.samples, input.strength)
      : generateFrom(sampler, count, inputs));
    all.set(drawn, start * length);
    free(drawn);
    await job.onProgress?.((start + count) / total);
  }
  return all;
}

/** Makes each row of a grid go from its first image to its last in equal steps, in place. */
export function interpolate(
  rows: Float32Array,
  length: number,
  distribution: InputSpec['distribution'],
): void {
  const perLine = gridColumns * length;
  for (let start = 0; start + perLine <= rows.length; start += perLine) {
    const first = rows.slice(start, start + length);
    const last = rows.slice(start + perLine - length, start + perLine);
    for (let column = 0; column < gridColumns; column += 1) {
      const share = column / (gridColumns - 1);
      rows.set(blendNoise(first, last, share, distribution), start + column * length);
    }
  }
}
