/**
 * The state and the constants of every optimizer, by kind. What happens to each element is in
 * `numbers/kernels/updates.ts`. Constants are rounded to float32 once (`f`), differences after a
 * float64 subtraction. Settings are checked already (`recipe/optimizers.ts`). Clipping is the
 * caller's part (`apply-gradients.ts`), which reports the norm before it.
 */
import { createArenaFor } from '../numbers/kernels/workspace.ts';
import type { Chunked } from '../numbers/chunked.ts';
import { copyInParts } from '../numbers/share.ts';
import type { OptimizerKind, OptimizerSpec } from '../recipe/optimizers.ts';
import { type Optimizer, optimizerFrom, type Rule } from './optimizer.ts';

type SpecOf<Kind extends OptimizerKind> = Extract<OptimizerSpec, { kind: Kind }>;

type Create<Spec> = (spec: Spec, weights: Float32Array) => Rule;

const updateRules: { readonly [Kind in OptimizerKind]: Create<SpecOf<Kind>> } = {
  adam,
  adamw,
  adamax,
  adagrad,
  adadelta,
  rmsprop,
  sgd,
};

/**
 * Creates a recipe's optimizer for a network with these weights. `learningRateOverride`
 * (`--learning-rate`) replaces the recipe's.
 */
export function* createOptimizer(
  spec: OptimizerSpec,
  weights: Float32Array,
  learningRateOverride?: number,
): Chunked<Optimizer> {
  const resolved =
    learningRateOverride === undefined ? spec : { ...spec, learningRate: learningRateOverride };
  // Each function takes the spec of its own kind, which TypeScript cannot know here.
  const create = updateRules[resolved.kind] as Create<OptimizerSpec>;
  const rule = create(resolved, weights);
  return optimizerFrom(resolved, rule, resolved.average && (yield* copyInParts(weights)));
}

const f = Math.fround;

/** An arena's arrays begin at cache lines, so that no vector lies across two. */
function stateFor(
  { length }: Float32Array,
  slots: readonly string[],
): Record<string, Float32Array> {
  const content = `The optimizer of a network of ${length} parameters (${slots.join(', ')})`;
  const allocate = createArenaFor(
    slots.map(() => length),
    content,
  );
  return Object.fromEntries(slots.map((name) => [name, allocate(length)]));
}

/**
 * Adam (Kingma & Ba, "Adam: a method for stochastic optimization", ICLR 2015, algorithm 1) as TF.js
 * 4.22 has it: epsilon outside the square root, beta^t by repeated multiplication, defaults beta1
 * 0.9, beta2 0.999, epsilon 1e-7.
 *
 * TF.js's `cpu` backend gives the same bits. State: slots `m`, `v`; scalars `accBeta1`, `accBeta2`.
 */
function adam(spec: SpecOf<'adam'>, weights: Float32Array): Rule {
  return adamWith(spec, weights, () => 1);
}

/**
 * AdamW (Loshchilov & Hutter, "Decoupled weight decay regularization", ICLR 2019, algorithm 2):
 * Adam, with every weight multiplied by keep = f(1 - rate * weightDecay) as well. `rate` includes
 * the schedule, as in PyTorch and Keras, so that decay stops where learning does.
 */
function adamw(spec: SpecOf<'adamw'>, weights: Float32Array): Rule {
  const { weightDecay = 0.01 } = spec;
  return adamWith(spec, weights, (rate) => f(1 - rate * weightDecay));
}

function adamWith(
  spec: SpecOf<'adam' | 'adamw'>,
  weights: Float32Array,
  keepAt: (rate: number) => number,
): Rule {
  const { beta1 = 0.9, beta2 = 0.999, epsilon = 1e-7 } = spec;
  const b1 = f(beta1);
  const b2 = f(beta2);
  const c1 = f(1 - beta1);
  const c2 = f(1 - beta2);
  const e = f(epsilon);
  const scalars = { accBeta1: b1, accBeta2: b2 };
  return {
    slots: stateFor(weights, ['m', 'v']),
    scalars,
    step(scale, rate) {
      const r1 = f(1 - scalars.accBeta1);
      const r2 = f(1 - scalars.accBeta2);
      return {
        kernel: 'adam',
        constants: [scale, b1, b2, c1, c2, r1, r2, e, -f(rate), keepAt(rate)],
      };
    },
    complete() {
      scalars.accBeta1 = f(scalars.accBeta1 * b1);
      scalars.accBeta2 = f(scalars.accBeta2 * b2);
    },
  };
}

/**
 * Adamax (Kingma & Ba 2015, algorithm 2) as TF.js 4.22 has it, with its order of operations and
 * Adam's constants and defaults.
 *
 * State: slots `m`, `u`; scalar `accBeta1`.
 */
function adamax(spec: SpecOf<'adamax'>, weights: Float32Array): Rule {
  const { beta1 = 0.9, beta2 = 0.999, epsilon = 1e-7 } = spec;
  const b1 = f(beta1);
  const b2 = f(beta2);
  const c1 = f(1 - beta1);
  const e = f(epsilon);
  const scalars = { accBeta1: b1 };
  return {
    slots: stateFor(weights, ['m', 'u']),
    scalars,
    step: (scale, rate) => ({
      kernel: 'adamax',
      constants: [scale, b1, b2, c1, e, -f(f(rate) / f(1 - scalars.accBeta1))],
    }),
    complete() {
      scalars.accBeta1 = f(scalars.accBeta1 * b1);
    },
  };
}

/**
 * Adagrad (Duchi, Hazan & Singer, "Adaptive subgradient methods for online learning and stochastic
 * optimization", JMLR 2011) with TF.js's defaults. It is RMSProp whose squared gradients are summed
 * rather than averaged, so it takes that kernel with both factors 1. TF.js multiplies by the rate after
 * the division, which gives other last bits.
 *
 * State: slot `v`, which starts at `initialAccumulatorValue`; no scalars.
 */
function adagrad(spec: SpecOf<'adagrad'>, weights: Float32Array): Rule {
  const { initialAccumulatorValue = 0.1, epsilon = 1e-7 } = spec;
  const slots = stateFor(weights, ['v']);
  slots['v']!.fill(initialAccumulatorValue);
  const step: Rule['step'] = (scale, rate) => ({
    kernel: 'rmsprop',
    constants: [scale, 1, 1, f(epsilon), f(rate)],
  });
  return { slots, step };
}

/**
 * Adadelta (Zeiler, "ADADELTA: an adaptive learning rate method", 2012) as TF.js 4.22 has it, with
 * its order of operations. Unlike the paper, it divides by the average before this gradient.
 *
 * State: slots `v`, `u`; no scalars.
 */
function adadelta(spec: SpecOf<'adadelta'>, weights: Float32Array): Rule {
  const { rho = 0.95, epsilon = 1e-7 } = spec;
  const step: Rule['step'] = (scale, rate) => ({
    kernel: 'adadelta',
    constants: [scale, f(rho), f(1 - rho), f(epsilon), -f(rate)],
  });
  return { slots: stateFor(weights, ['v', 'u']), step };
}

/**
 * RMSProp (Tieleman & Hinton, "Neural networks for machine learning", lecture 6.5, 2012) as TF.js
 * 4.22 has it: epsilon inside the square root, the rate inside the velocity, defaults decay 0.9,
 * momentum 0, epsilon 1e-7. TF.js's `cpu` backend gives the same bits.
 *
 * State: slot `v`, and `velocity` with momentum; no scalars.
 */
function rmsprop(spec: SpecOf<'rmsprop'>, weights: Float32Array): Rule {
  const { decay = 0.9, momentum = 0, epsilon = 1e-7 } = spec;
  const d = f(decay);
  const c = f(1 - decay);
  const e = f(epsilon);
  const mu = f(momentum);
  const slots = stateFor(weights, mu === 0 ? ['v'] : ['v', 'velocity']);
  const step: Rule['step'] = (scale, rate) =>
    mu === 0
      ? { kernel: 'rmsprop', constants: [scale, d, c, e, f(rate)] }
      : { kernel: 'rmspropWithMomentum', constants: [scale, d, c, e, mu, f(rate)] };
  return { slots, step };
}

/**
 * Plain gradient descent, with classical momentum when asked for, as TF.js 4.22 has both
 * (`tf.train.sgd`, `tf.train.momentum`). TF.js's `cpu` backend gives the same bits.
 *
 * State: slot `velocity` with momentum, nothing without; no scalars.
 */
function sgd(spec: SpecOf<'sgd'>, weights: Float32Array): Rule {
  const { momentum = 0, nesterov = false } = spec;
  const kernel = nesterov ? 'descendWithNesterov' : 'descendWithMomentum';
  const mu = f(momentum);
  const slots = stateFor(weights, mu === 0 ? [] : ['velocity']);
  const step: Rule['step'] = (scale, rate) =>
    mu === 0
      ? { kernel: 'descend', constants: [scale, -f(rate)] }
      : { kernel, constants: [scale, mu, -f(rate)] };
  return { slots, step };
}
