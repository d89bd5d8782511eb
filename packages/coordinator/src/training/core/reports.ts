/**
 * Effects of the core that only report, and change nothing in the run: for the log, metrics and the
 * run's files.
 */
import {
  type CarrierName,
  type DeviceKind,
  type ErrorCode,
  type Reason,
  type Replay,
  type Result,
  toReason,
  type UserMessage,
} from '@lockstep/shared';
import type { Cursor } from './cursor.ts';

export type Report =
  /** `parts` is the entry's reason in structured form, if it mentions options. */
  | { readonly do: 'record'; readonly entry: RecordEntry; readonly parts?: Reason['parts'] }
  | {
      readonly do: 'measure';
      readonly worker: string;
      readonly task: Result['task'];
      /** Index of the recipe's phase. Images and evaluations have numbers after the phases. */
      readonly phase: number;
      readonly shards: number;
      readonly answerSeconds: number;
      readonly computeSeconds: number;
      /** Whether the answer counts: false if others had computed its shards before. */
      readonly counts: boolean;
      /** In a loan: bytes of the messages that the worker has sent to other members. */
      readonly sentBytes?: number;
    }
  /** A run without a checkpoint has chosen what its workers compute with. */
  | {
      readonly do: 'choose-numerics';
      readonly backend: string;
      readonly deviceKind: DeviceKind;
      readonly fingerprint: string;
    }
  | { readonly do: 'count-loan'; readonly outcome: LoanOutcome }
  | {
      readonly do: 'time-transfer';
      readonly direction: (typeof transferDirections)[number];
      readonly seconds: number;
    }
  | { readonly do: 'count-reassigned' | 'count-copied' | 'count-audited'; readonly shards: number }
  | { readonly do: 'count-nonfinite'; readonly cursor: Cursor }
  /** A round that is about to be computed has been replayed, as was requested. */
  | { readonly do: 'report-replay'; readonly cursor: Cursor; readonly replay: Replay }
  | { readonly do: 'count-dropped'; readonly reason: DropReason }
  /** Count tensors that arrived damaged: they did not match their checksums. */
  | { readonly do: 'count-damaged'; readonly direction: 'sent' | 'received' };

/**
 * How a loan has ended. The model came back from one that is `complete` or was `recalled`. One that
 * is `fruitless` ended before its first round. The steps of the others are computed again.
 */
export const loanOutcomes = ['complete', 'recalled', 'fruitless', 'lost', 'differed'] as const;
export type LoanOutcome = (typeof loanOutcomes)[number];

export const transferDirections = ['lend', 'return'] as const;

/**
 * Why a worker's message was ignored. `superseded`: another worker answered first for the same
 * shards.
 */
export const dropReasons = [
  'unknown-worker',
  'other-run',
  'other-term',
  'other-round',
  'unasked',
  'superseded',
] as const;
export type DropReason = (typeof dropReasons)[number];

export const leaveReasons = ['disconnected', 'left', 'timeout', 'expelled'] as const;
export type LeaveReason = (typeof leaveReasons)[number];

export const refusalCodes = [
  'refused',
  'version-mismatch',
  'recipe-mismatch',
  'numerics-mismatch',
  'data-invalid',
  'compute-failed',
] as const;
export type RefusalCode = (typeof refusalCodes)[number];

/** A line of events.jsonl, the record of what happened in a run: names and fields are public. */
export type RecordEntry =
  | {
      readonly event: 'worker-joined';
      readonly worker: string;
      readonly host: string;
      readonly pid: number;
      readonly backend: string;
      readonly device: string;
      readonly isOnGpu?: true;
      readonly card?: string;
      readonly instructionSet?: string;
      readonly version?: string;
      readonly fingerprint: string;
      readonly carrier: CarrierName;
      readonly round: number;
    }
  | {
      readonly event: 'worker-failed' | 'worker-refused';
      readonly worker: string;
      readonly code: ErrorCode;
      readonly reason: string;
    }
  | {
      readonly event: 'shards-reassigned';
      readonly worker: string;
      readonly shards: readonly number[];
      readonly round: number;
    }
  | { readonly event: 'rate-lowered'; readonly reason: string; readonly step: number }
  | (Remark & { readonly reason: string; readonly round: number });

/** The entries that have a reason and a round, without those two fields. */
type Remark =
  | { readonly event: RemarkEvent }
  | {
      readonly event: 'worker-left';
      readonly worker: string;
      readonly cause: LeaveReason;
      readonly shardsCommitted: number;
    }
  | { readonly event: 'worker-quarantined'; readonly worker: string; readonly seconds: number }
  | {
      readonly event: 'audit-differs';
      readonly workers: readonly string[];
      readonly shards: readonly number[];
    }
  | { readonly event: 'worker-wrong'; readonly worker: string; readonly quarantined: boolean }
  | { readonly event: 'topology'; readonly way: 'star' | 'replicas' }
  | { readonly event: 'loan-lost'; readonly steps: number };

/** The events that have only a reason and a round. */
type RemarkEvent =
  | 'recipe-remark'
  | 'gpu-fault'
  | 'loan-recalled'
  | 'loan-unchecked'
  | 'mesh-connected'
  | 'mesh-paused'
  | 'replica-fault'
  | 'round-repeated'
  | 'round-skipped'
  | 'training'
  | 'waiting'
  | 'worker-spare'
  | 'workers-differ';

/** Records an event of the present round, with the options in its reason as data. */
export function record(
  { cursor, effects }: { readonly cursor: Cursor; readonly effects: Pick<Report[], 'push'> },
  remark: Remark,
  why: UserMessage | string,
): void {
  const { reason, ...parts } = toReason(why);
  effects.push({ do: 'record', entry: { ...remark, reason, round: cursor.round }, ...parts });
}
