/** Predicts the time of a step on a cluster. */
import { meshRoundSeconds, wireBytes, type WireFormat } from '@lockstep/shared';
import {
  costsWith,
  gpuBytesPerSecond,
  type MeasuredCosts,
  stagedSecondsPerByte,
  defaultCosts,
} from './costs.ts';

export interface Cluster {
  readonly hosts: number;
  readonly gpus: number;
  readonly parameters: number;
  /** Speed of each host's network, in each direction. */
  readonly linkBitsPerSecond: number;
  /** Time in which a GPU computes its share of a step's gradients. */
  readonly computeSeconds: number;
  /**
   * Whether workers compute on CPUs, so that replicas are added and updated by processors. Default:
   * false.
   */
  readonly isOnCpus?: boolean;
  /**
   * Whether a star's copies between host and GPU come on top of `computeSeconds`. Default: false.
   */
  readonly gpuCopies?: boolean | undefined;
  /**
   * Number of phases in a step, each with a round trip between coordinator and workers. Default: 0.
   */
  readonly phases?: number;
  readonly wire?: WireFormat;
  /** Threads of the coordinator. Default: 1. */
  readonly threads?: number;
  readonly costs?: MeasuredCosts;
}

/** How the workers of a cluster are connected. */
export interface Arrangement {
  readonly topology: 'star' | 'mesh';
  /**
   * Whether all GPUs of a host are one worker (`worker --processes`). Otherwise each GPU is one.
   */
  readonly isHostOneWorker: boolean;
}

export interface Estimate extends Arrangement {
  /**
   * Bytes that cross the busiest link in a step: in a star that of the coordinator's host, to it
   * and from it; in a mesh any, each way.
   */
  readonly gradientBytes: number;
  readonly weightBytes: number;
  readonly linkSeconds: number;
  readonly tripSeconds: number;
  /**
   * Time in which each worker copies tensors and adds the gradients of its GPUs, before and after
   * it computes.
   */
  readonly workerSeconds: number;
  /**
   * Time in which each worker handles messages, and adds slices of gradients in a mesh, while bytes
   * cross the network.
   */
  readonly exchangeSeconds: number;
  /**
   * The coordinator's work, and its parts. In a mesh it has none, and each replica takes
   * `updatingSeconds`.
   */
  readonly coordinatorSeconds: number;
  readonly addingSeconds: number;
  readonly updatingSeconds: number;
  readonly messageSeconds: number;
  readonly stepSeconds: number;
  readonly coordinatorBytes: number;
}

/** Round trip between the coordinator and a worker of the same host, through shared memory. */
const secondsPerTrip = 0.003;
const programBytes = 0.15e9;
/**
 * How often a replica's update goes through an array of the model's size: for the norm, Adam, and
 * the copy into tensors.
 */
const updatePasses = 10;

export function estimate(cluster: Cluster, arrangement: Arrangement): Estimate {
  return (arrangement.topology === 'star' ? inStar : inMesh)(
    quantities(cluster, arrangement),
    arrangement,
  );
}

type Quantities = ReturnType<typeof quantities>;

function quantities(cluster: Cluster, { isHostOneWorker }: Arrangement) {
  const {
    hosts,
    parameters,
    phases = 0,
    wire = 'float32',
    threads = 1,
    costs = defaultCosts,
  } = cluster;
  const hostWorkers = isHostOneWorker ? 1 : cluster.gpus;
  return {
    ...cluster,
    phases,
    bytesOf: wireBytes(wire),
    /** Costs of the coordinator, and of a worker, which computes with one thread. */
    own: costsWith(costs, threads),
    single: costsWith(costs, 1),
    model: 4 * parameters,
    hostWorkers,
    workers: hosts * hostWorkers,
    /** Share of a worker's traffic that leaves its host. */
    away: (hosts - 1) / hosts,
  };
}

function inStar(quantities: Quantities, arrangement: Arrangement): Estimate {
  const { hosts, gpus, parameters, phases, bytesOf, own, single, model, workers, away } =
    quantities;
  const { isHostOneWorker } = arrangement;
  const elements = workers * away * parameters;
  const weightBytes = elements * bytesOf.weight;
  const gradientBytes = elements * bytesOf.gradient;
  const linkSeconds = (8 * (gradientBytes + weightBytes)) / quantities.linkBitsPerSecond;
  // Each worker reads the weights from shared memory and writes a gradient.
  const copySeconds = hosts === 1 || isHostOneWorker ? 2 * model * single.added : 0;
  const stagingSeconds = quantities.gpuCopies === true ? model * stagedSecondsPerByte : 0;
  const workerSeconds =
    copySeconds + stagingSeconds + (isHostOneWorker ? (gpus - 1) * model * own.added : 0);
  const exchangeSeconds = hosts > 1 ? 2 * model * single.message : 0;
  const messageSeconds = 2 * (workers * away) * model * own.message;
  const addingSeconds = (workers - 1) * model * own.added;
  const updatingSeconds = model * own.updated;
  const coordinatorSeconds = messageSeconds + addingSeconds + updatingSeconds;
  const tripSeconds = phases * secondsPerTrip;
  return {
    ...arrangement,
    gradientBytes,
    weightBytes,
    linkSeconds,
    tripSeconds,
    workerSeconds,
    exchangeSeconds,
    coordinatorSeconds,
    addingSeconds,
    updatingSeconds,
    messageSeconds,
    stepSeconds:
      quantities.computeSeconds +
      tripSeconds +
      workerSeconds +
      Math.max(linkSeconds, coordinatorSeconds, exchangeSeconds),
    // Weights, Adam's two moments and every worker's gradient.
    coordinatorBytes: programBytes + model * (3 + workers),
  };
}

function inMesh(quantities: Quantities, arrangement: Arrangement): Estimate {
  const {
    hosts,
    gpus,
    parameters,
    phases,
    bytesOf,
    own,
    single,
    model,
    hostWorkers,
    workers,
    away,
    isOnCpus = false,
  } = quantities;
  // Each worker sends its slices of the gradient, and then its slice of the sum to all. It receives
  // as much meanwhile.
  const gradientBytes = 2 * hostWorkers * away * parameters * bytesOf.gradient;
  const linkSeconds = (8 * gradientBytes) / quantities.linkBitsPerSecond;
  const others = (workers - 1) / workers;
  // A host that is one worker adds its GPUs' gradients itself: each copies its gradient down, and
  // the sum up.
  const busSeconds = isOnCpus
    ? 0
    : (2 * model * (arrangement.isHostOneWorker ? 1 : others)) / gpuBytesPerSecond.bus;
  const workerSeconds =
    busSeconds +
    (arrangement.isHostOneWorker ? 2 * model * single.added + (gpus - 1) * model * own.added : 0);
  const exchangeSeconds =
    4 * away * model * single.message + (isOnCpus ? others * model * single.added : 0);
  const updatingSeconds = isOnCpus
    ? model * single.updated
    : (updatePasses * model) / gpuBytesPerSecond.memory;
  const tripSeconds =
    workers === 1 ? 0 : phases * (hosts === 1 ? secondsPerTrip : meshRoundSeconds);
  return {
    ...arrangement,
    gradientBytes,
    weightBytes: 0,
    linkSeconds,
    tripSeconds,
    workerSeconds,
    exchangeSeconds,
    coordinatorSeconds: 0,
    addingSeconds: 0,
    updatingSeconds,
    messageSeconds: 0,
    stepSeconds:
      quantities.computeSeconds +
      tripSeconds +
      workerSeconds +
      Math.max(linkSeconds, exchangeSeconds) +
      updatingSeconds,
    // Weights and Adam's two moments, twice while they are lent or returned.
    coordinatorBytes: programBytes + 6 * model,
  };
}
