/**
 * A replica: a worker's own copy of the model, with its optimizers, which it updates as the
 * coordinator would.
 */
import type {
  ApplyOptions,
  Loan,
  ModelSegment,
  Ready,
  ShardOutcome,
  UpdatedNetwork,
} from '@lockstep/shared';
import type { Sums } from '../mesh/sums.ts';
import type { Costs, GradientJob } from './gradient-job.ts';

/** Describes a lent network: its optimizer, and the names of the optimizer's slots. */
export type LentNetwork = Omit<Loan['networks'][number], 'scalars'>;

/** A model on its way to this worker, or back. */
export interface ModelTransfer {
  /** Calls `write` with each segment as it arrives. */
  receive(
    segments: readonly ModelSegment[],
    write: Replica['write'],
  ): Promise<'whole' | 'damaged' | 'cancelled'>;
  /** Tells the coordinator that the replica is ready to train. */
  confirm(): void;
  /** Sends each segment when the coordinator has room for it. False if that was cancelled. */
  send(segments: readonly ModelSegment[], read: Replica['read']): Promise<boolean>;
  cancel(): void;
}

/** Thrown where the processes of a team find that their replicas are not equal. */
export class ReplicasDiffer extends Error {}

export interface Update extends ApplyOptions {
  /** The networks that the phase updates. */
  readonly networks: readonly string[];
}

/**
 * `weightNorm` is the norm of the new weights, if the update is measured. It reveals replicas that
 * have diverged.
 */
export type NetworkUpdate = UpdatedNetwork & { readonly weightNorm?: number | undefined };

export interface ReplicaRound extends Costs {
  readonly outcomes: readonly ShardOutcome[];
  /**
   * Absent only if a team is the loan's sole member, and its processes have already all-reduced
   * among themselves.
   */
  readonly sums?: Sums;
  /**
   * Applies the total that `sums` holds by now. Undefined if it is not finite: nothing has changed
   * then.
   */
  update(update: Update): Promise<readonly NetworkUpdate[] | undefined>;
  /** Frees the sums, and what is pending of them. `isSending`: messages may still read them. */
  close(isSending: boolean): void;
}

/** Whether a worker can keep a replica on its GPU, as READY says it. */
export type ReplicaCheck = Pick<Ready, 'hasDeviceReplica' | 'replicaFault'>;

/** The options of a new replica. `warn` logs a warning for the user. */
export interface ReplicaOptions {
  readonly warn: (sentence: string) => void;
}

export interface Replica {
  /**
   * Overwrites a segment of the model. `values` may be a view of the coordinator's shared memory.
   */
  readonly write: (segment: ModelSegment, values: Float32Array) => Promise<void>;
  /** The values of a segment, which stay as they are until the next call of any method. */
  readonly read: (segment: ModelSegment) => Promise<Float32Array>;
  /**
   * Begins a loan: takes the optimizers' scalars, and has the worker compute with the replica's
   * weights. False if it cannot serve this one.
   */
  resume(loan: Loan): Promise<boolean>;
  gradient(job: GradientJob): Promise<ReplicaRound>;
  /** Whether this replica's memory can be reused for a model with these networks. */
  canHold?(networks: readonly LentNetwork[]): boolean;
  /** For a team: `checksumOfReplica` of every process. */
  checksum?(segments: readonly ModelSegment[]): Promise<number | undefined>;
  /** Whether it is gone: the processes of a team that held it have all ended. */
  isLost?(): boolean;
  /** For one on a GPU: whether `error` says that the GPU's memory is full. */
  mustMove?(error: unknown): boolean;
  dispose(): void;
}
