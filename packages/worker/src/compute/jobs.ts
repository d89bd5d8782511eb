/** Computes what the core orders, one job at a time, in the order of the requests. */
import { setImmediate } from 'node:timers/promises';
import {
  type Clock,
  free,
  LockstepError,
  type Log,
  notRounded,
  splitFence,
  stackOf,
  type StopCause,
  type Stopped,
} from '@lockstep/shared';
import type { Answer, Event, LoanOrder, Order, RoundOrder, Run } from '../core/events.ts';
import type { Mesh } from '../mesh/mesh.ts';
import type { Observer } from '../metrics/observer.ts';
import type { Compute } from './compute.ts';
import { describeNetworks } from './describe-networks.ts';
import { createReplica } from './replica/create-replica.ts';
import { type ActiveLoan, createLoan, type LoanTools } from './replica/loan.ts';
import type { Replica } from './replica/replica.ts';
import type { SumMemory } from './shard-gradients.ts';

export interface JobsOptions {
  readonly createCompute: (run: Run) => Promise<Compute>;
  readonly openMesh: () => Promise<Mesh>;
  readonly dataSha256?: () => string | undefined;
  /**
   * Offers memory for a sum of an answer in a star. `room`: elements of the longest that the run
   * has.
   */
  readonly answerMemory?: (sum: number, length: number, room: number) => Float32Array | undefined;
  readonly clock: Clock;
  readonly log: Log;
  readonly observer: Observer;
  readonly tell: (event: Event) => void;
}

/** What the worker has built for a run. */
interface Prepared {
  readonly run: Run;
  readonly compute: Compute;
  readonly setWeights: Compute['setWeights'];
  /**
   * For each network with frozen weights, the run and the term of the coordinator that they came
   * from.
   */
  readonly frozenFrom: Map<string, string>;
  /**
   * The model of the last loan, as it is before `round`. It is kept for the next loan, until a
   * round is computed in a star.
   */
  replica?: KeptReplica | undefined;
}

interface KeptReplica {
  model: Replica;
  round: number;
  /** Creates the same replica anew, from the arrays that it has saved. */
  readonly recreate: (flats: readonly Float32Array[]) => Promise<Replica>;
}

/** Moves a replica to the host if `error` says that its GPU is full, and says whether it did. */
async function makeRoom(replica: KeptReplica | undefined, error: unknown): Promise<boolean> {
  const flats = await replica?.model.evict?.(error);
  if (flats !== undefined) replica!.model = await replica!.recreate(flats);
  return flats !== undefined;
}

/** Runs `work`, and once more if it lacked memory that the replica has then given up. */
function withRoom<T>(replica: KeptReplica | undefined, work: () => Promise<T>): Promise<T> {
  return work().catch(async (error: unknown) => {
    if (await makeRoom(replica, error)) return work();
    throw error;
  });
}

async function trainInLoan(
  loan: ActiveLoan,
  order: LoanOrder,
  prepared: Prepared,
  { log, ...tools }: Omit<LoanTools, 'run' | 'makeRoom'> & Pick<JobsOptions, 'log'>,
): Promise<Stopped> {
  const { flats: _, ...terms } = order;
  const kept = await replicaFor(order, prepared, tools.clock, log);
  const hasResumed = kept !== undefined && (await withRoom(kept, () => kept.model.resume(terms)));
  const replica = hasResumed ? kept : undefined;
  const stopped = await loan.train(replica?.model, {
    ...tools,
    run: prepared.run,
    makeRoom: (error) => makeRoom(replica, error),
  });
  if (replica !== undefined) replica.round = stopped.round;
  return stopped;
}

type Tools = Pick<JobsOptions, 'clock' | 'observer' | 'tell' | 'answerMemory'> & Prepared;

export function createJobs({ createCompute, openMesh, dataSha256, log, ...options }: JobsOptions) {
  const { clock, tell } = options;
  let current: Prepared | undefined;
  let mesh: Mesh | undefined;
  let loan: ActiveLoan | undefined;
  let queue: Promise<void> = Promise.resolve();

  const endLoan = (why: StopCause = 'recalled'): void => {
    loan?.end(why);
    mesh?.abandon();
  };
  const enqueue = (job: () => Promise<void>, run?: Run): void => {
    queue = queue.then(job).catch((error: unknown) => {
      if (!(error instanceof LockstepError)) log.error(stackOf(error));
      tell({ ...failure(error), ...(run === undefined ? {} : { run }) });
    });
  };
  return {
    prepare(run: Run): void {
      endLoan();
      enqueue(async () => {
        current?.replica?.model.dispose();
        current?.compute.dispose();
        current = undefined;
        const compute = await createCompute(run);
        current = { run, compute, setWeights: owningWeights(compute), frozenFrom: new Map() };
        const sha256 = dataSha256?.();
        const built = {
          ...(await describeNetworks(compute, run.recipe.name, run.generatesOnly, log.warn)),
          ...(sha256 && { dataSha256: sha256 }),
        };
        if (run.isMesh) mesh ??= await openMesh();
        tell({
          type: 'prepared',
          run,
          built: run.isMesh ? { ...built, contact: mesh!.contact } : built,
        });
      }, run);
    },
    compute(order: Order): void {
      const receivedMs = clock.nowMs();
      endLoan();
      enqueue(async () => {
        if (order.task === 'gradient') dropReplica(current!);
        await carryOut({ ...options, ...current! }, order, receivedMs);
        if (order.task !== 'gradient') return;
        // While the coordinator is busy, draws the inputs of the next round, which usually brings
        // the same shards.
        enqueue(async () => {
          await setImmediate(); // The result is sent first.
          current?.compute.drawAhead?.({ round: order.round + 1, shards: order.shards });
        });
      });
    },
    /**
     * Begins a loan. It is one job, which lasts until `endLoan`, the next job, or a round that
     * cannot be completed.
     */
    borrow(order: LoanOrder): void {
      endLoan();
      const own = (loan = createLoan(order, clock));
      enqueue(async () => tell(await trainInLoan(own, order, current!, { ...options, mesh, log })));
    },
    takeRound: (round: RoundOrder): void => loan?.take(round),
    endLoan,
    async close(): Promise<void> {
      endLoan();
      await mesh?.close();
    },
  };
}

function dropReplica(prepared: Prepared): void {
  prepared.replica?.model.dispose();
  prepared.replica = undefined;
}

const originOf = ({ runId, term }: Pick<Order, 'runId' | 'term'>): string => `${runId} ${term}`;

/**
 * The replica that a loan trains: a new one of the model that came with it, or the last loan's.
 * Undefined if there is neither.
 */
async function replicaFor(
  order: LoanOrder,
  prepared: Prepared,
  clock: Clock,
  log: Log,
): Promise<Prepared['replica']> {
  const { compute, run, frozenFrom } = prepared;
  if (
    order.flats === undefined ||
    (order.flats.length === 0 && prepared.replica?.round !== order.round)
  )
    return undefined;
  for (const { name } of order.networks) frozenFrom.set(name, originOf(order));
  if (order.flats.length === 0) return prepared.replica;
  dropReplica(prepared);
  const { flats: _, ...terms } = order;
  const recreate: KeptReplica['recreate'] = (flats) =>
    createReplica(compute, run, { ...terms, flats, warn: log.warn }, clock);
  const model = await recreate(order.flats);
  order.flats.forEach(free);
  return (prepared.replica = { model, round: order.round, recreate });
}

/**
 * Returns `compute.setWeights`, extended to free a network's arrays when others replace them.
 * Arrays in shared memory are left alone.
 */
function owningWeights(compute: Compute): Compute['setWeights'] {
  const owned = new Map<string, readonly Float32Array[]>();
  return (network, version, flat, state) => {
    compute.setWeights(network, version, flat, state);
    owned.get(network)?.forEach(free);
    owned.set(network, state === undefined ? [flat] : [flat, state]);
  };
}

function failure(error: unknown): Extract<Event, { type: 'failed' }> {
  if (error instanceof LockstepError)
    return { type: 'failed', code: error.code, reason: error.message };
  const detail = error instanceof Error ? error.message : String(error);
  return {
    type: 'failed',
    code: 'compute-failed',
    reason: `The backend failed: ${detail.split('\n')[0]}`,
  };
}

/** Carries out one WORK: sets its weights, computes and answers. */
async function carryOut(tools: Tools, order: Order, receivedMs: number): Promise<void> {
  const { compute, setWeights, clock, observer, tell } = tools;
  const { workId, task, sends, versions, timed, tensors } = order;
  const { fence } = splitFence(order);
  const origin = originOf(order);
  const isWhole = (network: string): boolean =>
    (tensors.states[network]?.length ?? 0) === (compute.manifests[network]?.state?.length ?? 0);
  // The WORK that brought the frozen weights may have been damaged, or dropped for a newer one.
  if (sends.some((network) => !isWhole(network) && tools.frozenFrom.get(network) !== origin))
    return tell({ type: 'need', ...fence, workId, networks: sends });
  const lacking = Object.keys(versions).filter(
    (network) => compute.lacks?.(network) === true && !sends.includes(network),
  );
  if (lacking.length > 0)
    return tell({ type: 'need', ...fence, workId, networks: [...sends, ...lacking] });
  const startMs = clock.nowMs();
  for (const [index, network] of sends.entries())
    setWeights(network, versions[network]!, tensors.weights[index]!, tensors.states[network]);
  for (const network of sends.filter((each) => isWhole(each)))
    tools.frozenFrom.set(network, origin);
  const loadedMs = clock.nowMs();
  observer.spent('load', (loadedMs - startMs) / 1000);
  const shardsMs: number[] = [];
  const found = await withRoom(tools.replica, () => {
    shardsMs.length = 0;
    return computed(tools, order, timed ? () => void shardsMs.push(clock.nowMs()) : undefined);
  });
  const computedMs = clock.nowMs();
  observer.spent('compute', (computedMs - loadedMs) / 1000);
  const computeSeconds = (computedMs - startMs) / 1000;
  const times = {
    received: receivedMs,
    started: startMs,
    weights: loadedMs,
    shards: shardsMs,
    computed: computedMs,
  };
  const result = {
    type: 'result',
    ...fence,
    workId,
    task,
    computeSeconds,
    room: task === 'return' ? 0 : compute.longestGradient,
  } as const;
  tell({
    ...result,
    nodes: [],
    outcomes: [],
    flats: [],
    rounded: notRounded,
    ...found,
    ...(timed ? { times } : {}),
  });
}

type Found = Partial<Pick<Answer, 'nodes' | 'outcomes' | 'flats' | 'rounded'>>;

/** Returns the function that tells the coordinator of each further percent of a WORK. */
function progressTeller({ tell }: Tools, order: Order): (share: number) => Promise<void> {
  let told = 0;
  return async (share) => {
    const percent = Math.floor(100 * share);
    if (percent <= told) return;
    told = percent;
    tell({ type: 'progress', ...splitFence(order).fence, percent });
    // Lets the process send the message.
    await setImmediate();
  };
}

async function computed(
  tools: Tools,
  order: Order,
  shardDone: (() => void) | undefined,
): Promise<Found> {
  const { compute, observer } = tools;
  const { tensors, ...job } = order;
  const { samples, averages } = tensors;
  if (order.task === 'gradient') {
    const memory: SumMemory = (sum, length) =>
      tools.answerMemory?.(sum, length, compute.longestGradient);
    const { copied, ...found } = await compute.gradient({ ...job, samples, shardDone }, memory);
    if (copied !== undefined) observer.copied(copied);
    return { ...found, rounded: compute.rounded[order.phase]! };
  }
  if (order.task === 'return') return { flats: await tools.replica!.model.save() };
  if (order.task === 'evaluate')
    return {
      outcomes: await compute.evaluate({
        ...job,
        evaluation: job.phase,
        rows: job.rows!,
        samples,
        averages,
        shardDone,
      }),
    };
  const { pictures: count, ...request } = job;
  if (job.strength !== undefined)
    return { flats: [await compute.generate({ ...request, count, samples, averages })] };
  const onProgress = tools.run.generatesOnly ? progressTeller(tools, order) : undefined;
  if (samples.length > 0)
    return { flats: [await compute.describe({ samples, count, averages, onProgress })] };
  const onToken = (token: number, index: number): void =>
    tools.tell({ type: 'token', ...splitFence(order).fence, index, token });
  return {
    flats: [
      await compute.generate({
        ...request,
        count,
        averages,
        onProgress,
        ...(job.writing?.streams === true ? { onToken } : {}),
      }),
    ],
  };
}
