/** Images, which are written as PNG files. */
import { pictureGenerator, imageInput } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import { evaluateFlags, sampleFlags } from './flags.ts';
import { createImagePreviewer } from './preview.ts';

export const image: OutputKind<typeof sampleFlags, typeof evaluateFlags> = {
  name: 'images',
  flags: { sample: sampleFlags, evaluate: evaluateFlags },
  matches(recipe) {
    const input = pictureGenerator(recipe) && imageInput(recipe);
    // A spectrogram is an image too, and the columns of a table may have the shape of one.
    return input !== undefined && input.spec.medium === undefined && recipe.columns === undefined;
  },
  createPreviewer: async (run, log) => createImagePreviewer(run, log),
  planSamples: async (context, flags) => (await import('./sample.ts')).planImages(context, flags),
  evaluate: async (context, flags) =>
    (await import('./evaluate.ts')).evaluateImages(context, flags),
};
