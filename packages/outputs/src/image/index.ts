/** Images, which are written as PNG files. */
import { generatesImages } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import { evaluateFlags, sampleFlags } from './flags.ts';
import { createImagePreviewer } from './preview.ts';

export const image: OutputKind<typeof sampleFlags, typeof evaluateFlags> = {
  name: 'images',
  flags: { sample: sampleFlags, evaluate: evaluateFlags },
  matches: generatesImages,
  createPreviewer: async (run, log) => createImagePreviewer(run, log),
  planSamples: async (context, flags) => (await import('./sample.ts')).planImages(context, flags),
  evaluate: async (context, flags) =>
    (await import('./evaluate.ts')).evaluateImages(context, flags),
};
