/**
 * What programs and recipes that follow the manual may say, for the compiler: each type that
 * @lockstep/coordinator exports, and each field of a recipe. Never run; if it no longer compiles,
 * neither do they.
 */
import {
  type Apply,
  type DataSpec,
  defineRecipe,
  type ErrorCode,
  type GenerateContext,
  type InputSpec,
  type LayersModel,
  LockstepError,
  type NumberSpec,
  type OptimizerSpec,
  type Phase,
  type PhaseContext,
  type PhaseResult,
  type RealSpec,
  type Recipe,
  type Scalar,
  type StepLine,
  type Tensor,
  type Tensor4D,
  type Tf,
  train,
  type Training,
  type TrainingResult,
  type TrainOptions,
} from '@lockstep/coordinator';

export type {
  AdaptedLlama,
  Augmentation,
  Base,
  BaseSpec,
  BaseWeight,
  BaseWeights,
  CaptionSpec,
  ClassSpec,
  EditSource,
  EvaluationContext,
  EvaluationLine,
  EvaluationSpec,
  FitArgs,
  FitDatasetArgs,
  FitOptions,
  GeneratedImage,
  GenerateOptions,
  Given,
  GivenColumn,
  ImageStatistics,
  LlamaOptions,
  LoopState,
  MediumFormat,
  Needs,
  PictureSpec,
  Prediction,
  Predictor,
  RecipeArguments,
  RecipeFunction,
  ResNetOptions,
  SampleGenerator,
  Samples,
  Settings,
  ShortEvaluation,
  ShortPhase,
  ShortRecipe,
  TensorFlowOptions,
  TrainingStep,
} from '@lockstep/coordinator';

// The manual offers the types of recipes from this package too.
export type {
  Apply,
  DataSpec,
  GenerateContext,
  Given as SharedGiven,
  InputSpec,
  Needs as SharedNeeds,
  OptimizerSpec,
  Phase,
  PhaseContext,
  PhaseResult,
  Recipe,
  RecipeArguments as SharedArguments,
  ShortRecipe as SharedShortRecipe,
} from '@lockstep/shared';

const image: RealSpec = { shape: [4], range: [0, 1] };
const label: NumberSpec = { shape: [], dtype: 'int32', classes: 2 };
const fields: Record<'image' | 'label', DataSpec> = { image, label };
const noise: InputSpec = { shape: [2], distribution: 'normal' };
const adam: OptimizerSpec = {
  kind: 'adam',
  learningRate: 1e-3,
  beta1: 0.5,
  beta2: 0.9,
  epsilon: 1e-7,
  clipNorm: 1,
  average: { decay: 0.99 },
  schedule: { kind: 'cosine', steps: 10, to: 0.1, warmupSteps: 1 },
};
const sgd: OptimizerSpec = { kind: 'sgd', learningRate: 1e-3, momentum: 0.9, clipValue: 1 };
const build = (tf: Tf): LayersModel =>
  tf.sequential({ layers: [tf.layers.dense({ name: 'only', units: 4, inputShape: [2] })] });
const mean = (tf: Tf, of: Tensor): Scalar => tf.mean(of);
const generateImages = ({ networks, z }: GenerateContext<'drawer', 'z'>): Tensor =>
  networks.drawer(z);

export const recipe: Recipe = defineRecipe({
  name: 'everything',
  batchSize: 4,
  epochs: 1,
  data: fields,
  real: image,
  inputs: { z: noise },
  networks: { drawer: build, judge: async (tf) => Promise.resolve(build(tf)) },
  phases: [
    {
      name: 'both',
      updates: ['drawer', 'judge'],
      repeat: 2,
      inputs: ['real', 'image', 'label', 'z', 'step'],
      loss({ tf, networks, real, image: field, label: classes, z, step }) {
        const apply: Apply = networks.judge;
        const [first, second] = apply<[Tensor, Tensor4D]>(networks.drawer(z), real, field, classes);
        return {
          loss: mean(tf, tf.add(first, second)),
          metrics: { weight: mean(tf, apply.weights['only/kernel']!), step },
        };
      },
    },
  ],
  optimizers: { drawer: adam, judge: sgd },
  evaluations: [
    {
      name: 'test',
      split: 'test',
      inputs: ['image', 'z'],
      metrics: ({ tf, z }) => ({ size: mean(tf, z) }),
    },
  ],
  spectralNormalization: ['judge'],
  generate: (context) => generateImages(context),
  describe: {
    input: 'image',
    features: 4,
    classes: 2,
    outputs: ({ networks, image: of }) => ({ features: of, logits: networks.judge(of) }),
  },
  gridRows: 4,
});

export const phase = (context: PhaseContext<'drawer', 'z'>): PhaseResult => ({
  loss: mean(context.tf, context.z),
});
export const phases: readonly Phase[] = recipe.phases;

export async function program(options: TrainOptions): Promise<TrainingResult> {
  const training: Training = train({
    ...options,
    recipe: 'gan',
    signal: AbortSignal.timeout(1),
    log: console.log,
    resume: true,
    runDir: 'run',
  });
  for await (const line of training) {
    const { step, images, loss, gradientNorm, metrics }: StepLine = line;
    console.log(step, images, loss, gradientNorm, metrics);
  }
  return training.result.catch((error: unknown) => {
    const code: ErrorCode | undefined = error instanceof LockstepError ? error.code : undefined;
    throw new Error(code, { cause: error });
  });
}

/** `imagePairs` promises the fields A and B. */
export const onPairs = defineRecipe(
  ({ data }) => ({ ...recipe, batchSize: data.A.shape.length + data.B.shape.length }),
  {},
  { imagePairs: 'paired' },
);
