/**
 * A driven run takes its orders from a program in the same process, as `fit` gives them. It has no
 * data and no length of its own: it carries out an order, and rests until the next one. The program
 * keeps the model, so the run writes no checkpoints.
 */
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { Model } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { Order } from './core/events.ts';
import type { HeldOut } from './data/held-out.ts';
import type { OpenData } from './data/open-data.ts';

export interface Driver {
  /** The number of the run's first round, which keys its noise. Its steps are counted from 0. */
  readonly firstRound: number;
  /** The step at which the program expects to stop, for progress reports only. */
  expectedSteps(): number;
  /** Has the batches of the present order, by the cursor's step. */
  readonly data: OpenData;
  /** Has the samples that the present order evaluates. */
  readonly heldOut: HeldOut;
  /**
   * Given for a run in the background, which does not keep the process alive: the program does,
   * while it needs the run. Resolves when it does, and only then are messages read.
   */
  readonly whenNeeded?: (() => Promise<void>) | undefined;
  /** Called when the last local worker has ended for good, and so the run will. */
  lostWorkers(): void;
  /** Called with the address of the live page, once it is served. */
  announce(link: string): void;
  /**
   * Called once the workers are ready, and after each order. The program may read and change the
   * model until it calls `carryOut`.
   */
  rest(model: Model, carryOut: (order: Order) => void): void;
  /** Called with each step, from 0, and again if a loan is written off and it is computed again. */
  trained(step: number, round: CommittedRound): void;
  /** Called with the results of an evaluation. Returns whether the run is to report them. */
  evaluated(line: EvaluationLine): boolean;
}
