/**
 * Workers for a program that has its own loop: `fit`, `sample` and `evaluate`. A pool trains on
 * batches, evaluates and infers as often as it is asked, with the same processes. It uses the
 * ordinary training core (`core/requests.ts`), so it survives the death of a worker as any run
 * does. `session/pool/open-worker-pool.ts` opens one.
 */
import type { GenerateRequest, Replay, Split } from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import type { Model } from './arithmetic/model.ts';
import type { CommittedRound } from './arithmetic/round.ts';
import type { PoolRequest, PoolChanges } from './core/events.ts';
import type { Batch } from './data/batches.ts';
import type { Driver, Variant } from './driver.ts';

/**
 * Starts workers and a runtime with this driver, and ends them when `signal` is aborted. Rejects
 * with the reason why they have ended.
 */
export type PoolHost = (driver: Driver, signal: AbortSignal) => Promise<unknown>;

export interface TrainingRequest {
  /** Either batches of the run's full batch size, or a single smaller batch. */
  readonly batches: readonly Batch[];
  /** The most bytes that a batch takes. */
  readonly bytes: number;
}

export interface EvaluationRequest {
  /** The index of the evaluation in the run's plan. */
  readonly evaluation: number;
  readonly samples: number;
  /** See `HeldOut.knownCounts`. */
  readonly knownSamples?: number | undefined;
  /** The source of the samples. Those of the first batch must already be in memory. */
  readonly source: Driver['heldOut'];
  /** Whether the results go to the run's log, files and metrics too. */
  readonly isReported: boolean;
  /** Whether it is one batch that no others follow, which is not worth compiling. */
  readonly isOnce?: boolean;
  /** How many batches are evaluated at a time, each as one shard. Default: one, in shards. */
  readonly wholeBatches?: number | undefined;
}

export interface InferenceRequest extends GenerateRequest {
  readonly onProgress?: ((percent: number) => void) | undefined;
}

/** The inputs of the current request, and the callbacks for its results. */
interface Underway {
  readonly training?: TrainingRequest;
  readonly source?: EvaluationRequest['source'];
  readonly trained?: (round: CommittedRound, index: number) => void;
  readonly evaluated?: Driver['evaluated'];
  readonly replayed?: Driver['replayed'];
  readonly generated?: Driver['generated'];
  readonly request?: InferenceRequest;
}

/** Its calls must not overlap. Each rejects if the workers are lost, or the pool is closed. */
export class WorkerPool {
  /** Resolves when the workers have ended, for whatever reason. */
  readonly ended: Promise<void>;
  /** The total number of steps in completed requests. */
  steps = 0;
  /** The selected variant, and its model once the workers are ready for it. */
  private variant: Variant;
  private ready: Promise<Model>;
  private suffix = '';
  private readonly splits = new WeakMap<Variant, Split>();
  private readonly stop = new AbortController();
  private failure: { readonly error: unknown } | undefined;
  private waiting!: { resolve(model: Model): void; reject(error: unknown): void };
  private submit!: (request: PoolRequest) => void;
  private underway: Underway = {};
  private memory = new Uint8Array(0);

  constructor(first: Variant, host: PoolHost) {
    this.variant = first;
    this.ready = this.untilIdle();
    // The host may read the pool's progress, so it starts after the constructor has returned.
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

  /** What limits the shards of the selected variant, once the workers are ready for it. */
  get split(): Split {
    return this.splits.get(this.variant)!;
  }

  /**
   * Selects a variant for the following calls, and resolves with its model, which the caller may
   * change between them. Workers build a variant when it is first selected. Selecting it again
   * sends no message.
   *
   * @param suffix Tells the model from the pool's others in reports.
   */
  select(variant: Variant, suffix = ''): Promise<Model> {
    this.suffix = suffix;
    if (variant === this.variant) return this.ready;
    this.variant = variant;
    this.ready = this.execute({ task: 'select', run: variant.run }, {});
    return this.ready;
  }

  /**
   * Trains one step on each batch. `onStep` is called again for steps that are recomputed after a
   * lost loan.
   */
  async train(
    training: TrainingRequest,
    onStep: (round: CommittedRound, index: number) => void,
    changes: PoolChanges = {},
  ): Promise<void> {
    const steps = training.batches.length;
    await this.execute({ task: 'gradient', steps, ...changes }, { training, trained: onStep });
    this.steps += steps;
  }

  /** Has one worker compute a batch eagerly, and say what it has seen. No weight changes. */
  async replay(training: TrainingRequest, changes: PoolChanges): Promise<Replay> {
    let found!: Replay;
    const replayed = (replay: Replay): void => void (found = replay);
    await this.execute({ task: 'replay', ...changes }, { training, replayed });
    return found;
  }

  async evaluate(
    { source, isReported, isOnce = false, ...request }: EvaluationRequest,
    changes: PoolChanges = {},
  ): Promise<EvaluationLine> {
    let found!: EvaluationLine;
    const evaluated = (line: EvaluationLine): boolean => {
      found = line;
      return isReported;
    };
    await this.execute({ task: 'evaluate', ...request, isOnce, ...changes }, { source, evaluated });
    return found;
  }

  /** Has one worker generate samples, or edit or describe those of the request. */
  async infer(request: InferenceRequest): Promise<Float32Array> {
    let found!: Float32Array;
    const generated = (values: Float32Array): void => void (found = values);
    await this.execute({ task: 'generate', generation: request }, { request, generated });
    return found;
  }

  /** Ends the workers. A call that is under way rejects with `reason`. */
  close(reason?: unknown): Promise<void> {
    this.stop.abort(reason);
    return this.ended;
  }

  private async execute(request: PoolRequest, underway: Underway): Promise<Model> {
    await this.ready;
    const done = this.untilIdle();
    this.underway = underway;
    if (this.failure === undefined) this.submit(request);
    const model = await done;
    this.underway = {};
    return model;
  }

  private untilIdle(): Promise<Model> {
    if (this.failure !== undefined) return Promise.reject(this.failure.error);
    return new Promise((resolve, reject) => (this.waiting = { resolve, reject }));
  }

  /**
   * Makes a batch gather its samples in the pool's own buffer, which grows, since requests differ
   * in size.
   */
  private inOwnMemory(batch: Batch, bytes: number): Batch {
    if (this.memory.length < bytes) this.memory = new Uint8Array(bytes);
    return { ...batch, gather: (ranges) => batch.gather(ranges, this.memory) };
  }

  private createDriver(): Driver {
    const source = (): EvaluationRequest['source'] => this.underway.source!;
    return {
      variant: () => this.variant,
      suffix: () => this.suffix,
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
        takeOutputs: (shard) => source().takeOutputs!(shard),
        scoreQuality: (real, generated) => source().scoreQuality!(real, generated),
      },
      onSplit: (split) => void this.splits.set(this.variant, split),
      onIdle: (model, submit) => {
        this.submit = submit;
        this.waiting.resolve(model);
      },
      trained: (step, round) => this.underway.trained!(round, step - this.steps),
      evaluated: (line) => this.underway.evaluated!(line),
      replayed: (replay) => this.underway.replayed!(replay),
      generated: (values) => this.underway.generated!(values),
      onToken: (token, index) => this.underway.request?.onToken?.(token, index),
      onProgress: (percent) => this.underway.request?.onProgress?.(percent),
    };
  }
}
