/**
 * The entrance to workers for a program that keeps its own loop: `fit`, `sample` and `evaluate`. A
 * pool trains on batches, evaluates and infers, as often as it is asked, with the same processes.
 * Behind it is the one training core (`core/orders.ts`), so a worker may die here as in any run.
 * `session/pool/open-worker-pool.ts` opens one.
 */
import type { GenerateRequest } from '@lockstep/outputs';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { Model } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { Order, OrderChanges } from './core/events.ts';
import type { Batch } from './data/batches.ts';
import type { Driver, Variant } from './driver.ts';

/**
 * Starts workers and a runtime with this driver, and ends them when `signal` is aborted. Rejects
 * with the reason why they have ended.
 */
export type PoolHost = (driver: Driver, signal: AbortSignal) => Promise<unknown>;

export interface TrainingRequest {
  /** All of the run's batch size, or one that is smaller. */
  readonly batches: readonly Batch[];
  /** The most bytes that a batch takes. */
  readonly bytes: number;
}

export interface EvaluationRequest {
  /** The index of the evaluation in the run's plan. */
  readonly evaluation: number;
  readonly samples: number;
  /** Has the samples. Those of the first batch must be in memory. */
  readonly source: Driver['heldOut'];
  /** Whether the results go to the run's log, files and metrics too. */
  readonly isReported: boolean;
}

export interface InferenceRequest extends GenerateRequest {
  readonly onProgress?: ((percent: number) => void) | undefined;
}

/** What the order under way reads, and who hears its results. */
interface Underway {
  readonly training?: TrainingRequest;
  readonly source?: EvaluationRequest['source'];
  readonly trained?: (round: CommittedRound, index: number) => void;
  readonly evaluated?: Driver['evaluated'];
  readonly generated?: Driver['generated'];
  readonly request?: InferenceRequest;
}

/** Its calls must not overlap. Each rejects if the workers are lost, or the pool is closed. */
export class WorkerPool {
  /** Resolves when the workers have ended, for whatever reason. */
  readonly ended: Promise<void>;
  /** The steps of all orders that are done. */
  steps = 0;
  /** The selected variant, and its model once the workers are ready for it. */
  private variant: Variant;
  private ready: Promise<Model>;
  private readonly stop = new AbortController();
  private failure: { readonly error: unknown } | undefined;
  private waiting!: { resolve(model: Model): void; reject(error: unknown): void };
  private carryOut!: (order: Order) => void;
  private underway: Underway = {};
  private memory = new Uint8Array(0);

  constructor(first: Variant, host: PoolHost) {
    this.variant = first;
    this.ready = this.untilResting();
    // A host may ask the pool how far it is, so it starts when this has returned.
    this.ended = Promise.resolve()
      .then(() => host(this.createDriver(), this.stop.signal))
      .then(() => Promise.reject(this.stop.signal.reason))
      .catch((error: unknown) => {
        this.failure = { error };
        this.waiting.reject(error);
      });
  }

  get isOpen(): boolean {
    return this.failure === undefined && !this.stop.signal.aborted;
  }

  /**
   * Turns to a variant for the following calls, and resolves with its model, which may be changed
   * between them. Workers build a variant in its first turn. Later turns take no message.
   */
  select(variant: Variant): Promise<Model> {
    if (variant === this.variant) return this.ready;
    this.variant = variant;
    this.ready = this.order({ task: 'select', run: variant.run }, {});
    return this.ready;
  }

  /**
   * Trains a step on each batch. `onStep` is called again for a step that a lost loan has computed
   * again.
   */
  async train(
    training: TrainingRequest,
    onStep: (round: CommittedRound, index: number) => void,
    changes: OrderChanges = {},
  ): Promise<void> {
    const steps = training.batches.length;
    await this.order({ task: 'gradient', steps, ...changes }, { training, trained: onStep });
    this.steps += steps;
  }

  async evaluate(
    { evaluation, samples, source, isReported }: EvaluationRequest,
    changes: OrderChanges = {},
  ): Promise<EvaluationLine> {
    let found!: EvaluationLine;
    const evaluated = (line: EvaluationLine): boolean => {
      found = line;
      return isReported;
    };
    await this.order({ task: 'evaluate', evaluation, samples, ...changes }, { source, evaluated });
    return found;
  }

  /** Has one worker generate samples, or edit or describe those of the request. */
  async infer(request: InferenceRequest): Promise<Float32Array> {
    let found!: Float32Array;
    const generated = (values: Float32Array): void => void (found = values);
    await this.order({ task: 'generate', request }, { request, generated });
    return found;
  }

  /** Ends the workers. A call that is under way rejects with `reason`. */
  close(reason?: unknown): Promise<void> {
    this.stop.abort(reason);
    return this.ended;
  }

  private async order(order: Order, underway: Underway): Promise<Model> {
    await this.ready;
    const done = this.untilResting();
    this.underway = underway;
    if (this.failure === undefined) this.carryOut(order);
    const model = await done;
    this.underway = {};
    return model;
  }

  private untilResting(): Promise<Model> {
    if (this.failure !== undefined) return Promise.reject(this.failure.error);
    return new Promise((resolve, reject) => (this.waiting = { resolve, reject }));
  }

  /** Gives a batch the pool's memory to gather samples in, since orders differ in their sizes. */
  private inOwnMemory(batch: Batch, bytes: number): Batch {
    if (this.memory.length < bytes) this.memory = new Uint8Array(bytes);
    return { ...batch, gather: (ranges) => batch.gather(ranges, this.memory) };
  }

  private createDriver(): Driver {
    const source = (): EvaluationRequest['source'] => this.underway.source!;
    return {
      variant: () => this.variant,
      batches: {
        bytes: 0,
        until: () => undefined,
        at: ({ step }) => {
          const { batches, bytes } = this.underway.training!;
          const batch = batches[step - this.steps];
          return batch && this.inOwnMemory(batch, bytes);
        },
      },
      heldOut: {
        bytes: 0,
        until: (batch) => this.underway.source?.until(batch),
        at: (batch) => this.inOwnMemory(source().at(batch), source().bytes),
        scoreQuality: (real, generated) => source().scoreQuality!(real, generated),
      },
      rest: (model, carryOut) => {
        this.carryOut = carryOut;
        this.waiting.resolve(model);
      },
      trained: (step, round) => this.underway.trained!(round, step - this.steps),
      evaluated: (line) => this.underway.evaluated!(line),
      generated: (values) => this.underway.generated!(values),
      onToken: (token, index) => this.underway.request?.onToken?.(token, index),
      onProgress: (percent) => this.underway.request?.onProgress?.(percent),
    };
  }
}
