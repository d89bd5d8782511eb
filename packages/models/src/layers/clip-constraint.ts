/** Weight clipping (Arjovsky et al. 2017), which TensorFlow.js's constraints lack. */
import type { constraints } from '@tensorflow/tfjs';
import type { Tensor, Tf } from '@lockstep/shared';
import { declareClass } from '../inference/built-in-class.ts';

type Constraint = ReturnType<typeof constraints.nonNeg>;

interface Bounds {
  readonly min: number;
  readonly max: number;
}

/**
 * Makes a constraint that clips each weight to the range from `min` to `max` after every update, as
 * in the critic of a Wasserstein GAN.
 *
 * @example
 * import { clipConstraint, type Tf } from 'lockstep';
 *
 * function score(tf: Tf) {
 *   const clip = clipConstraint(tf, { min: -0.01, max: 0.01 });
 *   return tf.layers.dense({ name: 'score', units: 1, kernelConstraint: clip, biasConstraint: clip });
 * }
 */
export function clipConstraint(tf: Tf, bounds: Bounds): Constraint {
  if (![bounds?.min, bounds?.max].every(Number.isFinite) || bounds.min >= bounds.max)
    throw new Error(
      'clipConstraint needs a min below its max, as in clipConstraint(tf, { min: -0.01, max: 0.01 })',
    );
  return new (clipConstraintClass(tf))(bounds);
}

/** Defines the constraint, and registers it for `tf.loadLayersModel`. */
export function clipConstraintClass(tf: Tf): new (bounds: Bounds) => Constraint {
  // Layers accept only instances of TF.js's class Constraint, which it does not export.
  const Base = Object.getPrototypeOf(
    tf.constraints.nonNeg().constructor,
  ) as typeof tf.serialization.Serializable;
  class ClipWeights extends Base {
    static readonly className = 'ClipWeights';
    readonly bounds: Bounds;

    constructor({ min, max }: Bounds) {
      super();
      this.bounds = { min, max };
    }

    apply(weight: Tensor): Tensor {
      return tf.clipByValue(weight, this.bounds.min, this.bounds.max);
    }

    getConfig(): ReturnType<Constraint['getConfig']> {
      return { ...this.bounds };
    }
  }
  declareClass(ClipWeights.prototype, ClipWeights.className);
  tf.serialization.registerClass(ClipWeights);
  return ClipWeights;
}
