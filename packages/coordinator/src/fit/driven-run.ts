/** A run of the one training core that trains on the batches it is given (`training/driver.ts`). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Log, LockstepError, sha256 } from '@lockstep/shared';
import { runInProgram } from '../session/run-in-program.ts';
import type { Network } from '../training/arithmetic/model.ts';
import type { Order } from '../training/core/events.ts';
import type { Batch } from '../training/data/batches.ts';
import type { Driver } from '../training/driver.ts';
import type { Sharding } from './differences.ts';
import { inScriptTerms, warnOnce } from './notices.ts';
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
  readonly changed: Order['changed'];
}

export interface RunSetup {
  readonly recipe: string;
  readonly fields: readonly Field[];
  readonly metricNames: readonly string[];
  readonly options: FitOptions;
  /** The samples in an epoch, or their estimate, for progress reports. */
  readonly samples: number;
  readonly first: Omit<Position, 'changed'>;
  readonly caller: Caller;
}

export type DrivenRun = ReturnType<typeof startDrivenRun>;

/** No shard may have too few samples: each gets all of a tiny batch, which has the same mean. */
function filled({ fields, ids }: Rows, { shards, fewestSamples }: Sharding): Rows {
  if (ids.length >= shards * fewestSamples) return { fields, ids };
  const length = shards * ids.length * Math.ceil(fewestSamples / ids.length);
  return { fields, ids: Uint32Array.from({ length }, (_, index) => ids[index % ids.length]!) };
}

function inScriptError(error: unknown): unknown {
  if (!(error instanceof LockstepError)) return error;
  const sentence =
    error.code === 'diverged'
      ? 'The loss or its gradient is not finite. Lower the learning rate, or look for NaN in the data.'
      : inScriptTerms(error.message);
  return new LockstepError(error.code, sentence, { cause: error });
}

/** The batches of the order under way, and the step of the first. */
interface Feed {
  batches: readonly Rows[];
  step: number;
  position: Omit<Position, 'changed'>;
}

/** Lets the run read the batches of each order as its data. */
function dataOf({ fields, samples }: RunSetup, feed: Feed): Pick<Driver, 'data' | 'heldOut'> {
  let memory = new Uint8Array(0);
  const batchOf = (rows: Rows): Batch => ({
    size: rows.ids.length === feed.position.batchSize ? undefined : rows.ids.length,
    gather(ranges) {
      const bytes = rows.ids.length * sampleBytesOf(fields);
      if (memory.length < bytes) memory = new Uint8Array(bytes);
      return gather(rows, ranges, memory);
    },
  });
  const inMemory = { bytes: 0, until: () => undefined, close: async () => {} };
  const source = 'the tensors of a script';
  return {
    data: {
      ...inMemory,
      source,
      count: samples,
      fields: fields.map(({ name, shape, dtype }) => ({ name, shape, dtype })),
      sha256: sha256(source),
      filesSha256: sha256(source),
      flaw: () => undefined,
      batches: () => ({
        ...inMemory,
        at: ({ step }) => batchOf(filled(feed.batches[step - feed.step]!, feed.position.sharding)),
      }),
    },
    heldOut: {
      ...inMemory,
      counts: [feed.position.batchSize],
      at({ start }) {
        const { batches, position } = feed;
        const index = Math.min(start / position.batchSize, batches.length - 1);
        return batchOf(sliceRows(batches[index]!, start - index * position.batchSize));
      },
    },
  };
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

/** Starts the run, and its workers. Its methods must not overlap, and `ready` comes first. */
export function startDrivenRun(setup: RunSetup) {
  const { metricNames, options } = setup;
  const feed: Feed = { batches: [], step: 0, position: setup.first };
  const { whenNeeded, setNeeded, end } = createNeed();
  // Workers of other hosts may join at any time, and so need an answer.
  const isInBackground = options.spawn !== false && options.keys === undefined;
  let { caller } = setup;
  let hasWorkers = true;
  let onResults: (results: Results, index: number) => boolean = () => true;
  let carryOut: (order: Order) => void;
  let waiting: { resolve(network: Network): void; reject(error: unknown): void };
  let failure: { readonly error: unknown } | undefined;
  const rested = (): Promise<Network> =>
    failure === undefined
      ? new Promise((resolve, reject) => (waiting = { resolve, reject }))
      : Promise.reject(failure.error);

  const driver: Driver = {
    ...dataOf(setup, feed),
    firstRound: setup.first.round,
    expectedSteps: () => Math.min(mostSteps, feed.step + caller.stepsLeft()),
    whenNeeded: isInBackground ? whenNeeded : undefined,
    lostWorkers() {
      hasWorkers = false;
      setNeeded(true);
    },
    announce: (link) => caller.announce(`Live page at ${link}`),
    rest(model, next) {
      carryOut = next;
      waiting.resolve(model.get('model')!);
    },
    trained: (at, { loss, metrics }) =>
      void onResults([loss, ...metricNames.map((name) => metrics[name]!)], at - feed.step),
    evaluated: ({ metrics }) =>
      onResults(
        ['loss', ...metricNames].map((name) => metrics[name]!),
        0,
      ),
  };

  const ready = rested();
  const stop = new AbortController();
  const ended = run(setup, driver, () => caller, stop.signal)
    .catch((error: unknown) => {
      failure = { error: inScriptError(error) };
      waiting.reject(failure.error);
    })
    .finally(end);

  async function order(
    batches: readonly Rows[],
    position: Position,
    work: Pick<Order, 'steps' | 'evaluatedSamples'>,
  ): Promise<void> {
    const { round, batchSize, sharding, changed } = position;
    Object.assign(feed, { batches, position });
    const done = rested();
    if (failure === undefined)
      carryOut({ round, batch: { batchSize, shardCount: sharding.shards }, changed, ...work });
    await done;
    Object.assign(feed, { batches: [], step: feed.step + work.steps });
  }

  return {
    /** Resolves with the run's model once the workers are ready. It lives as long as the run. */
    ready,
    /** Whether the script can end while the run is not needed. */
    isInBackground,
    setNeeded,
    isAlive: (): boolean => hasWorkers && failure === undefined && !stop.signal.aborted,
    serve: (next: Caller): void => void (caller = next),
    /** Trains on batches of the position's size, or on one smaller. Returns their results. */
    async train(
      batches: readonly Rows[],
      position: Position,
      onStep: (results: Results, index: number) => void,
    ): Promise<Results[]> {
      const all: Results[] = [];
      onResults = (results, index) => {
        if (all[index] === undefined) onStep(results, index);
        all[index] = results;
        return true;
      };
      await order(batches, position, { steps: batches.length, evaluatedSamples: 0 });
      return all;
    },
    /** Returns the means over batches of the position's size, of which the last may have any. */
    async evaluate(
      batches: readonly Rows[],
      position: Position,
      isReported: boolean,
    ): Promise<Results> {
      let means!: Results;
      onResults = (results) => {
        means = results;
        return isReported;
      };
      const evaluatedSamples = batches.reduce((sum, { ids }) => sum + ids.length, 0);
      await order(batches, position, { steps: 0, evaluatedSamples });
      return means;
    },
    /** Ends the run and its workers. A call that is under way rejects with `reason`. */
    close(reason?: unknown): Promise<void> {
      setNeeded(true);
      stop.abort(reason);
      return ended;
    },
  };
}

const warningDelayMs = 900;

/** Rejects when the run has ended: a driven run never completes. */
async function run(
  setup: RunSetup,
  driver: Driver,
  caller: () => Caller,
  signal: AbortSignal,
): Promise<void> {
  const { options, first } = setup;
  const folder = createRunFolder(options.runDir);
  const recipe = join(folder.path, 'recipe.cjs');
  let hasFailed = false;
  // A warning waits a moment: if the run fails, its error says the same once.
  const warn = (sentence: string): void => {
    const tell = (): void => void (hasFailed || warnOnce(inScriptTerms(sentence)));
    setTimeout(tell, warningDelayMs);
  };
  // Without local workers, the log says how to start some.
  const info = (sentence: string): void => {
    if (options.spawn === false) caller().announce(sentence);
  };
  const listener: Log = { debug: () => {}, info, warn, error: warn };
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
      steps: Math.max(1, driver.expectedSteps()),
      log: (line: string) => caller().log?.(line),
    };
    await runInProgram({ ...usual, ...options, ...fixed, signal }, { driver, listener });
  } catch (error) {
    hasFailed = !signal.aborted;
    throw error;
  } finally {
    folder.release();
  }
}
