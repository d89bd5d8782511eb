/** Everything that happens in a run, as one stream of facts for all reporters. */
import type { Previewer } from '@lockstep/outputs';
import type { LossLine } from '../storage/run/line-files.ts';
import type { CommittedRound } from '../training/arithmetic/round.ts';
import type { TrainingFact } from '../training/observers.ts';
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

export type Fact =
  | TrainingFact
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
      readonly seconds: number;
    }
  | {
      readonly do: 'show-preview';
      readonly step: number;
      readonly format: Previewer['format'];
      readonly bytes: Uint8Array;
    };

/**
 * Reports what happens in a run, such as to the log or the live page. It never throws, and the run
 * never waits for it.
 */
export interface RunSink {
  emit(fact: Fact): void;
  close?(): Promise<void>;
}

type Handlers = { readonly [Kind in Fact['do']]?: (fact: Fact & { readonly do: Kind }) => void };

/**
 * Makes a reporter from one function for each kind of fact that it reports. It ignores the others.
 */
export function sinkOf(handlers: Handlers): RunSink {
  return { emit: (fact) => (handlers[fact.do] as ((fact: Fact) => void) | undefined)?.(fact) };
}
