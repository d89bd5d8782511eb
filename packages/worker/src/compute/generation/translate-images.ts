/** Runs a recipe's `predict` on given images, for the previews of image-to-image translation. */
import { checkedTensor } from '@lockstep/models/core';
import {
  elementCount,
  joinRows,
  realRows,
  translatedShapes,
  translationsOf,
} from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { GenerateJob } from '../compute-interface.ts';

/**
 * Translates the job's images in each direction of the recipe. Its input and the result both have
 * the images of one direction after those of the other.
 */
export function translateImages(
  { backend: { tf }, recipe, runner, held }: ComputeContext,
  { count, input: given, imageSize, averages }: GenerateJob,
): Promise<Float32Array> {
  return held.run('predict', averages, async (weights) => {
    const results: Float32Array[] = [];
    let end = 0;
    for (const translation of translationsOf(recipe)) {
      const { name, input, output } = translation;
      const shapes = translatedShapes(translation, imageSize!);
      const bytes = given!.samples.subarray(end, (end += count * elementCount(shapes.input)));
      const { images } = await runner.infer(
        `${name} ${count} of ${imageSize!.join()}`,
        weights,
        () => ({ [input.name]: tf.tensor(realRows(input.spec, bytes), [count, ...shapes.input]) }),
        (networks, inputs) => {
          const found = output({ tf, networks, ...inputs } as never);
          return { images: checkedTensor(tf, recipe, name, found, [count, ...shapes.output]) };
        },
      );
      results.push(images!);
    }
    return joinRows(results);
  });
}
