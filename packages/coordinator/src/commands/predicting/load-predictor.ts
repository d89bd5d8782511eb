/** Opens a run directory for predictions, which packages/outputs/src/predict computes. */
import type { StoredRun } from '@lockstep/outputs';
import {
  createImagePredictor,
  createPredictor,
  findTask,
  findTranslation,
  type Predictor,
  servePredictor,
} from '@lockstep/outputs/predict';
import { type Logger, silentLogger, type Tf } from '@lockstep/shared';
import { toStoredRun } from '../trained/stored-run.ts';
import { readTrainedRun, type TrainedRunRequest } from '../trained/trained-run.ts';

/**
 * Loads the model of a run, which answers for new rows or images. They are read and scaled as in
 * training. It takes the checkpoint of `step`, or else the best after `keepBest` or a collapse, or
 * else the newest. `recipe` is where the run's recipe file is, if it has moved. `reverse` translates
 * images in the other direction. Throws `LockstepError`.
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
  options: { step?: number; recipe?: string; reverse?: boolean } = {},
): Promise<Predictor> {
  const { step, recipe, reverse = false } = options;
  const run = await readPredictingRun({ runDir, step, recipe }, silentLogger);
  const translation = findTranslation(run.recipe, reverse);
  return servePredictor(
    translation === undefined
      ? await createPredictor(tf, findTask(run))
      : await createImagePredictor(tf, run, translation),
  );
}

/** Reads a run, but not its data. */
export async function readPredictingRun(
  request: TrainedRunRequest,
  log: Logger,
): Promise<StoredRun> {
  return toStoredRun(await readTrainedRun({ ...request, ignoresData: true }, log));
}
