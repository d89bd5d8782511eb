import type { ErrorCode, Fence } from '@lockstep/shared';
import type { NetworkFacts, Order, Run } from './events.ts';

export interface Options {
  readonly reconnectTimeoutMs: number;
  /** How long a worker that is asked to stop may go on computing, and returning the model. */
  readonly stopTimeoutMs: number;
  readonly endpoint: string;
  readonly identity: { readonly name: string };
  /** Whether the worker waits for another run when its run is over. */
  readonly isPersistent?: boolean | undefined;
  /** Whether the worker may leave its GPU for the CPU, if `jit` cannot compute a run there. */
  readonly isGpuOptional?: boolean | undefined;
}

export interface State {
  readonly options: Options;
  /**
   * Stage of the worker. `seeking`: no coordinator has answered. `preparing`: building networks.
   * `member`: may be given work. `skipping`: waits for the end of a run that it cannot train.
   * `ended`: shutting down.
   */
  stage: 'seeking' | 'preparing' | 'member' | 'skipping' | 'ended';
  seekDeadlineMs: number;
  /** What has last kept the worker from the coordinator that it seeks. */
  obstacle: string | undefined;
  /** Why the worker has left its GPU. It tries that again in the next run. */
  gpuFault: string | undefined;
  /** Whether the coordinator has admitted the worker on the current connection. */
  isAdmitted: boolean;
  /** Whether the last run is over, and no other has welcomed this worker since. */
  isBetweenRuns: boolean;
  /**
   * The number of lost connections, and the time of the first, since this coordinator last accepted
   * a result from this worker.
   */
  disconnects: { readonly count: number; readonly sinceMs: number } | undefined;
  welcomedMs: number;
  /** Whether the worker has sent a result over the current connection. */
  answered: boolean;
  /** Run, term and worker that the last WELCOME named: later messages must have the same. */
  fence: Fence | undefined;
  prepared: { readonly run: Run; readonly built: NetworkFacts } | undefined;
  preparing: Run | undefined;
  /** The variants of a pool that the worker has built, by their index, and the id of that in use. */
  readonly variants: Map<number, Run>;
  variantId: number | undefined;
  /** Highest number of a WORK or a loan in this term of the coordinator; 0 before the first. */
  newestWorkId: number;
  computing: Pick<Order, 'term' | 'workId' | 'isStarted'> | undefined;
  /**
   * The last round of a star that the worker was given, with those that are handed out after it.
   */
  handedOut: Pick<Order, 'round' | 'shards' | 'ahead'> | undefined;
  /**
   * The worker's loan, and the round that its replica has reached. Cleared by the next WORK other
   * than a `return`.
   */
  loan: { readonly id: number; round: number } | undefined;
  /**
   * Set if the worker was asked to stop while it computes or holds the model. It first sends its
   * result or the model, unless the deadline passes.
   */
  stopping:
    | { readonly reason: string; readonly code: ErrorCode | undefined; readonly deadlineMs: number }
    | undefined;
  /**
   * Version of the weights that the worker has of each network. Only those received since the last
   * WELCOME count.
   */
  holds: Record<string, number>;
}

export function createState(
  { endpoint, identity, reconnectTimeoutMs, stopTimeoutMs, isPersistent, isGpuOptional }: Options,
  nowMs: number,
): State {
  return {
    options: { endpoint, identity, reconnectTimeoutMs, stopTimeoutMs, isPersistent, isGpuOptional },
    stage: 'seeking',
    seekDeadlineMs: nowMs + reconnectTimeoutMs,
    obstacle: undefined,
    gpuFault: undefined,
    isAdmitted: false,
    isBetweenRuns: false,
    disconnects: undefined,
    welcomedMs: nowMs,
    answered: false,
    fence: undefined,
    prepared: undefined,
    preparing: undefined,
    variants: new Map(),
    variantId: undefined,
    newestWorkId: 0,
    computing: undefined,
    handedOut: undefined,
    loan: undefined,
    stopping: undefined,
    holds: {},
  };
}

/**
 * Time at which the worker's state machine (`step.ts`) needs a `tick` event; undefined if it waits
 * for nothing.
 */
export function nextDeadlineMs(state: State): number | undefined {
  return state.stage === 'seeking' ? state.seekDeadlineMs : state.stopping?.deadlineMs;
}
