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

export interface RunSetup {
  readonly recipe: string;
  readonly fields: readonly Field[];
  readonly metricNames: readonly string[];
  readonly batchSize: number;
  readonly sharding: Sharding;
  readonly options: FitOptions;
  readonly firstRound: number;
  /** The samples in an epoch, or their estimate, for progress reports. */
  readonly samples: number;
  readonly expectedSteps: () => number;
  /** Called with what people want to know of the run's start: where it can be watched or joined. */
  readonly announce: (sentence: string) => void;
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

/** Starts the run, and its workers. Its methods must not overlap, and `ready` comes first. */
export function startDrivenRun(setup: RunSetup) {
  const { batchSize, sharding, metricNames } = setup;
  const bytes =
    sampleBytesOf(setup.fields) *
    Math.max(batchSize, sharding.fewestSamples * sharding.shards ** 2, 2);
  /** The batches of the present order, and the step of the first. */
  let batches: readonly Rows[] = [];
  let step = 0;
  let onResults: (results: Results, index: number) => boolean = () => true;
  let carryOut: (order: Order) => void;
  let waiting: { resolve(network: Network): void; reject(error: unknown): void };
  let failure: { readonly error: unknown } | undefined;
  const rested = (): Promise<Network> =>
    failure === undefined
      ? new Promise((resolve, reject) => (waiting = { resolve, reject }))
      : Promise.reject(failure.error);

  const batchOf = (rows: Rows): Batch => ({
    size: rows.ids.length === batchSize ? undefined : rows.ids.length,
    gather: (ranges, memory) => gather(rows, ranges, memory),
  });
  const inMemory = { bytes, until: () => undefined, close: async () => {} };
  const hash = sha256('the tensors of a script');
  const driver: Driver = {
    firstRound: setup.firstRound,
    expectedSteps: setup.expectedSteps,
    data: {
      ...inMemory,
      source: 'the tensors of a script',
      count: setup.samples,
      fields: setup.fields.map(({ name, shape, dtype }) => ({ name, shape, dtype })),
      sha256: hash,
      filesSha256: hash,
      flaw: () => undefined,
      batches: () => ({
        ...inMemory,
        at: (cursor) => batchOf(filled(batches[cursor.step - step]!, sharding)),
      }),
    },
    heldOut: {
      ...inMemory,
      counts: [batchSize],
      at({ start }) {
        const index = Math.min(start / batchSize, batches.length - 1);
        return batchOf(sliceRows(batches[index]!, start - index * batchSize));
      },
    },
    announce: (link) => setup.announce(`Live page at ${link}`),
    rest(model, next) {
      carryOut = next;
      waiting.resolve(model.get('model')!);
    },
    trained: (at, { loss, metrics }) =>
      void onResults([loss, ...metricNames.map((name) => metrics[name]!)], at - step),
    evaluated: ({ metrics }) =>
      onResults(
        ['loss', ...metricNames].map((name) => metrics[name]!),
        0,
      ),
  };

  const ready = rested();
  const stop = new AbortController();
  const ended = run(setup, driver, stop.signal).catch((error: unknown) => {
    failure = { error: inScriptError(error) };
    waiting.reject(failure.error);
  });

  async function order(given: readonly Rows[], wanted: Order): Promise<void> {
    batches = given;
    const done = rested();
    if (failure === undefined) carryOut(wanted);
    await done;
    batches = [];
    step += wanted.steps;
  }

  return {
    /** Resolves with the run's model once the workers are ready. It lives as long as the run. */
    ready,
    isAlive: (): boolean => failure === undefined && !stop.signal.aborted,
    /** Trains on batches of the run's size, or on a single smaller one. Returns their results. */
    async train(
      given: readonly Rows[],
      changed: Order['changed'],
      onStep: (results: Results, index: number) => void,
    ): Promise<Results[]> {
      const all: Results[] = [];
      onResults = (results, index) => {
        if (all[index] === undefined) onStep(results, index);
        all[index] = results;
        return true;
      };
      await order(given, { steps: given.length, evaluatedSamples: 0, changed });
      return all;
    },
    /** Returns the means over batches of the run's size, of which the last may have any. */
    async evaluate(
      given: readonly Rows[],
      changed: Order['changed'],
      isReported: boolean,
    ): Promise<Results> {
      let means!: Results;
      onResults = (results) => {
        means = results;
        return isReported;
      };
      const evaluatedSamples = given.reduce((sum, { ids }) => sum + ids.length, 0);
      await order(given, { steps: 0, evaluatedSamples, changed });
      return means;
    },
    /** Ends the run and its workers. A call that is under way rejects with `reason`. */
    close(reason?: unknown): Promise<void> {
      stop.abort(reason);
      return ended;
    },
  };
}

/** Shorter than the time for which idle workers are kept, so that no warning is lost. */
const warningDelayMs = 900;

/** Rejects when the run has ended: a driven run never completes. */
async function run(setup: RunSetup, driver: Driver, signal: AbortSignal): Promise<void> {
  const { options, sharding } = setup;
  const folder = createRunFolder(options.runDir);
  const recipe = join(folder.path, 'recipe.cjs');
  let hasFailed = false;
  // A warning waits a moment: if the run fails, its error says the same once.
  const warn = (sentence: string): void => {
    const tell = (): void => void (hasFailed || warnOnce(inScriptTerms(sentence)));
    setTimeout(tell, warningDelayMs).unref();
  };
  // Without local workers, the log says how to start some.
  const info = options.spawn === false ? setup.announce : () => {};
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
      shards: sharding.shards,
      checkpointEvery: 0,
      steps: Math.max(1, setup.expectedSteps()),
    };
    await runInProgram({ ...usual, ...options, ...fixed, signal }, { driver, listener });
  } catch (error) {
    hasFailed = !signal.aborted;
    throw error;
  } finally {
    folder.release();
  }
}
