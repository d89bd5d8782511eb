/**
 * A replica in the host's memory, updated by the coordinator's own code. It works with whatever
 * computes.
 */
import {
  applyGradients,
  type Chunked,
  type Clock,
  createArenaFor,
  createOptimizer,
  formatsOf,
  free,
  inParts,
  inTurns,
  movedLength,
  roundFlat,
  type RunSettings,
  squaredNormInBlocks,
  type TrainedNetwork,
} from '@lockstep/shared';
import type { Compute } from '../compute.ts';
import { createScratch, sumsOnHost } from './host-sums.ts';
import type { LentNetwork, Replica, Update, Updated } from './replica.ts';

interface Network extends TrainedNetwork {
  /** The weights that gradients are computed with: a rounded copy, if `--wire` asks for one. */
  readonly used: Float32Array;
}

type Run = Pick<RunSettings, 'shardCount' | 'wire'>;

export async function createHostReplica(
  compute: Compute,
  run: Run,
  lent: readonly LentNetwork[],
  clock: Clock,
): Promise<Replica> {
  const paused = <T>(work: Chunked<T>): Promise<T> =>
    inTurns(work, (goOn) => void clock.after(0, goOn));
  const { weight: format } = formatsOf(run.wire);
  const networks = new Map<string, Network>();
  let version = 0;
  const allocate = arenaFor(lent, format !== undefined, compute.longestGradient);

  function* copy({
    name,
    optimizer: spec,
    slots,
    state,
    ...network
  }: LentNetwork): Chunked<Network> {
    const weights = allocate(network.weights.length);
    yield* inParts(weights.length, (start, end) =>
      weights.set(network.weights.subarray(start, end), start),
    );
    const optimizer = yield* createOptimizer(spec, weights);
    optimizer.restore({ ...optimizer.state(), slots });
    const used = format === undefined ? weights : allocate(weights.length);
    return {
      name,
      manifest: compute.manifests[name]!,
      weights,
      used,
      optimizer,
      state: state?.slice(),
    };
  }

  /** Has the worker compute with a network's present weights, and this much of its state. */
  function* publish(
    { name, weights, used }: Network,
    state: Float32Array | undefined,
  ): Chunked<void> {
    if (format !== undefined) yield* roundFlat(weights, { format, count: weights.length }, used);
    compute.setWeights(name, (version += 1), used, state);
  }

  function* update(
    gradient: Float32Array,
    { networks: names, ...options }: Update,
  ): Chunked<Updated[] | undefined> {
    const changed = names.map((name) => networks.get(name)!);
    const optimizers = Object.fromEntries(
      changed.map(({ name, optimizer }) => [name, optimizer.spec]),
    );
    const updated: Updated[] | undefined = yield* applyGradients(
      changed,
      { optimizers },
      gradient,
      options,
    );
    for (const [index, network] of updated === undefined ? [] : changed.entries()) {
      yield* publish(network, movedState(network));
      if (options.isMeasured)
        updated![index] = {
          ...updated![index]!,
          weightNorm: Math.sqrt(yield* squaredNormInBlocks(network.weights)),
        };
    }
    return updated;
  }

  for (const network of lent) networks.set(network.name, await paused(copy(network)));
  const scratch = createScratch();
  const total = allocate(compute.longestGradient);
  return {
    async resume(loan) {
      for (const { name, scalars } of loan.networks) {
        const network = networks.get(name)!;
        network.optimizer.restore({ ...network.optimizer.state(), scalars });
        await paused(publish(network, network.state));
      }
      return true;
    },
    async gradient(job) {
      const answer = await compute.gradient(job, (sum, length) =>
        sum === 0 ? total.subarray(0, length) : undefined,
      );
      return {
        outcomes: answer.outcomes,
        copiedBytes: answer.copied,
        sums: sumsOnHost(answer, compute.rounded[job.phase]!, run.shardCount, scratch),
        update: (how) => paused(update(answer.flats[0]!, how)),
        close: (isSending) =>
          void (
            isSending || answer.flats.filter(({ buffer }) => buffer !== total.buffer).forEach(free)
          ),
      };
    },
    save: async () =>
      [...networks.values()].flatMap((network) => {
        const state = movedState(network);
        return [
          network.weights,
          ...Object.values(network.optimizer.state().slots),
          ...(state === undefined ? [] : [state]),
        ];
      }),
    // The garbage collector frees it, once the worker computes with other weights.
    dispose: () => networks.clear(),
  };
}

/**
 * One memory for weights, their rounded copy, optimizers and a gradient: kernels and TensorFlow
 * work there without copying.
 */
function arenaFor(
  lent: readonly LentNetwork[],
  isRounded: boolean,
  gradientLength: number,
): (length: number) => Float32Array {
  const arrays = lent.flatMap(({ weights, slots }) => [
    weights,
    ...(isRounded ? [weights] : []),
    ...Object.values(slots),
  ]);
  return createArenaFor([...arrays.map(({ length }) => length), gradientLength]);
}

function movedState({ manifest, state }: TrainedNetwork): Float32Array | undefined {
  return state?.subarray(0, movedLength(manifest.state!));
}
