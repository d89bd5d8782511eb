/** `@lockstep/outputs/predict`: runs a trained model in this process, without workers. */
export { evaluateTranslation } from './evaluate-translation.ts';
export { loadModel } from './load-model.ts';
export { predictAsCsv, resemblesPredictions } from './predict-as-csv.ts';
export {
  createImagePredictor,
  createPredictor,
  findTask,
  loadBatchPredictor,
  type Prediction,
  type Predictor,
} from './predictor.ts';
/** @public */
export type { Task } from './predictor.ts';
export { planImageFiles, translateFiles } from './translate-files.ts';
export { findTranslation, loadTranslator } from './translator.ts';
