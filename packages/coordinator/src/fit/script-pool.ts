/** A `WorkerPool` for a script's model: it takes rows of tensors, and is a whole run to watch. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LockstepError, type Logger, printed } from '@lockstep/shared';
import { runInProgram } from '../session/run-in-program.ts';
import type { ScriptRun } from '../session/script-run.ts';
import type { Network } from '../training/arithmetic/model.ts';
import type { ModelChange, OrderChanges } from '../training/core/events.ts';
import type { Batch } from '../training/data/batches.ts';
import type { Driver } from '../training/driver.ts';
import { type EvaluationRequest, WorkerPool } from '../training/worker-pool.ts';
import type { Sharding } from './differences.ts';
import { scriptSyntax, warnOnce } from './notices.ts';
import type { FitOptions } from './options.ts';
import { type Field, gather, type Rows, sampleBytesOf, sliceRows } from './rows.ts';
import { createRunFolder } from './run-folder.ts';

/** The loss of a batch, and then its metrics. */
export type Results = readonly number[];

/** The call that a run serves, as far as it reports to it. */
export interface Caller {
  /** The steps that are still to come, for progress reports. */
  readonly stepsLeft: () => number;
  /** Called with what people want to know of the run's start: where it can be watched or joined. */
  readonly announce: (sentence: string) => void;
  readonly log: FitOptions['log'];
}

/** Where in a model's training an order lies. */
export interface Position {
  /** The steps that the model has had, which key its noise. */
  readonly round: number;
  readonly batchSize: number;
  readonly sharding: Sharding;
  readonly changed: ModelChange;
}

export interface PoolSetup {
  readonly recipe: string;
  readonly fields: readonly Field[];
  readonly metricNames: readonly string[];
  readonly options: FitOptions;
  /** The samples in an epoch, or their estimate, for progress reports. */
  readonly samples: number;
  readonly first: Omit<Position, 'changed'>;
  readonly caller: Caller;
}

/** No shard may have too few samples: each gets all of a tiny batch, which has the same mean. */
function filled({ fields, ids }: Rows, { shards, fewestSamples }: Sharding): Rows {
  if (ids.length >= shards * fewestSamples) return { fields, ids };
  const length = shards * ids.length * Math.ceil(fewestSamples / ids.length);
  return { fields, ids: Uint32Array.from({ length }, (_, index) => ids[index % ids.length]!) };
}

function batchOf(rows: Rows, { batchSize }: Position): Batch {
  return {
    size: rows.ids.length === batchSize ? undefined : rows.ids.length,
    gather: (ranges, memory) => gather(rows, ranges, memory),
  };
}

function inScriptError(error: unknown): unknown {
  if (!(error instanceof LockstepError)) return error;
  const sentence =
    error.code === 'diverged'
      ? 'The loss or its gradient is not finite. Lower the learning rate, or look for NaN in the data.'
      : error.structured.print(scriptSyntax);
  return new LockstepError(error.code, sentence, { cause: error });
}

/** Keeps the process alive while a run is needed. It is at first. */
function createNeed() {
  const alive = setInterval(() => {}, 2 ** 30);
  let wake = (): void => {};
  return {
    whenNeeded: async (): Promise<void> =>
      alive.hasRef() ? undefined : new Promise((resolve) => (wake = resolve)),
    setNeeded(isNeeded: boolean): void {
      if (!isNeeded) return void alive.unref();
      alive.ref();
      wake();
    },
    end: (): void => clearInterval(alive),
  };
}

/** The longest run that the option `steps` allows: more than any script reaches. */
const mostSteps = 2 ** 31;

/** Its calls must not overlap. */
export class ScriptPool {
  /** Whether the script can end while the pool is not needed. */
  readonly isInBackground: boolean;
  /** The call that the pool serves. */
  caller: Caller;
  private readonly setup: PoolSetup;
  private readonly pool: WorkerPool;
  private readonly need = createNeed();
  private hasWorkers = true;

  constructor(setup: PoolSetup) {
    const { options } = setup;
    this.setup = setup;
    this.caller = setup.caller;
    // Workers of other hosts may join at any time, and so need an answer.
    this.isInBackground = options.spawn !== false && options.keys === undefined;
    this.pool = new WorkerPool((driver, signal) =>
      host(setup, this.scriptRunOf(driver), () => this.caller, signal),
    );
    void this.pool.ended.then(this.need.end);
  }

  get isOpen(): boolean {
    return this.hasWorkers && this.pool.isOpen;
  }

  /** Resolves with the pool's network once the workers are ready. It lives as long as the pool. */
  async network(): Promise<Network> {
    return (await this.pool.ready).get('model')!;
  }

  setNeeded(isNeeded: boolean): void {
    this.need.setNeeded(isNeeded);
  }

  /** Trains on batches of the position's size, or on one smaller. Returns their results. */
  async train(
    batches: readonly Rows[],
    position: Position,
    onStep: (results: Results) => void,
  ): Promise<Results[]> {
    const all: Results[] = [];
    const full = batches.map((rows) => filled(rows, position.sharding));
    await this.pool.train(
      { batches: full.map((rows) => batchOf(rows, position)), bytes: this.mostBytes(full) },
      ({ loss, metrics }, index) => {
        const results = this.resultsOf({ ...metrics, loss });
        if (all[index] === undefined) onStep(results);
        all[index] = results;
      },
      this.changesAt(position),
    );
    return all;
  }

  /** Returns the means over batches of the position's size, of which the last may have any. */
  async evaluate(
    batches: readonly Rows[],
    position: Position,
    isReported: boolean,
  ): Promise<Results> {
    const source: EvaluationRequest['source'] = {
      bytes: this.mostBytes(batches),
      until: () => undefined,
      at: ({ start }) => {
        const index = Math.min(start / position.batchSize, batches.length - 1);
        return batchOf(sliceRows(batches[index]!, start - index * position.batchSize), position);
      },
    };
    const samples = batches.reduce((sum, { ids }) => sum + ids.length, 0);
    const request = { evaluation: 0, samples, source, isReported };
    return this.resultsOf((await this.pool.evaluate(request, this.changesAt(position))).metrics);
  }

  /** Ends the workers. A call that is under way rejects with `reason`. */
  close(reason?: unknown): Promise<void> {
    this.setNeeded(true);
    return this.pool.close(reason);
  }

  private resultsOf(metrics: Readonly<Record<string, number>>): Results {
    return ['loss', ...this.setup.metricNames].map((name) => metrics[name]!);
  }

  /** Returns the size in bytes of the largest of these batches. */
  private mostBytes(batches: readonly Rows[]): number {
    const samples = batches.reduce((most, { ids }) => Math.max(most, ids.length), 0);
    return samples * sampleBytesOf(this.setup.fields);
  }

  private changesAt({ round, batchSize, sharding, changed }: Position): OrderChanges {
    const { spawn, bind } = this.setup.options;
    // Nobody else knows the port of such a pool.
    const hasOwnWorkersOnly = spawn !== false && bind === undefined;
    const batch = { batchSize, shardCount: sharding.shards };
    return {
      round,
      changed,
      batch: hasOwnWorkersOnly ? { ...batch, skipsFingerprint: true } : batch,
    };
  }

  private scriptRunOf(driver: Driver): ScriptRun {
    const { fields, samples, first } = this.setup;
    return {
      driver,
      fields: fields.map(({ name, shape, dtype }) => ({ name, shape, dtype })),
      samples,
      firstRound: first.round,
      expectedSteps: () => Math.min(mostSteps, this.pool.steps + this.caller.stepsLeft()),
      whenNeeded: this.isInBackground ? this.need.whenNeeded : undefined,
      lostWorkers: () => {
        this.hasWorkers = false;
        this.setNeeded(true);
      },
      announce: (link) => this.caller.announce(`Live page at ${link}`),
    };
  }
}

const warningDelayMs = 900;

/** Hosts a pool in a session of the coordinator. Rejects when that has ended. */
async function host(
  setup: PoolSetup,
  script: ScriptRun,
  caller: () => Caller,
  signal: AbortSignal,
): Promise<void> {
  const { options, first } = setup;
  const folder = createRunFolder(options.runDir);
  const recipe = join(folder.path, 'recipe.cjs');
  let hasFailed = false;
  // A warning waits a moment: if the run fails, its error says the same once.
  const warn: Logger['warn'] = (sentence) => {
    const tell = (): void => void (hasFailed || warnOnce(printed(sentence, scriptSyntax)));
    setTimeout(tell, warningDelayMs);
  };
  // Without local workers, the log says how to start some.
  const info: Logger['info'] = (sentence) => {
    if (options.spawn === false) caller().announce(printed(sentence, scriptSyntax));
  };
  const listener: Logger = { debug: () => {}, info, warn, error: warn };
  try {
    writeFileSync(recipe, setup.recipe);
    const usual = {
      spawn: true,
      metricsPort: 0,
      ...(options.spawn !== false && { bind: 'tcp://127.0.0.1:0' }),
    };
    const fixed = {
      recipe,
      runDir: join(folder.path, 'run'),
      shards: first.sharding.shards,
      checkpointEvery: 0,
      steps: Math.max(1, script.expectedSteps()),
      log: (line: string) => caller().log?.(line),
    };
    await runInProgram({ ...usual, ...options, ...fixed, signal }, { script, listener });
  } catch (error) {
    hasFailed = !signal.aborted;
    throw inScriptError(error);
  } finally {
    folder.release();
  }
}
