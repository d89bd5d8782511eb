/**
 * A replica: a worker's own copy of the model, with its optimizers, which it updates as the
 * coordinator would.
 */
import type {
  ApplyOptions,
  Loan,
  OptimizerSpec,
  Ready,
  ShardOutcome,
  UpdatedNetwork,
} from '@lockstep/shared';
import type { Sums } from '../../mesh/all-reduce.ts';
import type { GradientAnswer, GradientJob } from '../shard-gradients.ts';

/** A network as it is lent. Its arrays may be the coordinator's own: a replica copies them. */
export interface LentNetwork {
  readonly name: string;
  readonly optimizer: OptimizerSpec;
  readonly weights: Float32Array;
  readonly slots: Readonly<Record<string, Float32Array>>;
  readonly state: Float32Array | undefined;
}

export interface Update extends ApplyOptions {
  /** The networks that the phase updates. */
  readonly networks: readonly string[];
}

/**
 * `weightNorm`: of the new weights, in an update that is measured. Replicas that differ show it
 * there.
 */
export type Updated = UpdatedNetwork & { readonly weightNorm?: number | undefined };

export interface ReplicaRound {
  readonly outcomes: readonly ShardOutcome[];
  /** Absent only for the one member of a loan, if its processes have added up among themselves. */
  readonly sums?: Sums;
  readonly copiedBytes: GradientAnswer['copied'];
  /**
   * Applies the total that `sums` holds by now. Undefined if it is not finite: nothing has changed
   * then.
   */
  update(update: Update): Promise<readonly Updated[] | undefined>;
  /** Frees the sums. `isSending`: messages may still read them. */
  close(isSending: boolean): void;
}

/** Whether a worker can keep a replica on its GPU, as READY says it. */
export type ReplicaCheck = Pick<Ready, 'hasDeviceReplica' | 'replicaFault'>;

/** What a replica is created for. `warn` takes a sentence for people. */
export interface ReplicaOptions extends Pick<Loan, 'isNormInBlocks'> {
  readonly warn: (sentence: string) => void;
}

export type LoanTerms = Omit<Loan, 'payload'>;

export interface Replica {
  /**
   * Begins a loan: takes the optimizers' scalars, and has the worker compute with the replica's
   * weights. False if it cannot serve this one.
   */
  resume(loan: LoanTerms): Promise<boolean>;
  gradient(job: GradientJob): Promise<ReplicaRound>;
  /**
   * The arrays that have changed, network by network: weights, slots, moving averages. They stay as
   * they are until the next update.
   */
  save(): Promise<Float32Array[]>;
  /** Whether it is gone: the processes of a team that held it have all ended. */
  isLost?(): boolean;
  /**
   * If `error` says that the GPU's memory is full, frees this replica's part of it and returns the
   * arrays of `save`. Otherwise it changes nothing. Absent for a replica on the host.
   */
  evict?(error: unknown): Promise<Float32Array[] | undefined>;
  dispose(): void;
}
