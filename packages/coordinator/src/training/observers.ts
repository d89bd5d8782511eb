/**
 * The interface by which the rest of the coordinator observes training, and makes decisions about
 * it.
 */
import type { CarrierName } from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { SavedNetwork } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { Do, Effect, Event, Verdict } from './core/events.ts';
import type { RefusalCode, Report } from './core/reports.ts';
import type { State } from './core/state.ts';

/** Work that the coordinator does itself, and whose time is measured. */
export type TimedPart = 'checkpoint' | 'data' | 'serialise' | 'send';

/**
 * An event for observers: an effect of the core, as it is carried out, or a finding of the runtime.
 */
export type TrainingFact =
  | Report
  | Do<'begin' | 'skip' | 'complete-step' | 'save-grid' | 'write-off'>
  | { readonly do: 'refuse'; readonly code: RefusalCode }
  /** `busy`: the names of workers that still computed for this round, or an earlier one. */
  | { readonly do: 'apply-round'; readonly round: CommittedRound; readonly busy: readonly string[] }
  /**
   * The coordinator has spent time on a part of its own work, in the round under way or before the
   * next.
   */
  | { readonly do: 'spend-time'; readonly part: TimedPart; readonly seconds: number }
  | {
      readonly do: 'move-bytes';
      readonly carrier: CarrierName;
      readonly direction: 'sent' | 'received';
      readonly bytes: number;
    }
  /**
   * The bytes that the busiest member of a loan has sent to the others in one round, without shared
   * memory.
   */
  | { readonly do: 'exchange-bytes'; readonly bytes: number }
  | { readonly do: 'complete-evaluation'; readonly line: EvaluationLine }
  | {
      readonly do: 'write-checkpoint';
      readonly checkpoint: Do<'checkpoint'>;
      readonly networks: readonly SavedNetwork[];
    }
  /** The core's state may have changed: told at the start, and after every event. */
  | { readonly do: 'change-state'; readonly state: State };

/** Is told what happens in training, and reports it. Never throws, and never makes the run wait. */
export interface TrainingObserver {
  emit(fact: TrainingFact): void;
}

/** An observer whose facts can be held back while workers wait for the coordinator. */
export interface HeldObserver extends TrainingObserver {
  hold(): void;
  /** Passes on what was held, in order, and all further facts at once. */
  release(): void;
}

export function withHolding(observer: TrainingObserver): HeldObserver {
  let held: TrainingFact[] | undefined;
  return {
    emit: (fact) => (held === undefined ? observer.emit(fact) : void held.push(fact)),
    hold: () => void (held ??= []),
    release() {
      const facts = held ?? [];
      held = undefined;
      for (const fact of facts) observer.emit(fact);
    },
  };
}

/** The timeline of a run, for `--trace`. */
export interface Trace {
  /** Whether this part of the run is being traced. If so, workers are asked for timestamps. */
  readonly isShowing: boolean;
  event(event: Event, atMs: number): void;
  /**
   * Records the time just before a message is sent. `effect` comes too late for that: by then the
   * receiver may have read it.
   */
  sending(atMs: number): void;
  /**
   * Whether the timeline needs the times of this effect, an action that the core has decided on.
   */
  wants(effect: Effect): boolean;
  effect(effect: Effect, startMs: number, endMs: number): void;
  close(): Promise<void>;
}

/** Says whether an evaluated step is the best so far, and whether the run ends with it. */
export type EvaluationJudge = (line: EvaluationLine) => Verdict;
