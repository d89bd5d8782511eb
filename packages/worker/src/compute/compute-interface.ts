/** The interface of a worker's computations, in one process or in a team. Types only. */
import type {
  GenerateRequest,
  Manifests,
  Reason,
  Replay,
  Rounded,
  ShardOutcome,
  Split,
  Work,
} from '@lockstep/shared';
import type { LentNetwork, Replica, ReplicaCheck, ReplicaOptions } from './replica-interface.ts';
import type { GradientAnswer, GradientJob, ShardsJob, SumMemory } from './gradient-job.ts';

/** Averaged weights by network, as flat arrays, to use instead of its current weights. */
export type Averages = Readonly<Record<string, Float32Array>>;

/** Which images, rows or texts to generate. */
export interface GenerateJob extends GenerateRequest {
  readonly averages?: Averages;
  /** Called with the share of the job that is done, from 0 to 1. */
  readonly onProgress?: ((share: number) => Promise<void>) | undefined;
}

export interface EvaluationJob extends ShardsJob {
  readonly evaluation: number;
  readonly rows: NonNullable<Work['rows']>;
  readonly averages?: Averages;
}

/** A round whose shards are all computed again. */
export type ReplayJob = Pick<GradientJob, 'phase' | 'round' | 'batchSize' | 'samples'>;

export interface EvaluatedShard extends ShardOutcome {
  /** The result of the evaluation `quality`, in place of metrics (`FeaturesOf`). */
  readonly features?: Float32Array;
  /** The values of each of `outputs`. */
  readonly values?: readonly Float32Array[];
}

export interface Compute {
  readonly manifests: Manifests;
  /** The result of the proof, if the run has `checksSplit`. */
  readonly split?: Split;
  /**
   * Number of elements of the longest sum that `gradient` returns in any phase, batch statistics
   * included.
   */
  readonly longestGradient: number;
  /** By phase, the part of its gradient that `--wire` rounds. */
  readonly rounded: readonly Rounded[];
  /**
   * Replaces a network's weights, and its state if it has any. If `state` omits the frozen weights
   * at its end, the previous ones are kept. The arrays must not change while this version is in
   * use.
   */
  setWeights(network: string, version: number, flat: Float32Array, state?: Float32Array): void;
  /** Whether it needs `setWeights` for a network, although its replica has those weights. */
  lacks?(network: string): boolean;
  /**
   * Computes the summed gradients of a job's shards. One call at a time. Throws `compute-failed`
   * when the backend fails.
   */
  gradient(job: GradientJob, memory?: SumMemory): Promise<GradientAnswer>;
  /** Computes a batch eagerly, and reports what happens in it (`replay/replay-batch.ts`). */
  replay(job: ReplayJob): Promise<Replay>;
  /**
   * Finds out whether its GPU updates weights with the coordinator's bits. Absent if replicas stay
   * in the host's memory.
   */
  checkReplica?(warn: (sentence: string) => void): Promise<ReplicaCheck>;
  /**
   * Creates an empty replica where it computes: on its GPU, or in the processes of its team.
   * Undefined if it cannot.
   */
  createReplica?(
    networks: readonly LentNetwork[],
    options: ReplicaOptions,
  ): Promise<Replica | undefined>;
  /**
   * Starts on the likely next job before its weights arrive: draws the random inputs and, on a GPU,
   * begins to compute. Absent if the implementation does that by itself.
   */
  workAhead?(job: Pick<GradientJob, 'round' | 'shards'>): void;
  /**
   * Generates images, or tokens of texts. Each full grid of a set has the same bits, however many
   * samples are requested after it. With an `input`, it calls the recipe's function of that name.
   */
  generate(job: GenerateJob): Promise<Float32Array>;
  /**
   * Computes an evaluation's metrics for each shard, as means over its samples, in ascending shard
   * order.
   */
  evaluate(job: EvaluationJob): Promise<EvaluatedShard[]>;
  /**
   * Computes the hash that shows whether workers compute equal bits. `warn` is called with what a
   * person should know of the recipe.
   */
  fingerprint(warn?: (remark: Reason) => void): Promise<string>;
  /** Whether the phases that have run so far, as for `fingerprint`, are largely uncompiled. */
  usesOneThread?(): boolean;
  dispose(): void;
}

/** A `Compute` whose backend is loaded in this process, and not in others (`team/team.ts`). */
export interface LocalCompute extends Compute {
  workAhead(job: Pick<GradientJob, 'round' | 'shards'>): void;
  version(network: string): number | undefined;
  /** Throws what `fingerprint` would for the recipe's evaluations and its `generate`. */
  tryInference(): Promise<void>;
  /**
   * Number of tensors that the backend holds: constant from one job to the next, unless some leak.
   */
  tensorCount(): number;
}
