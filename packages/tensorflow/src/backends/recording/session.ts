/** Recorded operations that are ready to run. Types only. */
import type { Bounds, Tensor } from '@lockstep/shared';

export interface Session {
  /**
   * Runs the operations on inputs like the recorded ones. Returns new tensors, in the order of the
   * recording's outputs.
   */
  run(inputs: readonly Tensor[]): Tensor[];
  /**
   * Cuts a phase into pieces, for which it runs on these inputs. `scalarCount`: of its loss and metrics. Absent if the
   * backend cannot.
   */
  readonly cut?: (inputs: readonly Tensor[], scalarCount: number) => BucketSession;
  close(): void;
}

/** The pieces of a phase, one for each bucket of its gradient. */
export interface BucketSession {
  readonly order: readonly Bounds[];
  readonly begin: (inputs: readonly Tensor[]) => {
    /** Runs the next piece. Returns its bucket, and after the first one the loss and metrics. */
    readonly next: () => Tensor[];
    readonly close: () => void;
  };
  readonly close: () => void;
}
