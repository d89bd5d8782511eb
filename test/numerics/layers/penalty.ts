/** Compares the gradient of a gradient penalty through a layer with finite differences. */
import {
  elementCount,
  initialFlat,
  LockstepError,
  type Recipe,
  type Tensor,
} from '@lockstep/shared';
import type { Backend } from '../../../packages/tensorflow/src/backend/backend.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { busyWeights } from '../../support/numerics.ts';
import type { LayerCase } from './cases.ts';
import { recipeOf } from './recipe.ts';

export interface Penalized {
  /**
   * The largest difference from finite differences, relative to the norm of a parameter's gradient.
   * Undefined if the layer was refused, and `reason` says why.
   */
  readonly error?: number;
  readonly reason?: string;
}

/** The largest `error` of a right gradient. Differences of float32 losses are this coarse. */
export const penaltyTolerance = 0.01;
/** A long step may cross a kink, where a penalty jumps, and a short one drowns in rounding. */
const stepSizes = [4e-3, 1e-3, 2e-2, 2e-4];

function penaltyRecipe(layer: LayerCase): Recipe {
  return {
    ...recipeOf(layer),
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss({ tf, networks, x }) {
          // Through the square, the slope depends on every weight, even in a linear network.
          const slope = tf.grad((input: Tensor) => tf.sum(tf.square(networks['net']!(input))))(x!);
          return { loss: tf.mean(tf.square(slope)) };
        },
      },
    ],
  };
}

export async function tryPenalty(backend: Backend, layer: LayerCase): Promise<Penalized> {
  const compute = await createCompute({
    backend,
    recipe: penaltyRecipe(layer),
    run: { seed: 3, batchSize: 2, shardCount: 1 },
  });
  const { state, ...layout } = compute.manifests['net']!;
  let version = 0;
  const at = async (weights: Float32Array): Promise<{ loss: number; gradient: Float32Array }> => {
    compute.setWeights('net', (version += 1), weights, state && initialFlat(state, 1, 2));
    const job = { phase: 0, round: 0, shards: [0], samples: new Uint8Array() };
    const { flats, outcomes } = await compute.gradient(job);
    return { loss: outcomes[0]!.loss, gradient: flats[0]!.slice(0, weights.length) };
  };
  try {
    const weights = busyWeights(layout, 1);
    const { gradient } = await at(weights);
    let error = 0;
    for (const { offset, shape } of layout.parameters) {
      const own = gradient.subarray(offset, offset + elementCount(shape));
      const direction = directionNear(own);
      const slope = direction.reduce((sum, each, index) => sum + each * own[index]!, 0);
      const scale = Math.max(Math.hypot(...own), 0.05 * Math.hypot(...gradient));
      const lossAt = async (step: number): Promise<number> =>
        (await at(weights.map((each, index) => each + step * (direction[index - offset] ?? 0))))
          .loss;
      let least = Infinity;
      for (const step of stepSizes) {
        const difference = ((await lossAt(step)) - (await lossAt(-step))) / (2 * step);
        least = Math.min(least, Math.abs(difference - slope) / scale);
        if (least < penaltyTolerance / 4) break;
      }
      error = Math.max(error, least);
    }
    return { error: Number.isFinite(error) ? error : 1 };
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    return { reason: error.message };
  } finally {
    compute.dispose();
  }
}

/** A unit vector between a gradient and a fixed direction, along which a missing term shows too. */
function directionNear(gradient: Float32Array): number[] {
  const unit = (vector: readonly number[]): number[] => {
    const norm = Math.hypot(...vector) || 1;
    return vector.map((each) => each / norm);
  };
  const fixed = unit(Array.from(gradient, (_, index) => Math.sin(1 + index * index)));
  return unit(unit([...gradient]).map((each, index) => each + 0.9 * fixed[index]!));
}
