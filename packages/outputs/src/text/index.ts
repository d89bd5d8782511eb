/** Text: continuations of a prompt, and answers in a chat. */
import { textGenerator } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import { createTextPreviewer } from './preview.ts';
import { planTexts, sampleFlags } from './sample.ts';

export const text: OutputKind<typeof sampleFlags> = {
  name: 'text',
  flags: { sample: sampleFlags, evaluate: {} },
  printsSamples: true,
  exampleFlags: '--prompt "Hello"',
  matches: (recipe) => textGenerator(recipe) !== undefined,
  createPreviewer: createTextPreviewer,
  planSamples: planTexts,
};
