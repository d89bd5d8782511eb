/**
 * One process of a team. If it ends it is replaced, until several in a row have ended before they
 * computed anything.
 */
import { randomBytes } from 'node:crypto';
import {
  atOnce,
  type BackendChoice,
  type Carriers,
  type ErrorEntry,
  errorTable,
  type KeyedFlat,
  LockstepError,
  type Logger,
  type Manifest,
  type Replay,
  movedLength,
  msg,
  type RegionOffer,
  type Packed,
  type UserMessage,
} from '@lockstep/shared';
import type { GradientAnswer } from '../compute/gradient-job.ts';
import type { Run } from '../core/events.ts';
import {
  type Ask,
  type PayloadLayout,
  flatsOf,
  type BackendFacts,
  type ComputeFacts,
  type TeamRequest,
  type Task,
} from './messages.ts';
import { ProcessEnded, type TeamProcess } from './team-process.ts';

export interface Weights {
  readonly version: number;
  readonly flat: Float32Array;
  readonly state: Float32Array | undefined;
  /**
   * Version of these weights within the team. It rises with everything that the team is given:
   * arrays of one number have the same bits.
   */
  readonly number: number;
  /**
   * For a network with frozen weights: all of its state, for processes that have no weights of
   * `since` or later. `state` then ends before them.
   */
  readonly whole?: { readonly state: Float32Array; readonly since: number };
}

/**
 * The team's weights of a network after `setWeights`. Frozen ones are kept, since a process that is
 * started again needs them.
 */
export function nextWeights(
  last: Weights | undefined,
  { state: layout }: Manifest,
  next: Weights,
): Weights {
  if (layout === undefined || movedLength(layout) === layout.length) return next;
  const { state = new Float32Array(0), number } = next;
  const whole =
    state.length === layout.length ? { state: state.slice(), since: number } : last!.whole!;
  const moved = state.subarray(0, movedLength(layout));
  whole.state.set(moved);
  return { ...next, state: moved.length === 0 ? undefined : moved, whole };
}

export interface Inputs {
  readonly weights: ReadonlyMap<string, Weights>;
  /** Averaged weights by network, to be used instead of the current ones. */
  readonly averages: Readonly<Record<string, Float32Array>>;
  readonly samples: Uint8Array;
  /** Version of the averages and the samples within the team (see `Weights`). */
  readonly number: number;
}

export interface MemberOptions {
  readonly index: number;
  readonly load: Extract<TeamRequest, { ask: 'load' }>;
  readonly recipeFile: string | undefined;
  readonly start: () => TeamProcess;
  readonly carriers: Carriers;
  readonly log: Logger;
}

/** One life of a process, which may hold a replica of the model. */
export type Holder = ReturnType<Member['holder']>;

export type Member = ReturnType<typeof createMember>;

/** Most processes in a row that may end before they have computed anything. */
const maximumFruitless = 3;

interface Life {
  readonly process: TeamProcess;
  /** The name by which the other processes know it. Nobody else does. */
  readonly peer: string;
  /** Weights that the process has: their version (`Weights.number`) by network. */
  readonly holds: Map<string, number>;
  hasComputed: boolean;
  /** Error for which the worker ended the process; undefined if it ended by itself. */
  failure: LockstepError | undefined;
}

function lifeOf(process: TeamProcess): Life {
  return {
    process,
    peer: randomBytes(8).toString('hex'),
    holds: new Map(),
    hasComputed: false,
    failure: undefined,
  };
}

export function createMember(options: MemberOptions) {
  const { current, ...lives } = createLives(options);
  const carrier = () => options.carriers.of(String(options.index));
  function holderOf(life: Life) {
    const ask: Ask = async (question) => {
      const answer = await life.process
        .ask(question)
        .catch((error: unknown) => endIfBroken(life, error));
      life.hasComputed ||= question.ask === 'round' || question.ask === 'compute';
      return answer;
    };
    return {
      peer: life.peer,
      ask,
      pack: (flats: readonly KeyedFlat[]): Packed => atOnce(carrier().pack(flats)),
      unpack: (tensors: Packed) => flatsOf(carrier(), tensors),
      isAlive: () => current() === life,
      kill: life.process.kill,
    };
  }
  return {
    ...lives,
    isReady: () => current() !== undefined,
    /**
     * Has the process compute a job, with the weights that it lacks. The arrays of the answer may
     * be written into, until the process is asked for something else. Rejects with `ProcessEnded`
     * if the process ended before it answered.
     */
    async compute(task: Task, inputs: Inputs): Promise<GradientAnswer & { replay?: Replay }> {
      const life = current();
      if (life === undefined) throw new ProcessEnded('before the request was sent');
      const missing = [...inputs.weights].filter(
        ([network, { number }]) => life.holds.get(network) !== number,
      );
      const { cargo, flats } = cargoOf(missing, life.holds, inputs);
      const { ask, pack, unpack } = holderOf(life);
      const { payload, frames, ...found } = await ask({
        ask: 'compute',
        task,
        cargo,
        ...pack(flats),
      });
      for (const [network, { number }] of missing) life.holds.set(network, number);
      return { ...found, flats: unpack({ payload, frames }) };
    },
    /** The process as it lives now. To be called only while it is ready. */
    holder: () => holderOf(current()!),
    kill: (): void => current()?.process.kill(),
  };
}

/**
 * Starts the process of a member, and another one when that has ended, until several in a row have
 * computed nothing.
 */
function createLives({ index, load, recipeFile, start, carriers, log }: MemberOptions) {
  const name = `Process ${index} of this worker`;
  const peer = String(index);
  let life: Life;
  let region: RegionOffer | undefined;
  let isReady = false;
  let fruitless = 0;
  let request = load;
  let last: { readonly run: Run; readonly fingerprint: string } | undefined;
  let restarted: Promise<unknown> = Promise.resolve();

  async function open(): Promise<BackendFacts> {
    const begun = lifeOf(start());
    life = begun;
    void begun.process.ended.then((how) => follow(begun, how));
    const loaded = await begun.process.ask(request);
    region = carriers.greet(peer, loaded.region);
    return loaded;
  }

  async function prepare(run: Run): Promise<ComputeFacts> {
    isReady = false;
    life.holds.clear();
    const prepared = await life.process.ask({ ask: 'prepare', run, recipeFile, region });
    carriers.settle(peer, prepared.carrier);
    last = { run, fingerprint: prepared.fingerprint };
    isReady = true;
    return prepared;
  }

  function follow({ hasComputed, failure }: Life, how: string): void {
    // Before that, `prepare` rejects.
    if (!isReady) return;
    isReady = false;
    fruitless = hasComputed ? 0 : fruitless + 1;
    const reason = failure?.structured ?? `${name} has ended (${how}).`;
    log.warn(msg`${reason} The worker's other processes take over its shards.`);
    restarted = startAgain(last!, reason);
    restarted.catch(({ message }: Error) => log.error(`${message} ${name} is not started again.`));
  }

  async function startAgain(
    { run, fingerprint }: NonNullable<typeof last>,
    reason: UserMessage | string,
  ): Promise<void> {
    if (fruitless >= maximumFruitless) throw new LockstepError('compute-failed', reason);
    try {
      await open();
      if ((await prepare(run)).fingerprint === fingerprint) return;
    } catch (error) {
      if (!(error instanceof ProcessEnded)) throw error;
      fruitless += 1;
      return startAgain({ run, fingerprint }, error.message);
    }
    isReady = false;
    throw new LockstepError(
      'numerics-mismatch',
      `${name} was restarted, and its results differ in their last bits from those before. Check its GPU, and restart the worker.`,
    );
  }

  return {
    /** Starts this process of the worker, which loads a backend. */
    open: () => explainEnd(name, open()),
    /** Changes to another backend, which a process that is started again will have too. */
    async load(backend: BackendChoice, isOnGpu: boolean): Promise<BackendFacts> {
      await restarted;
      const other = { ...load, backend, gpu: isOnGpu ? load.gpu : undefined };
      const loaded = await explainEnd(name, life.process.ask(other));
      request = other;
      return loaded;
    },
    /**
     * Builds the run's networks in the member's process. Waits for one that is being started;
     * rejects if none is started any more.
     */
    prepare: (run: Run) => restarted.then(() => explainEnd(name, prepare(run))),
    /** Resolves when the member's process can compute; rejects if none ever can. */
    whenReady: () => restarted,
    /** Ends the process for good. Jobs that wait for it stay unanswered. */
    close(): Promise<unknown> {
      isReady = false;
      fruitless = maximumFruitless;
      restarted = new Promise(() => {});
      life.process.kill();
      return life.process.ended;
    },
    /** The member's process, if it can compute. */
    current: () => (isReady ? life : undefined),
  };
}

/**
 * Turns the end of a process into an error for people, where it is not replaced: before the run's
 * networks are built.
 */
function explainEnd<T>(name: string, found: Promise<T>): Promise<T> {
  return found.catch((error: unknown): never => {
    throw error instanceof ProcessEnded
      ? new LockstepError('compute-failed', `${name} has ended: ${error.message}.`)
      : error;
  });
}

/** Ends a process whose backend has failed: another one may work, as a restarted worker may. */
async function endIfBroken(life: Life, error: unknown): Promise<never> {
  if (!(error instanceof LockstepError && (errorTable[error.code] as ErrorEntry).retryable))
    throw error;
  life.failure = error;
  life.process.kill();
  throw new ProcessEnded(await life.process.ended);
}

function cargoOf(
  missing: readonly (readonly [string, Weights])[],
  holds: ReadonlyMap<string, number>,
  { averages, samples, number }: Inputs,
): { readonly cargo: PayloadLayout; readonly flats: readonly KeyedFlat[] } {
  const states = missing.flatMap(
    ([network, { number: version, state, whole }]): [string, KeyedFlat][] => {
      if (whole !== undefined && (holds.get(network) ?? 0) < whole.since)
        return [[network, { key: `whole state of ${network}`, version, live: whole.state }]];
      return state === undefined
        ? []
        : [[network, { key: `state of ${network}`, version, live: state }]];
    },
  );
  const flats: KeyedFlat[] = [
    ...missing.map(([network, { number, flat }]) => ({
      key: network,
      version: number,
      live: flat,
    })),
    ...states.map(([, flat]) => flat),
    ...Object.entries(averages).map(([network, live]) => ({
      key: `average of ${network}`,
      version: number,
      live,
    })),
  ];
  if (samples.length > 0) flats.push(samplesFlat(samples, number));
  const cargo = {
    sends: missing.map(([network]) => network),
    versions: Object.fromEntries(missing.map(([network, { version }]) => [network, version])),
    states: states.map(([network]) => network),
    averages: Object.keys(averages),
    sampleBytes: samples.length,
  };
  return { cargo, flats };
}

export function samplesFlat(samples: Uint8Array, version: number): KeyedFlat {
  const flat = new Float32Array(Math.ceil(samples.length / 4));
  new Uint8Array(flat.buffer).set(samples);
  // Shares differ from round to round, and a slot that is outgrown is lost.
  return { key: 'samples', version, live: flat, room: 2 ** Math.ceil(Math.log2(flat.length)) };
}
