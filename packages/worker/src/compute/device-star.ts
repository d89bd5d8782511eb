/**
 * The rounds of a star on a GPU. Where they are handed out ahead, it works while the coordinator
 * does:
 *
 *     START   the new weights are uploaded, and the late stage of the round is launched
 *     RESULT  once the sums are in shared memory
 *             the next round's inputs are gathered and drawn, and its early stage is launched
 *
 * The early stage is all that does not depend on the networks that the coordinator is updating. It
 * is thrown away if the next job is another one, or other weights change.
 */
import { LockstepError, type Tensor, updatedNetworks } from '@lockstep/shared';
import { type BegunCalls, gpuFailure } from '@lockstep/tensorflow';
import type { ComputeContext } from './compute-context.ts';
import { type DeviceRound, openRound, type RoundResults } from './device-round.ts';
import { combineRound, downloadSums } from './device-sums.ts';
import { createDeviceWeights } from './device-weights.ts';
import type { CombinedRound, Device } from './device.ts';
import type { ShardsToSum, SumMemory, Sums } from './gradient-job.ts';

/** A round whose inputs are on the GPU. */
interface OpenRound {
  readonly all: ShardsToSum;
  readonly round: DeviceRound;
  /** Undefined if it is computed call by call. */
  combined: CombinedRound | undefined;
  begun?: BegunCalls | undefined;
}

/**
 * For a job that has rounds ahead: finds the shards of the next one, if their samples are at hand.
 */
export type Outlook = (() => ShardsToSum | undefined) | undefined;

export function createDeviceStar(device: Device, context: ComputeContext) {
  const { backend, recipe, held } = context;
  const weights = createDeviceWeights(device, context);
  const graphs = createGraphs(device, context);
  /** The next round: first as its job has told of it, and then begun. */
  let expected: Outlook;
  let ahead: OpenRound | undefined;

  function close(open: OpenRound | undefined): void {
    open?.begun?.close();
    open?.round.close();
  }

  function dropAhead(): void {
    close(ahead);
    expected = ahead = undefined;
  }

  /** Returns the round that was begun for these shards, or opens it now. */
  function take(all: ShardsToSum): OpenRound {
    const begun = ahead !== undefined && isSame(ahead.all, all) ? ahead : undefined;
    if (begun !== undefined) ahead = undefined;
    dropAhead();
    return begun ?? { all, round: openRound(device, context, all), combined: undefined };
  }

  return {
    dropAhead,
    setWeights(network: string, version: number, flat: Float32Array, state?: Float32Array): void {
      if (ahead !== undefined && !graphs.lateIn(ahead.all).includes(network)) dropAhead();
      if (weights.overwrite(network, version, flat, state)) return;
      dropAhead();
      held.set(network, version, flat, state);
    },
    /** Computes and sums shards on the device. Undefined as `downloadSums`. */
    async sum(all: ShardsToSum, outlook: Outlook, memory?: SumMemory): Promise<Sums | undefined> {
      const open = take(all);
      let results: RoundResults | undefined;
      try {
        if (open.begun === undefined) {
          device.memory.wait();
          weights.locate(Object.keys(recipe.networks));
          open.combined = outlook && (await graphs.obtain(all, open.round));
          open.begun = open.combined?.begin(open.round.inputs);
        }
        results =
          open.begun === undefined
            ? await open.round.makeCalls()
            : { ...open.begun.launch(), metrics: open.combined!.metrics };
        expected = outlook;
        const sums = downloadSums(device, all.shards, results, memory);
        if (open.combined !== undefined) all.shards.forEach(() => all.shardDone?.());
        return sums;
      } finally {
        if (results !== undefined) backend.tf.dispose([...results.kept, ...results.read]);
        close(open);
      }
    },
    /** Launches the early stage of the next round. False if that round has no such stage yet. */
    beginAhead(): boolean {
      const all = expected?.();
      expected = undefined;
      const combined = all && graphs.find(all);
      if (all === undefined || combined === undefined) return false;
      try {
        ahead = { all, round: openRound(device, context, all), combined };
        device.memory.wait();
        ahead.begun = combined.begin(ahead.round.inputs);
        return true;
      } catch (error) {
        throw gpuFailure(error, backend) ?? error;
      }
    },
  };
}

const tensorsOf = ({ weights }: ShardsToSum): Tensor[] => Object.values(weights).flat();

function isSame(prepared: ShardsToSum, given: ShardsToSum): boolean {
  const keyOf = ({ round, phase, shards, sizes, samplePosition }: ShardsToSum): string =>
    `${round} ${phase} ${shards.join()} ${sizes.join()} ${samplePosition}`;
  const tensors = tensorsOf(given);
  return (
    keyOf(prepared) === keyOf(given) &&
    prepared.table === given.table &&
    tensorsOf(prepared).every((tensor, index) => tensor === tensors[index])
  );
}

/**
 * The combined calls of rounds, each cut where it needs the weights that the round before updates.
 */
function createGraphs(device: Device, { recipe }: ComputeContext) {
  const updatesByRound = recipe.phases.flatMap((phase) =>
    Array.from({ length: phase.repeat ?? 1 }, () => updatedNetworks(phase)),
  );
  const lateIn = ({ round }: ShardsToSum): readonly string[] =>
    updatesByRound.at((round % updatesByRound.length) - 1)!;
  const keyOf = (all: ShardsToSum): string =>
    `${all.phase} ${all.shards.join()} ${all.sizes.join()} after ${lateIn(all).join()}`;
  const find = (all: ShardsToSum): CombinedRound | undefined => device.combined.get(keyOf(all));
  let canCombine = device.accelerator.combine !== undefined;
  return {
    lateIn,
    find,
    /** Undefined if the round is to be computed call by call. */
    async obtain(all: ShardsToSum, round: DeviceRound): Promise<CombinedRound | undefined> {
      if (!canCombine || !round.isSmall || device.memory.gpu() === undefined) return undefined;
      const known = find(all);
      if (known !== undefined) return known;
      const late = lateIn(all).flatMap((name) => all.weights[name]!);
      const phase = `Phase '${recipe.phases[all.phase]!.name}'`;
      try {
        const combined = await combineRound(device, round, { weights: tensorsOf(all), late });
        if (!combined.isCut)
          device.warn(
            `${phase} gives other last bits when it is cut in two, so the GPU waits for all new weights before it begins.`,
          );
        return device.combined.set(keyOf(all), combined);
      } catch (error) {
        if (!(error instanceof LockstepError) || error.code !== 'numerics-mismatch') throw error;
        device.warn(
          `${phase} gives other last bits as one graph than call by call, so rounds stay in single calls, which is slower. Please report it.`,
        );
        canCombine = false;
        return undefined;
      }
    },
  };
}
