/** `@lockstep/outputs/predict`: runs a trained model in this process, without workers. */
export { loadModel } from './load-model.ts';
export { predictAsCsv } from './predict-as-csv.ts';
export {
  createPredictor,
  findTask,
  loadBatchPredictor,
  type Prediction,
  type Predictor,
  type Task,
} from './predictor.ts';
