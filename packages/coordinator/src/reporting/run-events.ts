/** Everything that happens in a run. Callbacks listen to these events (`callback.ts`). */
import type { Previewer } from '@lockstep/outputs/core';
import type { EventLine, LossLine } from '../storage/run/line-files.ts';
import type { CommittedRound } from '../training/arithmetic/round.ts';
import type { TrainingEvent } from '../training/training-events.ts';
import type { RoundSeconds, StepRecord } from './step-stats.ts';

/** The line of a completed step in losses.jsonl. */
export interface StepLine extends StepRecord {
  /** Number of the step, from 1. */
  readonly step: number;
  /** Number of samples that the run has trained on so far. */
  readonly images: number;
  /** The epsilon that a private run has spent so far. */
  readonly privacy?: { readonly epsilon: number };
}

/** Speed of the run, and the time that remains; undefined while unknown. */
export interface Rate {
  /** Samples a second, also if they are no images. */
  readonly imagesPerSecond?: number | undefined;
  readonly remainingSeconds?: number | undefined;
}

export type RunEvent =
  | TrainingEvent
  /** The log has said what is trained, and where to watch it. Workers are answered next. */
  | { readonly do: 'announce' }
  /** An entry of events.jsonl from the session or a callback, which does its own logging. */
  | { readonly do: 'record-session'; readonly entry: EventLine }
  /** The weights were updated once (a round). `seconds`: time of each part of the round. */
  | {
      readonly do: 'time-round';
      readonly round: CommittedRound;
      readonly seconds: RoundSeconds;
      /** As in `apply-round`. */
      readonly busy?: readonly string[];
    }
  /** A step was completed. `images`: number of its samples. */
  | {
      readonly do: 'report-step';
      readonly line: StepLine & LossLine;
      readonly images: number;
      readonly seconds: number;
      readonly rate: Rate;
    }
  | {
      readonly do: 'written-checkpoint';
      readonly path: string;
      readonly bytes: number;
      readonly isKept?: boolean;
      readonly seconds: number;
    }
  /** `isLast`: the run ends with this checkpoint, and so with this error. */
  | { readonly do: 'fail-checkpoint'; readonly error: unknown; readonly isLast: boolean }
  | {
      readonly do: 'show-preview';
      readonly step: number;
      readonly format: Previewer['format'];
      readonly bytes: Uint8Array;
    };

export type RecordEvent = (entry: EventLine) => void;

type Handlers = {
  readonly [Kind in RunEvent['do']]?: (event: RunEvent & { readonly do: Kind }) => void;
};

/** Makes a callback's `onEvent` from one function for each kind of event. It ignores other kinds. */
export function handleEvents(handlers: Handlers): (event: RunEvent) => void {
  return (event) => (handlers[event.do] as ((event: RunEvent) => void) | undefined)?.(event);
}
