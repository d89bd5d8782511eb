/**
 * The interface of the coordinator's core: events in, effects out. Messages of workers are events,
 * with the fields of the protocol.
 *
 * Effects are carried out in their order, and tensors are changed before the next effect begins.
 * Files are written later, while training goes on: nothing that is sent depends on them, and a
 * resume repeats the rounds after its checkpoint bit for bit. A checkpoint reads the model itself,
 * so no commit comes before `checkpoint-taken`. An effect that fails is answered by
 * `effect-failed`.
 */
import type {
  Bye,
  CarrierName,
  Delay,
  DeviceKind,
  Draft,
  ErrorCode,
  Failure,
  Fence,
  Hello,
  Leave,
  Loan,
  Need,
  Notice,
  PeerId,
  Split,
  Probe,
  Probed,
  Read,
  Ready,
  Recall,
  Received,
  Refuse,
  Replay,
  Result,
  RoundReport,
  RunSettings,
  ShardOutcome,
  Stop,
  Stopped,
  TreeNode,
  Welcome,
  Work,
} from '@lockstep/shared';
import type { Cursor, EvaluationBatch } from './cursor.ts';
import type { RefusalCode, Report } from './reports.ts';

/** Data that the core passes on without reading it: tensors, manifests, losses. */
export type Payload = unknown;

export type TaskKind = Result['task'];

/**
 * A message of a worker. `from`: the worker at the other end of the connection, whatever the
 * message says.
 */
type From<M> = M & { readonly from: PeerId };

/** The consequences of an evaluation's results for the run. */
export interface Verdict {
  /** Whether to keep this step's checkpoint as the best. */
  readonly isBest?: true;
  /** Early stopping: whether the run ends with this step. */
  readonly stopsEarly?: true;
  /** The error that ends the run if no evaluation reports the monitored metric. */
  readonly refusal?: Failure;
}

/** What a program can ask of the run that it drives. */
export type RequestedWork =
  | { readonly task: 'gradient'; readonly steps: number }
  /** Has the next step's batch replayed, and trains nothing. */
  | { readonly task: 'replay' }
  /** `evaluation`: its index in the plan. */
  | {
      readonly task: 'evaluate';
      readonly evaluation: number;
      readonly samples: number;
      readonly knownSamples?: number | undefined;
      readonly isOnce?: boolean;
      readonly wholeBatches?: number | undefined;
    }
  | { readonly task: 'generate'; readonly generation: Payload }
  /** Switch to the variant with these settings. Done when enough workers have built it. */
  | { readonly task: 'select'; readonly run: RunSettings };

/** What the driving program has changed since its previous request. */
export interface PoolChanges {
  /** The number of the first round, which keys its noise. Default: the run's next. */
  readonly round?: number;
  /**
   * What the program has changed in the model while the run was idle. With `weights`, the optimizer
   * may have changed too. Default: nothing.
   */
  readonly changed?: ModelChange;
}

export type ModelChange = 'nothing' | 'optimizer' | 'weights';

export type PoolRequest = RequestedWork & PoolChanges;

/** One round of a REPORT. `agoSeconds`: the time that its member has spent on the later rounds in it. */
export type ReportedRound = Omit<RoundReport, 'later'> & { readonly agoSeconds?: number };

export type Event =
  /** HELLO of a worker. `isLocal`: this coordinator has started its process. */
  | (Hello & { readonly isLocal?: boolean })
  /** READY of a worker. `manifestKey`: a text that is equal for equal manifests. */
  | From<
      Omit<Ready, 'manifests'> & {
        readonly manifestKey: string;
        readonly manifests: Payload;
        readonly parameterCount?: number;
      }
    >
  /**
   * RESULT of a worker. `hash` covers its tensors and losses, if the WORK is audited. `checksum`
   * covers the model, if the worker has returned it.
   */
  | From<
      Omit<Result, 'payload'> & {
        readonly payload: Payload;
        readonly hash?: string;
        readonly checksum?: number;
      }
    >
  /** MODEL of a worker that returns the model. `segments` counts those that have arrived so far. */
  | From<Fence & { readonly type: 'model'; readonly workId: number; readonly segments: number }>
  | From<Received>
  /**
   * NEED of a worker. `damaged`: which tensors arrived damaged, those of the WORK (`sent`) or of
   * its RESULT.
   */
  | From<Omit<Need, 'damaged'> & { readonly damaged?: 'sent' | 'received' }>
  | From<ReportedRound>
  | From<Delay>
  | From<Stopped>
  | From<Probed>
  | From<Read>
  | From<Leave>
  /**
   * The process at the other end of a connection sent something that could not be used; `reason`
   * says what.
   */
  | {
      readonly type: 'malformed';
      readonly peer: PeerId;
      readonly code: RefusalCode;
      readonly reason: string;
    }
  | { readonly type: 'down'; readonly peer: PeerId }
  /**
   * Answers `commit`: the optimizers have changed the weights. `freeBytes`: the memory that this has
   * left, in the first step.
   */
  | { readonly type: 'committed'; readonly freeBytes?: number }
  /**
   * Answers `commit`: the loss or the gradient was not finite, and nothing was changed. `stats`:
   * losses and norms, for `skip`.
   */
  | { readonly type: 'diverged'; readonly reason: string; readonly stats: Payload }
  /** Answers `feed`: the rounds from `round` to `last` have been sent. */
  | { readonly type: 'fed'; readonly round: number; readonly last: Cursor }
  /**
   * Answers `take-back` and `write-off`: the coordinator's copy of the model is the current one
   * again.
   */
  | { readonly type: 'loan-ended' }
  /** Answers `tally`: the metrics of an evaluation's batch are added up. */
  | ({ readonly type: 'tallied' } & Verdict)
  /**
   * The checkpoint under way has read the model, or was given up: the next commit may change it.
   */
  | { readonly type: 'checkpoint-taken' }
  /** A user asks for a checkpoint. */
  | { readonly type: 'checkpoint-requested' }
  /** Has the rounds of a step replayed before they are computed. Answered by `report-replay`. */
  | { readonly type: 'replay-requested'; readonly step: number }
  /** The replay of this step is no longer wanted. */
  | { readonly type: 'replay-cancelled'; readonly step: number }
  /** The checkpoint under way is written, or has failed. */
  | { readonly type: 'checkpoint-settled' }
  /** An effect has failed, and those after it were not tried. No `code`: a bug of Lockstep. */
  | {
      readonly type: 'effect-failed';
      readonly code: ErrorCode | undefined;
      readonly reason: string;
    }
  | ({ readonly type: 'stop' } & Pick<Stop, 'reason' | 'isPause'>)
  /**
   * No local worker will be started again; `code` and `reason` are those of the last one's error.
   */
  | ({ readonly type: 'spawn-gave-up' } & Failure)
  /** One local worker will not be started again, while others still run. */
  | ({ readonly type: 'worker-given-up' } & Failure)
  /** A worker is gone, and the kernel has killed a process for lack of memory. */
  | { readonly type: 'memory-lacked' }
  /** The driving program's next request. It answers `idle`, and has no deadline. */
  | ({ readonly type: 'request' } & PoolRequest)
  | { readonly type: 'tick' };

export type Effect =
  /**
   * Refuse a worker, remove it from the run, stop its training in a loan, acknowledge a segment of
   * the model, tell it how it stands, or have it try its connections.
   */
  | {
      readonly do: 'send';
      readonly message:
        | (Refuse & { readonly code: RefusalCode })
        | Bye
        | Recall
        | Received
        | Notice
        | Probe;
    }
  /** Let a worker join. `region`: the shared memory that it offers. */
  | {
      readonly do: 'welcome';
      readonly message: Welcome;
      readonly region: Hello['region'] | undefined;
    }
  /**
   * Have a worker compute shards: the fields of WORK that the core decides. `seat`: index of the
   * worker's buffer in shared memory.
   */
  | ({
      readonly do: 'assign';
      readonly to: PeerId;
      readonly seat: number;
      readonly cursor: Cursor;
      readonly evaluation?: EvaluationBatch | undefined;
      /** Whether the worker reads its samples itself. */
      readonly hasData?: boolean;
      /** The rounds that the WORK hands out beyond its own. */
      readonly ahead?: readonly Cursor[];
      /** Whether an earlier WORK has handed these shards out, so that a START suffices. */
      readonly isHandedOut?: true;
      /**
       * The networks in `sends` of which the worker has an earlier version. Their frozen weights
       * need not be sent again.
       */
      readonly held: readonly string[];
    } & Pick<Draft<Work>, 'workId' | 'task' | 'shards' | 'versions' | 'sends'>)
  /** Make a worker a member of a loan. */
  | {
      readonly do: 'lend';
      readonly to: PeerId;
      readonly round: number;
      readonly message: Omit<Draft<Loan>, 'type' | 'networks' | 'updates' | keyof Fence>;
    }
  /** Send a member the model's segments [from, before), or those of them that exist. */
  | {
      readonly do: 'send-model';
      readonly to: PeerId;
      readonly seat: number;
      readonly loan: number;
      readonly round: number;
      readonly from: number;
      readonly before: number;
    }
  /**
   * Send each member of a loan its shards of a round, with their samples, and of the rounds
   * `ahead`. Answered by `fed` before any other event.
   */
  | {
      readonly do: 'feed';
      readonly loan: number;
      /** Names the shared memory for the samples, which no other message in flight uses. */
      readonly slot: number;
      readonly cursor: Cursor;
      readonly ahead: readonly Cursor[];
      readonly shares: readonly {
        readonly to: PeerId;
        readonly seat: number;
        readonly shards: readonly number[];
        readonly hasData: boolean;
      }[];
      readonly isMeasured: boolean;
      readonly isLast: boolean;
    }
  /** Report a round that replicas have applied. */
  | {
      readonly do: 'commit-lent';
      readonly cursor: Cursor;
      readonly reports: readonly ReportedRound[];
    }
  /**
   * Overwrite the model with a replica's arrays. `updates` counts each network's optimizer steps
   * during the loan. Answered by `loan-ended` before any other event.
   */
  | {
      readonly do: 'take-back';
      readonly cursor: Cursor;
      readonly payload: Payload;
      readonly updates: Readonly<Record<string, number>>;
      readonly isBeingSent: boolean;
    }
  /**
   * Roll back to this cursor, at which the model was lent. With `wasWrong`, the losses reported
   * since then may be wrong. Answered by `loan-ended` before any other event.
   */
  | { readonly do: 'write-off'; readonly cursor: Cursor; readonly wasWrong: boolean }
  /** Answer a worker's READ with a piece of a base. */
  | { readonly do: 'send-piece'; readonly to: PeerId; readonly read: Read }
  /**
   * From now on, exchange tensors with this worker in this way: within messages, or through shared
   * memory.
   */
  | { readonly do: 'settle'; readonly peer: PeerId; readonly carrier: CarrierName }
  /**
   * Draw the initial weights of a new run, for the manifests that its first worker has reported.
   */
  | { readonly do: 'initialise'; readonly manifests: Payload; readonly split?: Split }
  /**
   * Prepare for a new task: a training round, a batch of an evaluation, generation, or the return
   * of the model. With `isLent`, replicas compute the round.
   */
  | {
      readonly do: 'begin';
      readonly task: TaskKind;
      readonly cursor: Cursor;
      readonly evaluation?: EvaluationBatch | undefined;
      /** The driving program's request, for a `generate` task. Absent for the run's own preview. */
      readonly request?: Payload;
      readonly isLent?: true;
    }
  /**
   * Add a worker's gradients, an array for each of these nodes of the summation tree, to the total,
   * and note the losses.
   */
  | {
      readonly do: 'accept';
      /** Nodes of the summation tree, one for each array. */
      readonly nodes: readonly TreeNode[];
      readonly outcomes: readonly ShardOutcome[];
      readonly payload: Payload;
    }
  /**
   * Check the sum of gradients, clip it, and update the weights. Answered by `committed` or
   * `diverged` before any other event.
   */
  | {
      readonly do: 'commit';
      readonly cursor: Cursor;
      /** Whether weights may still be on their way to a late worker. */
      readonly isBeingSent: boolean;
      /** How long the update has waited for a checkpoint. */
      readonly heldMs: number;
    }
  /**
   * Report a training round that is left out, since its loss or gradient is not finite. `stats`:
   * its losses and norms.
   */
  | { readonly do: 'skip'; readonly stats: Payload }
  | { readonly do: 'complete-step'; readonly cursor: Cursor }
  /**
   * Accumulate the metrics of an evaluation's batch. `isLast` marks its final batch. Answered by
   * `tallied` before any other event.
   */
  | {
      readonly do: 'tally';
      readonly batch: EvaluationBatch;
      readonly step: number;
      readonly isLast: boolean;
    }
  /** Let the driving program read and change the model, until its next `request`. */
  | { readonly do: 'idle' }
  /**
   * Switch to the pool's variant at this index. With `isNew`, it replaces the one that was there.
   */
  | { readonly do: 'select'; readonly index: number; readonly isNew: boolean }
  /** Pass generated samples to the program that requested them. */
  | { readonly do: 'deliver'; readonly generated: Payload }
  | { readonly do: 'save-grid'; readonly step: number; readonly generated: Payload }
  /**
   * Write a checkpoint of the model. `versions`: commits of each network. `isLast`: nothing will be
   * committed after it.
   */
  | {
      readonly do: 'checkpoint';
      readonly cursor: Cursor;
      readonly versions: Readonly<Record<string, number>>;
      readonly fingerprint: string;
      readonly isLast: boolean;
      readonly skippedRounds: number;
    }
  /**
   * Stop the checkpoint under way: it has not read the model in time, and the model is about to
   * change.
   */
  | { readonly do: 'give-up-checkpoint' }
  /**
   * End the run: export the model if it is complete, or exit with the error if it has failed.
   * Always the last effect.
   */
  | {
      readonly do: 'finish';
      readonly outcome: 'completed' | 'stopped' | 'failed';
      readonly reason: string;
      readonly parts?: Failure['parts'];
      /** The code of the error that ended the run, if one did. Absent for a bug of Lockstep. */
      readonly code?: ErrorCode;
      /** For the code `diverged`: the replay of the round. A private run has none. */
      readonly replay?: Replay;
      /** The kind of device for which the run is to be planned again (`Plan.guessedDevices`). */
      readonly replanFor?: DeviceKind;
      /** Whether the run is to go on without the GPUs of its local workers (`Plan.mayLeaveGpus`). */
      readonly leavesGpus?: true;
      /** The fingerprint for which a private run needs a new key (`Plan.keyFingerprint`). */
      readonly renewKeyFor?: string;
      /** The finding for which the run is to be planned with other shards (`Plan.onSplit`). */
      readonly reshardFor?: Split;
    }
  | Report;

export type Do<Kind extends Effect['do']> = Extract<Effect, { do: Kind }>;
