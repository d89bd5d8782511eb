/** Predicts the time of a step on a cluster, by the formulas of docs/scaling.md. The busiest link is that of the coordinator's host. */
import { meshRoundSeconds, wireBytes, type WireFormat } from '@lockstep/shared';
import { costsWith, type MeasuredCosts, stagedSecondsPerByte, usualCosts } from './costs.ts';

export interface Cluster {
  readonly hosts: number;
  readonly gpus: number;
  readonly parameters: number;
  /** Speed of each host's network, in each direction. */
  readonly linkBitsPerSecond: number;
  /** Time in which a GPU computes its share of a step's gradients. */
  readonly computeSeconds: number;
  /** Whether copies between host and GPU come on top of `computeSeconds`. Default: false. */
  readonly gpuCopies?: boolean | undefined;
  /** Number of phases in a step, each with a round trip between coordinator and workers. Default: 0. */
  readonly phases?: number;
  readonly wire?: WireFormat;
  /** Threads of the coordinator. Default: 1. */
  readonly threads?: number;
  readonly costs?: MeasuredCosts;
}

/** How the workers of a cluster are connected. */
export interface Arrangement {
  readonly topology: 'star' | 'mesh';
  /** Whether all GPUs of a host are one worker (`worker --processes`). Otherwise each GPU is one. */
  readonly isHostOneWorker: boolean;
}

export type Estimate = ReturnType<typeof estimate>;

/** Round trip between the coordinator and a worker of the same host (docs/performance.md, `scaling`). */
const secondsPerTrip = 0.003;
const programBytes = 0.15e9;

export function estimate(cluster: Cluster, arrangement: Arrangement) {
  const { topology, isHostOneWorker } = arrangement;
  const { hosts, parameters, linkBitsPerSecond, computeSeconds, phases = 0, wire = 'float32', threads = 1, costs = usualCosts } = cluster;
  const own = costsWith(costs, threads);
  // Workers compute with one thread each.
  const single = costsWith(costs, 1);
  const model = 4 * parameters;
  const hostWorkers = isHostOneWorker ? 1 : cluster.gpus;
  const workers = hosts * hostWorkers;
  /** Share of a worker's traffic that leaves its host. */
  const away = (hosts - 1) / hosts;
  const isStar = topology === 'star';
  // In a mesh, each worker of the host exchanges its slices, and the coordinator receives one gradient and sends the weights once.
  const elements = (isStar ? workers : hostWorkers + 1) * away * parameters;
  const [weightBytes, gradientBytes] = [elements * wireBytes(wire).weight, elements * wireBytes(wire).gradient];
  const linkSeconds = (8 * (gradientBytes + weightBytes)) / linkBitsPerSecond;
  // Each worker reads the weights from shared memory and writes a gradient.
  const copySeconds = hosts === 1 || isHostOneWorker ? 2 * model * single.added : 0;
  const stagingSeconds = cluster.gpuCopies === true ? model * stagedSecondsPerByte : 0;
  const workerSeconds = copySeconds + stagingSeconds + (isHostOneWorker ? (cluster.gpus - 1) * model * own.added : 0);
  const others = (workers - 1) / workers;
  const meshSeconds = others * model * (4 * single.message + single.added) + phases * meshRoundSeconds;
  const exchangeSeconds = isStar ? (hosts > 1 ? 2 * model * single.message : 0) : meshSeconds;
  const messages = isStar ? workers * away : 1;
  const messageSeconds = 2 * messages * model * own.message;
  const addingSeconds = isStar ? (workers - 1) * model * own.added : 0;
  const updatingSeconds = model * own.updated;
  const coordinatorSeconds = messageSeconds + addingSeconds + updatingSeconds;
  const tripSeconds = phases * secondsPerTrip;
  return {
    ...arrangement,
    /** Bytes of gradients that cross the busiest link in a step. */
    gradientBytes,
    weightBytes,
    linkSeconds,
    tripSeconds,
    /** Time in which each worker copies tensors through shared memory and adds the gradients of its GPUs, before and after it computes. */
    workerSeconds,
    /** Time in which each worker handles messages, and adds slices of gradients in a mesh, while bytes cross the network. */
    exchangeSeconds,
    coordinatorSeconds,
    addingSeconds,
    updatingSeconds,
    messageSeconds,
    stepSeconds: computeSeconds + tripSeconds + workerSeconds + Math.max(linkSeconds, coordinatorSeconds, exchangeSeconds),
    // Weights, Adam's two moments and every worker's gradient; in a mesh, two copies of the sum.
    coordinatorBytes: programBytes + model * (isStar ? 3 + workers : 6),
  };
}
