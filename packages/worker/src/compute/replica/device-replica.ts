/**
 * A replica in a GPU's memory. With one member, only samples and losses cross the bus. With
 * several, the GPU copies slices to and from shared memory itself, and adds them on the device.
 *
 * TensorFlow and Lockstep's kernels take turns: `gpu.flatOf` waits for TensorFlow, and `gpu.wait`
 * for the kernels.
 */
import {
  type Bounds,
  foldSums,
  formatsOf,
  movedLength,
  type Rounded,
  roundedInSlice,
  type Tensor,
  type TreeNode,
} from '@lockstep/shared';
import { type DeviceFlat, type Gpu, gpuFailure, sliceOnDevice } from '@lockstep/tensorflow';
import type { Sums } from '../../mesh/sums.ts';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientJob, KeptAnswer } from '../gradient-job.ts';
import {
  allocateNetwork,
  changingFlats,
  type DeviceNetwork,
  updateOnDevice,
} from './device-model.ts';
import type { LentNetwork, Replica } from '../replica-interface.ts';

type Allocate = (length: number) => DeviceFlat;
type ReplicaContext = Pick<ComputeContext, 'backend' | 'networks' | 'held' | 'run'>;

/**
 * `gradient` leaves its sums on the device. Throws `gpu-unavailable` if the GPU's memory is full.
 */
export function createDeviceReplica(
  context: ReplicaContext,
  gpu: Gpu,
  gradient: (job: GradientJob) => Promise<KeptAnswer>,
  lent: readonly LentNetwork[],
): Replica {
  const { backend, run } = context;
  const guarded = <T>(work: () => T): T => {
    try {
      return work();
    } catch (error) {
      throw gpuFailure(error, backend) ?? error;
    }
  };
  const { networks, scratch, findTensors, publish, dispose } = guarded(() =>
    allocateModel(context, gpu, lent),
  );
  return {
    ...createSegmentAccess(context, gpu, [...networks.values()], guarded),
    async resume(loan) {
      guarded(() => {
        findTensors();
        gpu.unpinUnused();
        for (const { name, scalars } of loan.networks) {
          const { optimizer } = networks.get(name)!;
          optimizer.restore({ ...optimizer.state(), scalars });
          publish(name);
        }
        gpu.wait();
      });
      return true;
    },
    async gradient(job) {
      const { nodes, tensors, rounded, pending, overlap, ...answer } = await gradient(job);
      const flats = guarded(() => tensors.map(gpu.flatOf));
      return {
        ...answer,
        sums: {
          ...sumsOnDevice(gpu, { nodes, flats, rounded, shardCount: run.shardCount }, scratch),
          pending,
          overlap,
        },
        update: async ({ networks: names, ...options }) =>
          guarded(() => {
            const changed = names.map((name) => networks.get(name)!);
            const updated = updateOnDevice(gpu, changed, flats[0]!, options);
            if (updated !== undefined) names.forEach(publish);
            return updated;
          }),
        close() {
          guarded(gpu.wait);
          pending?.close();
          backend.tf.dispose(tensors);
        },
      };
    },
    dispose,
  };
}

/** Creates the functions that copy segments of the model to and from the GPU. */
function createSegmentAccess(
  context: ReplicaContext,
  gpu: Gpu,
  networks: readonly DeviceNetwork[],
  guarded: <T>(work: () => T) => T,
): Pick<Replica, 'write' | 'read'> {
  const staging = gpu.staging('model segment');
  const arrays = networks.flatMap((network) =>
    changingFlats(network).map((flat) => ({ network, flat })),
  );
  /** The frozen weights of the network whose state is arriving. */
  let frozen: Float32Array | undefined;
  return {
    async write({ array, start, end }, values) {
      const { network, flat } = arrays[array]!;
      // Only a segment of a state can reach beyond its array on the GPU. The excess is frozen
      // weights.
      const moved = Math.max(start, Math.min(end, flat.length));
      guarded(() => {
        const pinned = staging(moved - start).subarray(0, moved - start);
        pinned.set(values.subarray(0, pinned.length));
        gpu.upload(sliceOnDevice(flat, start, moved), pinned);
        gpu.wait();
      });
      if (moved === end) return;
      const { length } = context.networks[network.name]!.manifest.state!;
      frozen ??= new Float32Array(length - flat.length);
      frozen.set(values.subarray(moved - start), moved - flat.length);
      if (end < length) return;
      context.held.setFrozen(network.name, frozen);
      frozen = undefined;
    },
    read: async ({ array, start, end }) =>
      guarded(() => {
        const values = staging(end - start).subarray(0, end - start);
        gpu.download(values, sliceOnDevice(arrays[array]!.flat, start, end));
        gpu.wait();
        return values;
      }),
  };
}

/**
 * Takes the GPU's memory for the lent networks, beside the tensors that the recipe computes with. If
 * that fails, it frees what it has taken.
 */
function allocateModel(
  { backend, held, run, networks: built }: ReplicaContext,
  gpu: Gpu,
  lent: readonly LentNetwork[],
) {
  const { weight: format } = formatsOf(run.wire);
  const owned: Tensor[] = [];
  const allocate: Allocate = (length) => {
    const flat = gpu.allocate(length);
    owned.push(flat.tensor);
    return flat;
  };
  const scratch = createScratch(allocate);
  const networks = new Map<string, DeviceNetwork>();
  /**
   * For each network, the kernels that copy its flat weights and its flat state into their tensors.
   */
  const scatters = new Map<string, readonly ReturnType<Gpu['scatterTo']>[]>();

  /** Finds the tensors that the worker computes with now: an evaluation may have replaced them. */
  function findTensors(): void {
    for (const name of networks.keys()) {
      const tensors = held.changingOf(name);
      const count = built[name]!.manifest.parameters.length;
      backend.accelerator!.upload(tensors);
      for (const scatter of scatters.get(name) ?? []) scatter.dispose();
      scatters.set(name, [tensors.slice(0, count), tensors.slice(count)].map(gpu.scatterTo));
    }
  }

  /** Overwrites those tensors with a network's weights and state. */
  function publish(name: string): void {
    const { weights, state } = networks.get(name)!;
    const [toWeights, toState] = scatters.get(name)!;
    const used = format === undefined ? weights : scratch('rounded weights', weights.length);
    if (format !== undefined) gpu.round(used, weights, { format, count: weights.length });
    toWeights!.fill(used);
    if (state !== undefined) toState!.fill(state.values);
  }

  function dispose(): void {
    gpu.wait();
    for (const scatter of [...scatters.values()].flat()) scatter.dispose();
    backend.tf.dispose(owned);
  }

  try {
    for (const network of lent) {
      const { manifest } = built[network.name]!;
      const moved = manifest.state && new Float32Array(movedLength(manifest.state));
      held.set(network.name, 0, new Float32Array(manifest.length), moved);
      networks.set(network.name, allocateNetwork(gpu, network, manifest, allocate));
    }
    findTensors();
    // Allocate now for the most norms that an update can need, since an update must not fail
    // halfway.
    const flats = [...networks.values()].flatMap(({ weights, state }) =>
      state === undefined ? [weights, weights] : [weights, weights, state.values],
    );
    gpu.squaredNorms(flats);
  } catch (error) {
    dispose();
    throw error;
  }
  return { networks, scratch, findTensors, publish, dispose };
}

/** Returns a reusable buffer by name. */
type Scratch = (name: string, length: number) => DeviceFlat;

function createScratch(allocate: Allocate): Scratch {
  const flats = new Map<string, DeviceFlat>();
  return (name, length) => {
    // The margin allows for segments that differ by a block. A buffer that has become too small may
    // still be in use, so it is freed only with the replica.
    if ((flats.get(name)?.length ?? -1) < length) flats.set(name, allocate(length + 64));
    return sliceOnDevice(flats.get(name)!, 0, length);
  };
}

interface OnDevice {
  readonly nodes: readonly TreeNode[];
  readonly flats: readonly DeviceFlat[];
  readonly rounded: Rounded;
  readonly shardCount: number;
}

/** Sums that lie in the GPU's memory. The first becomes the total. */
function sumsOnDevice(
  gpu: Gpu,
  { nodes, flats, rounded, shardCount }: OnDevice,
  scratch: Scratch,
): Sums {
  const slice = (index: number, { start, end }: Bounds): DeviceFlat =>
    sliceOnDevice(flats[index]!, start, end);
  return {
    nodes,
    length: flats[0]!.length,
    rounded,
    read(index, bounds, buffer) {
      const into = buffer();
      gpu.download(into, slice(index, bounds));
      return into;
    },
    reduce(bounds, others, into) {
      const own = nodes.map((node, index) => ({ node, flat: slice(index, bounds) }));
      const uploaded = others.map(({ node, flat: values }, index) => {
        const flat = scratch(`slice ${index}`, values.length);
        gpu.upload(flat, values);
        return { node, flat };
      });
      let additions = own.length + others.length - 1;
      const total = foldSums([...own, ...uploaded], shardCount, (left, right) => {
        // The last addition writes straight into the total's place.
        const sum = (additions -= 1) === 0 ? own[0]!.flat : left;
        gpu.add(sum, left, right);
        gpu.round(sum, sum, roundedInSlice(bounds, rounded));
        return sum;
      });
      gpu.download(into, total);
    },
    write: (bounds, total) => gpu.upload(slice(0, bounds), total),
    copied: gpu.downloaded,
  };
}
