/**
 * The events of the worker's core, and the effects that it asks of the runtime. Messages are those
 * of the protocol.
 */
import type {
  Body,
  Delay,
  ErrorCode,
  Fence,
  Leave,
  Loan,
  Need,
  Probe,
  Probed,
  ProgressMessage,
  Ready,
  Reason,
  Result,
  Rounded,
  RoundMessage,
  RoundReport,
  RunSettings,
  StartMessage,
  StopCause,
  Stopped,
  TokenMessage,
  ToWorker,
  Welcome,
  Work,
  WorkTimes,
} from '@lockstep/shared';

/**
 * Settings of the run that the worker takes part in. The other fields are as in WELCOME.
 */
export type Run = RunSettings &
  Pick<Welcome, 'isMesh' | 'wildcard' | 'dataSpec' | 'workers' | 'gpuBackends' | 'backends'> & {
    /** The backend, the device and the threads of each process, once the worker has chosen them. */
    readonly backend?: string;
    readonly isOnGpu?: true;
    readonly threads?: number;
  };

/** Facts about the networks that the worker has built for a run, as READY reports them. */
export type NetworkFacts = Omit<Body<Ready>, 'carrier' | 'hasMailbox' | 'hasSamples'>;

/** What computes in a worker. */
export type Identity = Required<Pick<Ready, 'backend' | 'device'>> &
  Pick<Ready, 'isOnGpu' | 'card' | 'instructionSet'>;

/** All training samples, in the coordinator's shared memory. They never change. */
export interface SampleTable {
  readonly count: number;
  /** By the name of a recipe's input: its rows, in the order of their ids. */
  readonly rows: ReadonlyMap<string, Uint8Array>;
}

/** A WORK message with its tensors. */
export interface Order extends Omit<Work, 'payload'> {
  readonly tensors: WorkTensors;
  /** Whether this came as a START, and so is answered through the mailbox. */
  readonly isStarted?: true;
}

/** A START message with its tensors. */
export interface StartOrder extends Omit<StartMessage, 'payload'> {
  readonly tensors: WorkTensors;
}

export interface WorkTensors {
  /** Weights of the networks in `sends`, in that order. */
  readonly weights: readonly Float32Array[];
  /** State, such as moving averages, by network, for those in `sends` that have any. */
  readonly states: Readonly<Record<string, Float32Array>>;
  readonly averages: Readonly<Record<string, Float32Array>>;
  /** Samples of the message's shards as bytes, in ascending shard order (`sampleBlocks`). */
  readonly samples: Uint8Array;
  /**
   * The shared samples that `samplePosition` refers to. Absent if the worker reads its own
   * `--data`.
   */
  readonly table?: SampleTable | undefined;
}

/** A ROUND message with its samples. */
export type RoundOrder = Omit<RoundMessage, 'payload'> & Pick<WorkTensors, 'samples' | 'table'>;

/** A RESULT message with its tensors. */
export interface Answer extends Omit<Result, 'payload' | 'times'> {
  /** Tensors of the answer as flat arrays, freed once they are copied. */
  readonly flats: readonly Float32Array[];
  /** The part of each array in `flats` that is rounded. */
  readonly rounded: Rounded;
  /**
   * Number of elements of the longest array in any answer of this run: space to reserve in shared
   * memory.
   */
  readonly room: number;
  readonly times?: Omit<WorkTimes, 'sent'>;
}

export type Event =
  | { readonly type: 'up' | 'down' | 'tick' }
  /** The coordinator does not answer. `reason` says what is in the way, and what to do. */
  | { readonly type: 'blocked'; readonly reason: string }
  | Exclude<
      ToWorker,
      { type: 'work' | 'start' | 'round' | 'model' | 'received' | 'fetch' | 'piece' }
    >
  | Order
  | StartOrder
  | RoundOrder
  /** The samples of a ROUND did not arrive whole. */
  | ({ readonly type: 'round-damaged' } & Pick<RoundMessage, 'loan' | keyof Fence>)
  | RoundReport
  | Stopped
  | Probed
  | Delay
  /** Tensors of a WORK message did not arrive: the worker needs them again. */
  | Need
  | TokenMessage
  | ProgressMessage
  | { readonly type: 'prepared'; readonly run: Run; readonly built: NetworkFacts }
  | Answer
  /**
   * The backend or the recipe failed; with `run`, it failed while that run's networks were built.
   */
  | {
      readonly type: 'failed';
      readonly code: ErrorCode;
      readonly reason: string;
      readonly parts?: Reason['parts'];
      readonly run?: Run;
    }
  /** The GPU cannot compute the networks of `run`, and the worker may use its CPU instead. */
  | { readonly type: 'gpu-failed'; readonly reason: string; readonly run: Run }
  | { readonly type: 'stop'; readonly reason: string; readonly code?: ErrorCode };

export type Effect =
  | { readonly do: 'hello'; readonly gpuFault?: string }
  /**
   * Send a READY message, to which the runtime adds what it has found in the coordinator's shared
   * memory.
   */
  | { readonly do: 'ready'; readonly message: Omit<Ready, 'carrier'> }
  | {
      readonly do: 'send';
      readonly message:
        | Need
        | TokenMessage
        | ProgressMessage
        | RoundReport
        | Stopped
        | Probed
        | Delay
        | Leave;
    }
  /** Build the run's networks, unless they are `built`, and listen for other workers if it asks. */
  | { readonly do: 'prepare'; readonly run: Run; readonly built?: NetworkFacts }
  | { readonly do: 'probe'; readonly order: Probe }
  | { readonly do: 'compute'; readonly order: Order }
  | { readonly do: 'borrow'; readonly order: Loan }
  | { readonly do: 'train'; readonly round: RoundOrder }
  /** Train no further round, and abandon the one under way if it is `abandonsFrom` or later. */
  | { readonly do: 'recall'; readonly why: StopCause; readonly abandonsFrom: number }
  /** Abandon the loan at once, and its return too. */
  | { readonly do: 'end-loan' }
  /**
   * Send a RESULT message. `isLast`: the worker ends, so the coordinator cannot fetch anything
   * afterwards. `isPosted`: through the mailbox.
   */
  | {
      readonly do: 'answer';
      readonly answer: Answer;
      readonly isLast: boolean;
      readonly isPosted?: true;
    }
  | { readonly do: 'log'; readonly sentence: string; readonly level?: 'warn' | 'error' }
  | { readonly do: 'exit'; readonly code?: ErrorCode; readonly reason: string };
