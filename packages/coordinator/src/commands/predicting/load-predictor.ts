/** Opens a run directory for predictions, which packages/outputs/src/predict computes. */
import { createPredictor, findTask, type Predictor, type Task } from '@lockstep/outputs/predict';
import { type Logger, silentLogger, type Tf } from '@lockstep/shared';
import { toStoredRun } from '../trained/stored-run.ts';
import { readTrainedRun, type TrainedRunRequest } from '../trained/trained-run.ts';

/**
 * Loads the model of a run, which answers for new rows or images. They are read and scaled as in
 * training. It takes the newest checkpoint, or that of `step`. `recipe` is where the run's recipe
 * file is, if it has moved. Throws `LockstepError`.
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
  options: { step?: number; recipe?: string } = {},
): Promise<Predictor> {
  const { step, recipe } = options;
  return createPredictor(tf, await readTask({ runDir, step, recipe }, silentLogger));
}

/** Reads a run, but not its data. Throws `usage` if its model predicts nothing. */
export async function readTask(request: TrainedRunRequest, log: Logger): Promise<Task> {
  return findTask(toStoredRun(await readTrainedRun({ ...request, ignoresData: true }, log)));
}
