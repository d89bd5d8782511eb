/** Image-to-image translation: images that a model predicts from given ones. */
import { commandFor, LockstepError, shellWord, translationsOf } from '@lockstep/shared';
import type { OutputKind } from '../common/output-kind.ts';
import { createTranslationPreviewer } from './preview.ts';

export const translation: OutputKind = {
  name: 'translated images',
  flags: { sample: {}, evaluate: {} },
  matches: (recipe) => recipe.generate === undefined && translationsOf(recipe).length > 0,
  createPreviewer: createTranslationPreviewer,
  async planSamples({ model: { recipe, path } }) {
    throw new LockstepError(
      'usage',
      `The recipe '${recipe.name}' translates given images, and generates none from noise. Use: ${commandFor('coordinator')} predict --run-dir ${shellWord(path)} --data IMAGES --to FOLDER`,
    );
  },
  evaluatesInProcess: true,
  opensOwnData: ({ files }) => files.kind === 'pairs',
  async evaluate({ inProcess, log }, flags) {
    const { tf, run, memoryBytes, dataFlags, logProgress } = inProcess!;
    const { evaluateTranslation } = await import('./evaluate.ts');
    const options = { ...dataFlags, memoryBytes, log };
    return evaluateTranslation(tf, run, flags, logProgress('the test images'), options);
  },
};
