/** Opens a run or a model's folder for predictions, which packages/outputs/src/predict computes. */
import type { StoredRun } from '@lockstep/outputs';
import {
  createImagePredictor,
  createPredictor,
  findTask,
  findTranslation,
  type Predictor,
  servePredictor,
  throwToProgram,
} from '@lockstep/outputs/predict';
import type { Tf } from '@lockstep/shared';
import { readForProgram } from '../trained/read-for-program.ts';

/**
 * Loads the model of a run, which answers for new rows or images. They are read and scaled as in
 * training. `runDir` is the run's directory, or a copy of its `model/`. Of a run, it takes the
 * checkpoint of `step`, or else the best after `keepBest` or a collapse, or else the newest. `recipe`
 * is the recipe's file, if that has moved or is not trusted yet. `base` is where the frozen base of a
 * copy is. `reverse` translates images in the other direction. Throws `LockstepError`.
 *
 * @example
 * import { loadPredictor, loadTensorFlow } from 'lockstep';
 *
 * const predictor = await loadPredictor(await loadTensorFlow(), 'runs/trees');
 * for (const { prediction, probability } of await predictor.predict([{ length: 4.9, width: 3.1 }]))
 *   console.log(prediction, probability);
 */
export async function loadPredictor(
  tf: Tf,
  runDir: string,
  options: {
    step?: number;
    recipe?: string;
    base?: string | readonly string[];
    reverse?: boolean;
  } = {},
): Promise<Predictor> {
  const run = await readForProgram(tf, runDir, { ...options, ignoresData: true });
  return open(tf, run, options.reverse ?? false).catch(throwToProgram);
}

async function open(tf: Tf, run: StoredRun, reverse: boolean): Promise<Predictor> {
  const translation = findTranslation(run.recipe, reverse);
  return servePredictor(
    translation === undefined
      ? await createPredictor(tf, findTask(run))
      : await createImagePredictor(tf, run, translation),
  );
}
