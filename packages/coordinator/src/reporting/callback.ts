/**
 * The one way to watch a run, like the callbacks of Keras or Lightning. The run's files, metrics,
 * log, live page and timeline are callbacks too.
 */
import type { Clock } from '@lockstep/shared';
import type { RecordEvent, RunEvent } from './run-events.ts';
import type { Metrics } from './metrics/metrics.ts';
import type { TrainedNetwork } from '../storage/run/results.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Summary } from '../storage/run/summary.ts';
import type { EvaluationLine } from '../training/arithmetic/evaluation.ts';
import type { Verdict } from '../training/core/events.ts';
import type { Plan } from '../training/core/plan.ts';
import type { Placement } from '../planning/placement/place-workers.ts';

/** The hooks, in the order of a run. A callback may end a run, but never changes its weights. */
export interface Callback {
  /** Whether this callback had ended the run early at the step from which it is resumed. */
  hasEnded?(step: number): boolean;
  /** Called before any port is open, for a training that has something left to compute. */
  onPlan?(placement: Placement): void;
  /** Called before the first event, unless the job is a pool without a run directory. */
  onStart?(started: StartedRun): void;
  /** Called with every event of the session, in order. Must not throw, or make the run wait. */
  readonly onEvent?: (event: RunEvent) => void;
  /** Returns the results that are reported and judged in place of those of an evaluation. */
  amendEvaluation?(line: EvaluationLine): EvaluationLine;
  /** Judges an evaluation: whether its step is the best so far, and whether the run ends there. */
  onEvaluation?(line: EvaluationLine): Verdict;
  /** The steps whose checkpoints are kept however old they are. `names`: those that exist. */
  keptSteps?(names: readonly string[]): number[];
  /** Called once, when the session's workers have ended, to complete the callback's files. */
  onClose?(): Promise<void> | void;
  /** Adds to summary.json, and to the exported networks, of a run that has trained `steps` steps. */
  summarize?(steps: number): Promise<{
    readonly summary?: Partial<Summary>;
    /** The networks for best-model/. */
    readonly bestModel?: readonly TrainedNetwork[] | undefined;
    /** The networks for model/, in place of the last ones. */
    readonly model?: readonly TrainedNetwork[] | undefined;
  }>;
  /** Called last. `completed` is undefined for a run that has failed, or was stopped. */
  onEnd?(completed: CompletedRun | undefined): Promise<void> | void;
}

export interface StartedRun {
  readonly plan: Plan;
  /** The number of steps that are done already. */
  readonly step: number;
  readonly directory: RunDirectory;
  readonly record: RecordEvent;
  readonly metrics: Metrics;
  readonly clock: Clock;
  /** The size of the weights and optimizers, as a checkpoint has them; 0 until a worker has joined. */
  readonly modelBytes: () => number;
  /** Has the step after these many computed eagerly too, for the event `report-replay`. */
  readonly requestReplay: (steps: number) => void;
  readonly cancelReplay: (steps: number) => void;
}

export interface CompletedRun {
  readonly summary: Summary;
  readonly networks: readonly TrainedNetwork[];
  /** Whether `--resume` found nothing left to compute. */
  readonly wasComplete: boolean;
}

/** Shows an evaluation to all callbacks, and merges their verdicts. */
export function judgeEvaluation(callbacks: readonly Callback[], line: EvaluationLine): Verdict {
  return Object.assign({}, ...callbacks.map((each) => each.onEvaluation?.(line))) as Verdict;
}
