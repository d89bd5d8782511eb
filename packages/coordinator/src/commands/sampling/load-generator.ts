/** Opens a run or a model's folder for a program's samples, which packages/outputs/src/predict computes. */
import { loadOutputKind } from '@lockstep/outputs/core';
import { createGenerator, type SampleGenerator } from '@lockstep/outputs/predict';
import { LockstepError, type Settings, type Tf } from '@lockstep/shared';
import { readForProgram } from '../trained/read-for-program.ts';

/**
 * Loads the model of a run, which may still be training, to generate what `coordinator sample` does.
 * It takes the same folders as `loadPredictor`, and its `step`, `recipe` and `base`. `settings`
 * replace those of the training, as `--set` does. Throws `LockstepError`.
 *
 * @example
 * import { writeFile } from 'node:fs/promises';
 * import { loadGenerator, loadTensorFlow } from 'lockstep';
 *
 * const tf = await loadTensorFlow();
 * const digits = await loadGenerator(tf, 'runs/digits');
 * const { images } = await digits.generate({ seed: 1, class: 7, count: 4 });
 * await writeFile('seven.png', await images[0].png());
 *
 * const writer = await loadGenerator(tf, 'runs/stories');
 * for await (const piece of writer.write({ prompt: 'Once upon' })) process.stdout.write(piece);
 */
export async function loadGenerator(
  tf: Tf,
  runDir: string,
  options: {
    step?: number;
    recipe?: string;
    base?: string | readonly string[];
    settings?: Settings;
  } = {},
): Promise<SampleGenerator> {
  const run = await readForProgram(tf, runDir, options);
  const kind = run.recipe.generate && (await loadOutputKind(run.recipe));
  if (kind === undefined)
    throw new LockstepError(
      'usage',
      `The recipe '${run.recipe.name}' has no 'generate' function, so its model makes no samples. To answer for rows or images, use loadPredictor.`,
    );
  return createGenerator(tf, run, kind, options.settings);
}
