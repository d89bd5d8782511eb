/**
 * Begins a star's next round early, so that the GPU works while the coordinator does:
 *
 *     START   the new weights are uploaded, and the late stage of the round is launched
 *     RESULT  once the sums are in shared memory
 *             the next round's inputs are gathered and drawn, and its early stage is launched
 *
 * The early stage is all that does not depend on the networks that the coordinator is updating. It
 * is thrown away if the next job is another one, or other weights change.
 */
import { updatedNetworks } from '@lockstep/shared';
import { gpuFailure } from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import { createDeviceWeights } from '../gpu/device-weights.ts';
import { type GpuRound, openOnGpu } from './on-gpu.ts';
import type { Round } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';

export function createLookahead(context: ComputeContext, stages: StageCache) {
  const { backend, recipe, held } = context;
  const weights = createDeviceWeights(context.device!, context);
  /** The round that was computed last, until the one after it is begun. */
  let last: Round | undefined;
  let begun:
    | { readonly round: Round; readonly gpu: GpuRound; readonly late: readonly string[] }
    | undefined;

  function drop(): void {
    begun?.gpu.close();
    last = begun = undefined;
  }

  return {
    drop,
    /**
     * Returns the GPU's state for this round: the one that was begun early if it matches, or else a
     * new one.
     */
    take(round: Round): GpuRound {
      let gpu = begun !== undefined && isSame(begun.round, round) ? begun.gpu : undefined;
      if (gpu === undefined) {
        drop();
        gpu = openOnGpu(context, stages, round);
        weights.locate(Object.keys(recipe.networks));
      }
      begun = undefined;
      last = round;
      return gpu;
    },
    /** Begins the next round, and says whether it did. Only phases that run in stages are begun. */
    begin(): boolean {
      const round = last?.findNext();
      if (
        round === undefined ||
        !stages.has(round, round.sizes[round.shards[0]!]!, { cut: 'none' })
      )
        return false;
      const late = updatedNetworks(recipe.phases[last!.phase]!);
      last = undefined;
      try {
        begun = { round, gpu: openOnGpu(context, stages, round), late };
        begun.gpu.beginEarly(late);
        return true;
      } catch (error) {
        throw gpuFailure(error, backend) ?? error;
      }
    },
    setWeights(network: string, version: number, flat: Float32Array, state?: Float32Array): void {
      if (begun?.late.includes(network) === false) drop();
      if (weights.overwrite(network, version, flat, state)) return;
      drop();
      held.set(network, version, flat, state);
    },
  };
}

const areEqual = <T>(left: readonly T[], right: readonly T[]): boolean =>
  left.length === right.length && left.every((each, index) => each === right[index]);

const isSame = (begun: Round, given: Round): boolean =>
  begun.round === given.round &&
  begun.phase === given.phase &&
  begun.samplePosition === given.samplePosition &&
  begun.table === given.table &&
  areEqual(begun.shards, given.shards) &&
  areEqual(begun.sizes, given.sizes) &&
  Object.keys(given.weights).every((name) => areEqual(begun.weights[name]!, given.weights[name]!));
