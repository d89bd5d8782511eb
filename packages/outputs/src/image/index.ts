/** Images, which are written as PNG files. */
import { pictureGenerator, imageInput } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import { evaluateFlags, sampleFlags } from './flags.ts';
import { createImagePreviewer } from './preview.ts';
import { planImages } from './sample.ts';

export const image: OutputKind<typeof sampleFlags, typeof evaluateFlags> = {
  name: 'images',
  flags: { sample: sampleFlags, evaluate: evaluateFlags },
  matches: (recipe) => pictureGenerator(recipe) !== undefined && imageInput(recipe) !== undefined,
  createPreviewer: async (run, log) => createImagePreviewer(run, log),
  planSamples: planImages,
  evaluate: async (context, flags) =>
    (await import('./evaluate.ts')).evaluateImages(context, flags),
};
