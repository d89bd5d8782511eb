/** The settings of each optimizer, as recipes give them: their types and their checks. */
import { z } from 'zod';
import { judgedMetric } from './metric-order.ts';

/**
 * Checks a number after rounding it to float32, as the arithmetic uses it: 1e-50 becomes 0, and
 * 0.99999999 becomes 1.
 */
const float32 = (meaning: string, fits: (rounded: number) => boolean): z.ZodNumber =>
  z.number().refine((value) => fits(Math.fround(value)), {
    error: ({ input }) => `must be a float32 number ${meaning}, not '${String(input)}'`,
  });
const positive = float32('above 0', (value) => value > 0 && value < Infinity);
const fraction = float32('at least 0 and below 1', (value) => value >= 0 && value < 1);

const steps = z.int().min(1).max(1e9);
const warmupSteps = { warmupSteps: steps.optional() };
const beforeDecay = {
  ...warmupSteps,
  /** Number of steps at the full rate, between the warm-up and the decay. Default 0. */
  holdSteps: z.int().min(0).max(1e9).optional(),
};
/**
 * Settings of schedules that lower the learning rate to the factor `to` (default 0) at step `steps`
 * of the run (default: the last).
 */
const decay = {
  ...beforeDecay,
  steps: steps.optional(),
  to: float32('from 0 to 1', (value) => value >= 0 && value <= 1).optional(),
};
/**
 * How the learning rate changes: by a factor, which rises linearly to 1 during the warm-up. The
 * schedule follows.
 */
const schedule = z
  .discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('constant'), ...warmupSteps }),
    z.strictObject({ kind: z.literal('linear'), ...decay }),
    /**
     * Lowers the learning rate along half a cosine (Loshchilov & Hutter 2017, without restarts).
     */
    z.strictObject({ kind: z.literal('cosine'), ...decay }),
    z.strictObject({
      kind: z.literal('step'),
      ...beforeDecay,
      every: steps,
      factor: float32('above 0 and at most 1', (value) => value > 0 && value <= 1),
    }),
  ])
  .refine(
    (value) =>
      !('steps' in value) || value.steps === undefined || (value.warmupSteps ?? 0) < value.steps,
    {
      path: ['steps'],
      error: 'must be more than warmupSteps, since the schedule includes the warm-up',
    },
  )
  .refine(
    (value) =>
      !('steps' in value) ||
      value.steps === undefined ||
      (value.warmupSteps ?? 0) + (value.holdSteps ?? 0) < value.steps,
    {
      path: ['steps'],
      error:
        'must be more than warmupSteps and holdSteps together, since the schedule includes both',
    },
  );

export type Schedule = Readonly<z.infer<typeof schedule>>;

/**
 * Lowers the learning rate, also one with a schedule, when a metric stops improving, as Keras'
 * ReduceLROnPlateau does.
 */
const reduceOnPlateau = z.strictObject({
  /**
   * Metric that has to improve, such as `test/loss`; `distance:min` if its name does not say
   * whether more or less is better.
   */
  metric: z.string().refine((value) => judgedMetric(value) !== undefined, {
    error: ({ input }) =>
      `must be a metric of an evaluation whose name says what is better, or end with :min or :max, not '${String(input)}'`,
  }),
  /** Number of evaluations without improvement before the rate is lowered. Default 10. */
  patience: z.int().min(1).max(1e6).optional(),
  /** The learning rate is multiplied by this each time it is lowered. Default 0.1. */
  factor: float32('above 0 and below 1', (value) => value > 0 && value < 1).optional(),
  /** The learning rate is never lowered below this share of the schedule's. Default 0. */
  to: fraction.optional(),
});

export type ReduceOnPlateau = Readonly<z.infer<typeof reduceOnPlateau>>;

const average = z.strictObject({
  decay: fraction,
  /**
   * Keeps the decay at most (1 + step) / (10 + step), as TensorFlow's `num_updates` does: early
   * averages forget the initial weights.
   */
  warmup: z.boolean().optional(),
});

export type AverageSpec = Readonly<z.infer<typeof average>>;

const common = {
  learningRate: positive,
  schedule: schedule.optional(),
  reduceOnPlateau: reduceOnPlateau.optional(),
  /**
   * Gradient clipping: the largest L2 norm of the network's gradient. Larger gradients are scaled
   * down to it.
   */
  clipNorm: positive.optional(),
  /**
   * Clips each element of the gradient to [-clipValue, clipValue]. Not together with `clipNorm`.
   */
  clipValue: positive.optional(),
  /**
   * Keeps an exponential moving average (EMA) of the weights, which grids, evaluations and exported
   * models use. Each update changes it by 1 - decay.
   */
  average: average.optional(),
};

const adam = {
  ...common,
  /** Decay rate of the moving average of gradients. Default 0.9. */
  beta1: fraction.optional(),
  /** Decay rate of the moving average of squared gradients. Default 0.999. */
  beta2: fraction.optional(),
  /** Added to the divisor of an update, so that it is not 0. Default 1e-7. */
  epsilon: positive.optional(),
};

export const optimizer = z
  .discriminatedUnion('kind', [
    /** Adam, as in TensorFlow.js (Kingma & Ba 2015, algorithm 1). */
    z.strictObject({ kind: z.literal('adam'), ...adam }),
    /** Adam with decoupled weight decay (Loshchilov & Hutter 2019, algorithm 2). */
    z.strictObject({
      kind: z.literal('adamw'),
      ...adam,
      /** Each update shrinks all weights by the learning rate times this. Default 0.01. */
      weightDecay: float32('at least 0', (value) => value >= 0 && value < Infinity).optional(),
    }),
    /**
     * RMSProp, as in TensorFlow.js (Tieleman & Hinton 2012), with epsilon inside the square root.
     */
    z.strictObject({
      kind: z.literal('rmsprop'),
      ...common,
      /** Decay rate of the moving average of squared gradients. Default 0.9. */
      decay: fraction.optional(),
      /** The share of the last update that is added to the next one. Default 0. */
      momentum: fraction.optional(),
      /** Keeps the divisor of an update above 0. Default 1e-7. */
      epsilon: positive.optional(),
    }),
    /** Adamax, as in TensorFlow.js (Kingma & Ba 2015, algorithm 2). */
    z.strictObject({ kind: z.literal('adamax'), ...adam }),
    /** Adagrad, as in TensorFlow.js (Duchi et al. 2011). */
    z.strictObject({
      kind: z.literal('adagrad'),
      ...common,
      /** The value that each sum of squared gradients starts from. Default 0.1. */
      initialAccumulatorValue: float32(
        'at least 0',
        (value) => value >= 0 && value < Infinity,
      ).optional(),
      /** Keeps the divisor of an update above 0. Default 1e-7. */
      epsilon: positive.optional(),
    }),
    /** Adadelta, as in TensorFlow.js (Zeiler 2012). */
    z.strictObject({
      kind: z.literal('adadelta'),
      ...common,
      /** Decay rate of the moving averages of squared gradients and updates. Default 0.95. */
      rho: fraction.optional(),
      /** Added to both moving averages before their roots are taken. Default 1e-7. */
      epsilon: positive.optional(),
    }),
    /** Gradient descent: velocity = momentum * velocity + gradient. */
    z.strictObject({
      kind: z.literal('sgd'),
      ...common,
      /** The share of the velocity that is kept at each update. Default 0. */
      momentum: fraction.optional(),
      /** Whether the update looks one step ahead (Nesterov's momentum). Default false. */
      nesterov: z.boolean().optional(),
    }),
  ])
  .refine(({ clipNorm, clipValue }) => clipNorm === undefined || clipValue === undefined, {
    path: ['clipValue'],
    error: 'cannot be used with clipNorm: choose one of them',
  });

export type OptimizerSpec = Readonly<z.infer<typeof optimizer>>;
export type OptimizerKind = OptimizerSpec['kind'];
