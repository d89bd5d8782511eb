/**
 * A replica in the host's memory, updated by the same code as the coordinator's model. It works
 * with every backend.
 */
import {
  answerLength,
  applySummedGradient,
  type Chunked,
  type Clock,
  createArenaFor,
  createMakeDense,
  createOptimizer,
  formatsOf,
  free,
  inTurns,
  movedLength,
  roundFlat,
  type RunSettings,
  squaredNormInParts,
  type TrainedNetwork,
  unpackGradient,
} from '@lockstep/shared';
import type { Compute } from '../compute-interface.ts';
import { createScratch, sumsOnHost } from './host-sums.ts';
import type { LentNetwork, Replica, Update, NetworkUpdate } from '../replica-interface.ts';

interface Network extends TrainedNetwork {
  /** The weights that gradients are computed with: a rounded copy, if `--wire` asks for one. */
  readonly used: Float32Array;
  /**
   * Whether `state` includes the frozen weights. A replica that has moved here from a GPU leaves
   * them there.
   */
  hasFrozen: boolean;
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
  const { publish, update } = createUpdater(compute, run, networks);
  const allocate = arenaFor(compute, lent, format !== undefined);

  function* createNetwork({ name, optimizer: spec }: LentNetwork): Chunked<Network> {
    const manifest = compute.manifests[name]!;
    const weights = allocate(manifest.length);
    const optimizer = yield* createOptimizer(spec, weights);
    const used = format === undefined ? weights : allocate(weights.length);
    const state = manifest.state && new Float32Array(manifest.state.length);
    return { name, manifest, weights, used, optimizer, state, hasFrozen: false };
  }

  for (const network of lent) networks.set(network.name, await paused(createNetwork(network)));
  const arrays = lent.flatMap(({ name, slots }) => {
    const network = networks.get(name)!;
    const { weights, optimizer, state } = network;
    const flats = [weights, ...slots.map((slot) => optimizer.state().slots[slot]!)];
    return [...flats, ...(state ? [state] : [])].map((flat) => ({ network, flat }));
  });
  const scratch = createScratch();
  const total = allocate(compute.longestGradient);
  return {
    async write({ array, start, end }, values) {
      const { network, flat } = arrays[array]!;
      flat.set(values, start);
      network.hasFrozen ||= flat === network.state && end === flat.length;
    },
    read: async ({ array, start, end }) => arrays[array]!.flat.subarray(start, end),
    async resume(loan) {
      for (const { name, scalars } of loan.networks) {
        const network = networks.get(name)!;
        network.optimizer.restore({ ...network.optimizer.state(), scalars });
        await paused(publish(network, network.hasFrozen ? network.state : movedState(network)));
      }
      return true;
    },
    async gradient(job) {
      const answer = await compute.gradient(job, (sum, length) =>
        sum === 0 ? total.subarray(0, length) : undefined,
      );
      return {
        outcomes: answer.outcomes,
        copied: answer.copied,
        compileSeconds: answer.compileSeconds,
        sums: sumsOnHost(answer, compute.rounded[job.phase]!, run.shardCount, scratch),
        update: (how) => paused(update(answer.flats[0]!, how)),
        close(isSending) {
          answer.pending?.close();
          if (!isSending)
            answer.flats.filter(({ buffer }) => buffer !== total.buffer).forEach(free);
        },
      };
    },
    canHold: (others) => JSON.stringify(others) === JSON.stringify(lent),
    // The garbage collector frees it, once the worker computes with other weights.
    dispose: () => networks.clear(),
  };
}

/** Creates the functions that update the networks, and hand their weights to `compute`. */
function createUpdater(compute: Compute, run: Run, networks: ReadonlyMap<string, Network>) {
  const { weight: format } = formatsOf(run.wire);
  const makeDense = createMakeDense();
  let version = 0;

  /** Has the worker compute with a network's present weights, and this much of its state. */
  function* publish(
    { name, weights, used }: Network,
    state: Float32Array | undefined,
  ): Chunked<void> {
    if (format !== undefined) yield* roundFlat(weights, { format, count: weights.length }, used);
    compute.setWeights(name, (version += 1), used, state);
  }

  function* update(
    packed: Float32Array,
    { networks: names, ...options }: Update,
  ): Chunked<NetworkUpdate[] | undefined> {
    const changed = names.map((name) => networks.get(name)!);
    const length = answerLength(changed.map(({ manifest }) => manifest));
    const { flat, ranges } = makeDense(unpackGradient(packed, length)!);
    const updated: NetworkUpdate[] | undefined = yield* applySummedGradient(changed, flat, {
      ...options,
      ranges,
    });
    for (const [index, network] of updated === undefined ? [] : changed.entries()) {
      yield* publish(network, movedState(network));
      if (options.isMeasured)
        updated![index] = {
          ...updated![index]!,
          weightNorm: Math.sqrt(yield* squaredNormInParts(network.weights)),
        };
    }
    return updated;
  }

  return { publish, update };
}

/**
 * One memory for weights, their rounded copy and a gradient: kernels and TensorFlow
 * work there without copying.
 */
function arenaFor(
  { manifests, longestGradient }: Compute,
  lent: readonly LentNetwork[],
  isRounded: boolean,
): (length: number) => Float32Array {
  const lengths = lent.flatMap(({ name }) =>
    Array<number>(isRounded ? 2 : 1).fill(manifests[name]!.length),
  );
  return createArenaFor([...lengths, longestGradient]);
}

function movedState({ manifest, state }: TrainedNetwork): Float32Array | undefined {
  return state?.subarray(0, movedLength(manifest.state!));
}
