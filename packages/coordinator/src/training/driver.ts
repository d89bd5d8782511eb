/**
 * The runtime's view of a `WorkerPool`. A driven run takes its orders from a program in the same
 * process. It has no data and no length of its own: it carries out an order, and rests until the
 * next one. The program keeps the model, so the run writes no checkpoints.
 */
import type { Recipe, RunSettings } from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { Model } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { Order } from './core/events.ts';
import type { Batches } from './data/batches.ts';
import type { HeldOut } from './data/held-out.ts';

/** A model with the shapes and the batch size for which workers compile it. */
export interface Variant {
  readonly recipe: Recipe;
  /** In a pool of several, `run.variant` tells them apart, and the first has the index 0. */
  readonly run: RunSettings;
}

export interface Driver {
  /** The variant that was selected last. */
  variant(): Variant;
  /** The batches that the order under way trains on, by the cursor's step. */
  readonly batches: Batches;
  /** The samples that the order under way evaluates. */
  readonly heldOut: Omit<HeldOut, 'counts' | 'close'>;
  /**
   * Called once the workers are ready, and after each order. The program may read and change the
   * model until it calls `carryOut`.
   */
  rest(model: Model, carryOut: (order: Order) => void): void;
  /** Called with each step, from 0, and again if a loan is written off and it is computed again. */
  trained(step: number, round: CommittedRound): void;
  /** Called with the results of an evaluation. Returns whether the run is to report them. */
  evaluated(line: EvaluationLine): boolean;
  /** Called with a worker's answer to a request. */
  generated(values: Float32Array): void;
  /** Called with each token of a text that is streamed, and with a worker's progress. */
  onToken(token: number, index: number): void;
  onProgress(percent: number): void;
}
