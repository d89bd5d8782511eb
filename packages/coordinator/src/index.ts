// The public interface of @lockstep/coordinator, for programs and recipes. The `coordinator`
// program itself is `main.ts`.
import { readPicture } from '@lockstep/data/core';
import { loadModel } from '@lockstep/outputs/predict';
import { loadTensorFlow } from '@lockstep/tensorflow';
import { loadPredictor } from './commands/predicting/load-predictor.ts';
import { loadGenerator } from './commands/sampling/load-generator.ts';
import { fit, fitDataset, trainOnBatch } from './fit/fit.ts';
import { evaluate, predict } from './fit/infer.ts';
import { keepInScript } from './fit/copy/library-values.ts';
import { train } from './train.ts';

// The code of a script's model may name these, and `fit` must not copy Lockstep itself to workers.
keepInScript([
  fit,
  fitDataset,
  trainOnBatch,
  predict,
  evaluate,
  train,
  loadGenerator,
  loadModel,
  loadPredictor,
  loadTensorFlow,
  readPicture,
]);

export type {
  Apply,
  Augmentation,
  Base,
  BaseSpec,
  BaseWeight,
  BaseWeights,
  CaptionSpec,
  ClassSpec,
  DataSpec,
  EditSource,
  ErrorCode,
  EvaluationContext,
  EvaluationSpec,
  GenerateContext,
  Given,
  GivenColumn,
  ImageStatistics,
  InputSpec,
  LayersModel,
  LoopState,
  MediumFormat,
  Needs,
  NumberSpec,
  OptimizerSpec,
  Phase,
  PhaseContext,
  PhaseResult,
  RealSpec,
  Recipe,
  RecipeArguments,
  RecipeFunction,
  Scalar,
  ShortEvaluation,
  ShortPhase,
  ShortRecipe,
  Settings,
  Tensor,
  Tensor4D,
  Tf,
} from '@lockstep/shared';
export {
  augment,
  augmentationDice,
  augmentationNoiseSize,
  defineRecipe,
  elementCount,
  gridColumns,
  imageScores,
  iterate,
  LockstepError,
  portableLog,
} from '@lockstep/shared';
export { type PictureSpec, readPicture } from '@lockstep/data/core';
export {
  type AdaptedLlama,
  adaptLlama,
  causalAttention,
  clipConstraint,
  lambdaLayer,
  llamaNeeds,
  type LlamaOptions,
  modulatedConv2d,
  registerLayers,
  resnetBase,
  resnetFeatures,
  type ResNetOptions,
} from '@lockstep/models/core';
export {
  type GeneratedImage,
  type GenerateOptions,
  loadModel,
  type Prediction,
  type Predictor,
  type SampleGenerator,
  type Samples,
} from '@lockstep/outputs/predict';
export { loadTensorFlow, type TensorFlowOptions } from '@lockstep/tensorflow';
export type { StepLine } from './reporting/run-events.ts';
export type { TrainingStep } from './reporting/training-steps.ts';
export type { EvaluationLine } from './training/arithmetic/evaluation.ts';
export type { Training, TrainingResult, TrainOptions } from './train.ts';
export { train } from './train.ts';
export { fit, type FitArgs, fitDataset, type FitDatasetArgs, trainOnBatch } from './fit/fit.ts';
export { evaluate, predict } from './fit/infer.ts';
export type { FitOptions } from './fit/script/options.ts';
export { loadGenerator } from './commands/sampling/load-generator.ts';
export { loadPredictor } from './commands/predicting/load-predictor.ts';
