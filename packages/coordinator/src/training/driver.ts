/**
 * The runtime's view of a `WorkerPool`. A driven run takes requests from a program in the same
 * process, such as a script that calls `fit`. It has no data set and no length of its own: it
 * executes a request, and is idle until the next. The program keeps the model, so the run writes no
 * checkpoints.
 */
import type { Recipe, Replay, RunSettings, Split } from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { Model } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { PoolRequest } from './core/events.ts';
import type { Batches } from './data/batches.ts';
import type { HeldOut } from './data/held-out.ts';

/** A model with the shapes and the batch size for which workers compile it. */
export interface Variant {
  readonly recipe: Recipe;
  /** If a pool has several variants, `run.variant` identifies each. The first has the index 0. */
  readonly run: RunSettings;
}

export interface Driver {
  /** The variant that was selected last. */
  variant(): Variant;
  /** What reports append to the names of the selected model, such as `_2`. Empty for the first. */
  suffix(): string;
  /** The batches that the current request trains on, by the cursor's step. */
  readonly batches: Batches;
  /** The samples that the current request evaluates. */
  readonly heldOut: Omit<HeldOut, 'counts' | 'close'>;
  /** Called with what limits the shards of the selected variant, when a worker has first built it. */
  onSplit(split: Split): void;
  /**
   * Called once the workers are ready, and after each request. The program may read and change the
   * model until it calls `submit`.
   */
  onIdle(model: Model, submit: (request: PoolRequest) => void): void;
  /**
   * Called after each step, counted from 0. Called again for steps that are recomputed after a lost
   * loan.
   */
  trained(step: number, round: CommittedRound): void;
  /** Called with the results of an evaluation. Returns whether the run is to report them. */
  evaluated(line: EvaluationLine): boolean;
  /** Called with what a worker has seen in a requested replay. */
  replayed(replay: Replay): void;
  /** Called with a worker's answer to a request. */
  generated(values: Float32Array): void;
  /** Called with each token of a text that is streamed, and with a worker's progress. */
  onToken(token: number, index: number): void;
  onProgress(percent: number): void;
}

/** Appends a model's suffix to the names of a round's phase, networks and metrics. */
export function labelRound(round: CommittedRound, suffix = ''): CommittedRound {
  if (suffix === '') return round;
  const { phase, networks, metrics } = round;
  return {
    ...round,
    phase: `${phase}${suffix}`,
    networks: networks.map((network) => ({ ...network, name: `${network.name}${suffix}` })),
    metrics: Object.fromEntries(
      Object.entries(metrics).map(([name, value]) => [`${name}${suffix}`, value]),
    ),
  };
}

export function labelEvaluation(line: EvaluationLine, suffix = ''): EvaluationLine {
  return { ...line, evaluation: `${line.evaluation}${suffix}` };
}
