/**
 * Generates images from styles that are truncated, mixed or interpolated, for a recipe with
 * `styles`. Other recipes only have paths, through their noise.
 */
import {
  type Blend,
  blendsOf,
  conditionRows,
  elementCount,
  generatedClasses,
  gridPictures,
  joinRows,
  lerp,
  meanOf,
  meanStyleSamples,
  splitRows,
  sampleInput,
  streams,
  type Styling,
  unblended,
} from '@lockstep/shared';
import { createInputTensors, drawInputs, type Rows } from './input-rows.ts';
import { generateNoisePath } from './noise-path.ts';
import { checkedTensor } from './recipe-logits.ts';
import type { SampleJob, Sampler } from './sampler.ts';

/** An image that others are blended from: its style after truncation, and its random inputs. */
interface Source {
  readonly style: Float32Array;
  readonly noise: Readonly<Record<string, Float32Array>>;
}

/**
 * Returns images [count, ...shape]. Source number i has the random inputs of image i of the set, as
 * without styling.
 */
export async function styledImages(
  sampler: Sampler,
  job: SampleJob,
  styling: Styling,
): Promise<Float32Array> {
  const { recipe } = sampler;
  const { arrangement } = styling;
  const blends =
    arrangement === undefined
      ? Array.from({ length: job.count }, (_, image) => unblended(image))
      : blendsOf(arrangement);
  if (recipe.styles === undefined) return generateNoisePath(sampler, job, blends);
  const sourceOf = createSources(sampler, job, styling);
  const length = elementCount(sampleInput(recipe)!.spec.shape);
  const all = new Float32Array(blends.length * length);
  const portion = gridPictures(recipe);
  for (let start = 0; start < blends.length; start += portion) {
    const some = blends.slice(start, start + portion);
    const sources = new Map<number, Source>();
    for (const image of new Set(some.flatMap(({ from, to }) => [from, to])))
      sources.set(image, await sourceOf(image));
    all.set(await synthesize(sampler, some, sources), start * length);
    await job.onProgress?.((start + some.length) / blends.length);
  }
  return all;
}

function createSources(sampler: Sampler, job: SampleJob, { truncation, arrangement }: Styling) {
  const { tf, recipe, infer } = sampler;
  const tensors = createInputTensors(tf, recipe);
  const noiseOf = (round: number, start: number, count: number) =>
    drawInputs(recipe, Object.keys(recipe.inputs), {
      seed: job.seed,
      stream: streams.samples,
      round,
      start,
      count,
    });
  const map = async (count: number, rows: Rows): Promise<Float32Array[]> => {
    const inputs = () => tensors(rows, count);
    const { styles } = await infer(`map ${count}`, inputs, (networks, given) => {
      const found = recipe.styles!.map({ tf, networks, ...given } as never);
      return {
        styles: checkedTensor(tf, recipe, 'styles: map', found, [count, found?.shape?.[1] ?? 1]),
      };
    });
    return splitRows(styles!, count);
  };
  const classes = generatedClasses(recipe);
  const means = new Map<string, Float32Array>();
  return async (image: number): Promise<Source> => {
    // Eight images of each class in turn, as in a grid, would keep a whole arrangement within the
    // first class.
    const wanted =
      job.pictureClass ??
      (arrangement === undefined || classes.length === 0
        ? undefined
        : classes[image % classes.length]!.index);
    const condition = conditionRows(recipe, image, 1, wanted);
    const words = [...(Object.values(condition)[0] ?? [])];
    if (!means.has(words.join())) {
      const rows = {
        ...noiseOf(0, 0, meanStyleSamples),
        ...conditionRows(recipe, 0, meanStyleSamples, words),
      };
      means.set(words.join(), meanOf(await map(meanStyleSamples, rows)));
    }
    const noise = noiseOf(job.sampleSeed ?? 0, image, 1);
    const [style] = await map(1, { ...noise, ...condition });
    return { style: lerp(means.get(words.join())!, style!, truncation), noise };
  };
}

async function synthesize(
  { tf, recipe, infer }: Sampler,
  blends: readonly Blend[],
  sources: ReadonlyMap<number, Source>,
): Promise<Float32Array> {
  const count = blends.length;
  const blended = (
    part: (source: Source) => Float32Array,
    share: 'coarse' | 'fine',
  ): Float32Array =>
    joinRows(
      blends.map((blend) =>
        lerp(part(sources.get(blend.from)!), part(sources.get(blend.to)!), blend[share]),
      ),
    );
  const noise = Object.keys(recipe.inputs).map(
    (name) => [name, blended((source) => source.noise[name]!, 'coarse')] as const,
  );
  const styles = (share: 'coarse' | 'fine') =>
    tf.tensor(blended(({ style }) => style, share)).reshape([count, -1]);
  const inputs = () => ({
    ...createInputTensors(tf, recipe)(Object.fromEntries(noise), count),
    coarse: styles('coarse'),
    fine: styles('fine'),
  });
  const { images } = await infer(`synthesize ${count}`, inputs, (networks, given) => {
    const found = recipe.styles!.synthesize({ tf, networks, ...given } as never);
    return {
      images: checkedTensor(tf, recipe, 'styles: synthesize', found, [
        count,
        ...sampleInput(recipe)!.spec.shape,
      ]),
    };
  });
  return images!;
}
