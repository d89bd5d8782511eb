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
  DeviceKind,
  Draft,
  ErrorCode,
  Failure,
  Fence,
  Hello,
  Leave,
  Loan,
  Need,
  PeerId,
  Read,
  Ready,
  Recall,
  Received,
  Refuse,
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
  /** Whether to end the run with this step. */
  readonly isEnough?: true;
  /** The error to end the run with: no evaluation has the metric that is to be judged. */
  readonly refusal?: Failure;
}

/** What a program can ask of the run that it drives. */
export type OrderedWork =
  | { readonly task: 'gradient'; readonly steps: number }
  /** `evaluation`: its index in the plan. */
  | { readonly task: 'evaluate'; readonly evaluation: number; readonly samples: number }
  | { readonly task: 'generate'; readonly request: Payload }
  /** Turn to the variant that has these settings. Done when enough workers have built it. */
  | { readonly task: 'select'; readonly run: RunSettings };

/** How a driven run differs from what it was after the order before. */
export interface OrderChanges {
  /** The number of the first round, which keys its noise. Default: the run's next. */
  readonly round?: number;
  /**
   * The part of the model that the program has changed while the run rested. `weights`: perhaps the
   * optimizer too. Default: nothing.
   */
  readonly changed?: ModelChange;
}

export type ModelChange = 'nothing' | 'optimizer' | 'weights';

export type Order = OrderedWork & OrderChanges;

export type Event =
  | Hello
  /** READY of a worker. `manifestKey`: a text that is equal for equal manifests. */
  | From<Omit<Ready, 'manifests'> & { readonly manifestKey: string; readonly manifests: Payload }>
  /**
   * RESULT of a worker. `hash`: of its tensors and losses, if the WORK is audited. `checksum`: of
   * the model that it has returned.
   */
  | From<
      Omit<Result, 'payload'> & {
        readonly payload: Payload;
        readonly hash?: string;
        readonly checksum?: number;
      }
    >
  /** MODEL of a worker that returns the model: so many segments are here now. */
  | From<Fence & { readonly type: 'model'; readonly workId: number; readonly segments: number }>
  | From<Received>
  /**
   * NEED of a worker. `damaged`: which tensors arrived damaged, those of the WORK (`sent`) or of
   * its RESULT.
   */
  | From<Omit<Need, 'damaged'> & { readonly damaged?: 'sent' | 'received' }>
  | From<RoundReport>
  | From<Stopped>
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
  /** Answers `commit`: the optimizers have changed the weights. */
  | { readonly type: 'committed' }
  /**
   * Answers `commit`: the loss or the gradient was not finite, and nothing was changed. `stats`:
   * losses and norms, for `skip`.
   */
  | { readonly type: 'diverged'; readonly reason: string; readonly stats: Payload }
  /** Answers `feed`: the rounds from this one on have left. */
  | { readonly type: 'fed'; readonly round: number }
  /** Answers `take-back` and `write-off`: the coordinator's copy is the model again. */
  | { readonly type: 'loan-ended' }
  /** Answers `tally`: the metrics of an evaluation's batch are added up. */
  | ({ readonly type: 'tallied' } & Verdict)
  /**
   * The checkpoint under way has read the model, or was given up: the next commit may change it.
   */
  | { readonly type: 'checkpoint-taken' }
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
  /** Answers `rest`, after any time. */
  | ({ readonly type: 'order' } & Order)
  | { readonly type: 'tick' };

export type Effect =
  /**
   * Send a worker away, tell it that it takes part no longer, have it stop training in a loan, or
   * acknowledge a segment of the model.
   */
  | {
      readonly do: 'send';
      readonly message: (Refuse & { readonly code: RefusalCode }) | Bye | Recall | Received;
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
       * Networks of `sends` of which the worker has an earlier version, and so the frozen weights.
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
  /** Send a member these segments of the model, as far as it has so many. */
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
      readonly reports: readonly RoundReport[];
    }
  /**
   * Overwrite the model with a replica's arrays, which have seen so many more `updates`. Answered
   * by `loan-ended` before any other event.
   */
  | {
      readonly do: 'take-back';
      readonly cursor: Cursor;
      readonly payload: Payload;
      readonly updates: Readonly<Record<string, number>>;
      readonly isBeingSent: boolean;
    }
  /**
   * Go back to this cursor, at which the model was lent. `wasWrong`: losses since then may be.
   * Answered by `loan-ended` before any other event.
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
  | { readonly do: 'initialise'; readonly manifests: Payload }
  /**
   * Prepare for a training round, a batch of an evaluation, a grid of images or a return, which
   * begins. `isLent`: in replicas.
   */
  | {
      readonly do: 'begin';
      readonly task: TaskKind;
      readonly cursor: Cursor;
      readonly evaluation?: EvaluationBatch | undefined;
      /** What an order asks a `generate` task for. Absent: the run's preview. */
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
      readonly isNormInBlocks: boolean;
    }
  /**
   * Report a training round that is left out, since its loss or gradient is not finite. `stats`:
   * its losses and norms.
   */
  | { readonly do: 'skip'; readonly stats: Payload }
  | { readonly do: 'complete-step'; readonly cursor: Cursor }
  /**
   * Add up the metrics of an evaluation's batch; `isLast`: of its last one. Answered by `tallied`
   * before any other event.
   */
  | {
      readonly do: 'tally';
      readonly batch: EvaluationBatch;
      readonly step: number;
      readonly isLast: boolean;
    }
  /** Hand the model to the program that drives the run, until its next `order`. */
  | { readonly do: 'rest' }
  /** Turn to the pool's variant at this index. `isNew`: it replaces the one that was there. */
  | { readonly do: 'select'; readonly index: number; readonly isNew: boolean }
  /** Hand what a worker has generated for an order to the program that gave it. */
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
   * End the run: after a completed one export the model, after a failed one exit with the error.
   * Always the last effect.
   */
  | {
      readonly do: 'finish';
      readonly outcome: 'completed' | 'stopped' | 'failed';
      readonly reason: string;
      readonly parts?: Failure['parts'];
      /** The code of the error that ended the run, if one did. Absent for a bug of Lockstep. */
      readonly code?: ErrorCode;
      /** The kind of device for which the run is to be planned again (`Plan.guessedDevices`). */
      readonly replanFor?: DeviceKind;
    }
  | Report;

export type Do<Kind extends Effect['do']> = Extract<Effect, { do: Kind }>;
