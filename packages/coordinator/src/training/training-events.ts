/** The events that the runtime emits. `reporting/run-events.ts` adds those derived from them. */
import type { CarrierName } from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { SavedNetwork } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { Do, Effect, Event } from './core/events.ts';
import type { RefusalCode, Report } from './core/reports.ts';
import type { State } from './core/state.ts';

/** Work that the coordinator does itself, and whose time is measured. */
export type TimedPart = 'checkpoint' | 'data' | 'serialise' | 'send';

/** An effect of the core, as it is carried out, or a measurement of the runtime. */
export type TrainingEvent =
  | Report
  | TraceEvent
  | Do<'begin' | 'skip' | 'complete-step' | 'save-grid' | 'write-off'>
  | { readonly do: 'refuse'; readonly code: RefusalCode }
  /** `busy`: the names of workers that still computed for this round, or an earlier one. */
  | { readonly do: 'apply-round'; readonly round: CommittedRound; readonly busy: readonly string[] }
  /**
   * The coordinator has spent time on a part of its own work, in the round under way or before the
   * next.
   */
  | { readonly do: 'spend-time'; readonly part: TimedPart; readonly seconds: number }
  /** The coordinator can do nothing until samples have been read, and then they have been. */
  | { readonly do: 'await-samples'; readonly atMs: number }
  | { readonly do: 'receive-samples'; readonly atMs: number }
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

/** The times for the timeline of `--trace`. Other runs do not emit these. */
export type TraceEvent =
  /** The core is given an input, such as a worker's message. */
  | { readonly do: 'trace-input'; readonly input: Event; readonly atMs: number }
  /** Shards are about to be sent. A worker may read them before the effect has ended. */
  | { readonly do: 'trace-send'; readonly atMs: number }
  | {
      readonly do: 'trace-effect';
      readonly effect: Effect;
      readonly startMs: number;
      readonly endMs: number;
      /** Whether the timeline shows the current step in full. */
      readonly isSampled: boolean;
    };

export type EventBuffer = ReturnType<typeof createEventBuffer>;

/** Passes events on, or buffers them while workers wait for the coordinator. */
export function createEventBuffer(emit: (event: TrainingEvent) => void) {
  let held: TrainingEvent[] | undefined;
  return {
    emit: (event: TrainingEvent) => (held === undefined ? emit(event) : void held.push(event)),
    hold: () => void (held ??= []),
    /** Passes on the buffered events in order, and all further events at once. */
    release(): void {
      const events = held ?? [];
      held = undefined;
      for (const event of events) emit(event);
    },
  };
}
