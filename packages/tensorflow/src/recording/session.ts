/** Recorded operations that are ready to run. Types only. */
import type { Tensor } from '@lockstep/shared';
import type {
  GradientSegment,
  InPlacePass,
  InPlacePhase,
  Pixels,
  SlowKernels,
  Source,
  StageOptions,
  Stages,
} from '../backend/backend.ts';

export interface SparseResults {
  /** The loss and the metrics. */
  readonly scalars: Tensor[];
  readonly segments: GradientSegment[];
}

export interface Session {
  /** Runs a phase as `PhaseFunction.sparse` does. */
  runSparse?(inputs: readonly Tensor[], scalarCount: number): SparseResults | undefined;
  /**
   * Runs the operations on inputs like the recorded ones. Returns new tensors, in the order of the
   * recording's outputs.
   */
  run(inputs: readonly Tensor[]): Tensor[];
  /** As in `PhaseFunction`. Absent if the backend cannot. */
  readonly slowKernels?: () => SlowKernels | undefined;
  /** `weightCount`: the number of inputs that are weights, which come first. */
  readonly inPlace?: (weightCount: number, scalarCount: number) => ZeroCopySession;
  /** As `PhaseFunction.inStages`. Absent if the backend cannot. */
  readonly inStages?: (inputs: readonly Tensor[], plan: StagePlan) => Stages<readonly Tensor[]>;
  close(): void;
}

/** An `InPlacePhase` whose weights and inputs have positions instead of names. */
export interface ZeroCopySession extends Pick<InPlacePhase, 'joins'> {
  readonly compile: (shardCount: number, lateWeights: readonly number[]) => BeginPass;
}

/** `inputs`: those of one shard after the other, without the weights. */
export type BeginPass = (inputs: readonly Source[]) => InPlacePass<readonly Source[], unknown>;

/** `StageOptions` for a recorded phase, whose inputs and outputs have positions instead of names. */
export interface StagePlan extends Pick<StageOptions, 'cut' | 'rounded'> {
  readonly roles: readonly InputRole[];
  /** The number of outputs for the loss and the metrics. */
  readonly scalarCount: number;
}

export interface InputRole {
  readonly isLate?: boolean;
  readonly pixels?: Pixels | undefined;
}
