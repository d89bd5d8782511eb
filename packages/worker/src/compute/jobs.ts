/** Runs the jobs that the core requests, one at a time and in order. */
import { setImmediate } from 'node:timers/promises';
import {
  type Clock,
  type Fence,
  free,
  fromGenerateFields,
  joinRows,
  type Loan,
  LockstepError,
  type Logger,
  notRounded,
  type Probe,
  splitFence,
  stackOf,
  type StopCause,
  type Stopped,
  toReason,
} from '@lockstep/shared';
import type {
  Answer,
  Event,
  Identity,
  NetworkFacts,
  Order,
  RoundOrder,
  Run,
} from '../core/events.ts';
import type { Mesh } from '../mesh/mesh.ts';
import { createMeshPort } from '../mesh/port.ts';
import type { Observer } from '../metrics/observer.ts';
import type { Compute } from './compute-interface.ts';
import { describeNetworks } from './checks/describe-networks.ts';
import { GpuFailed } from './failing-as.ts';
import { createKeptReplica, type KeptReplica } from './replica/kept-replica.ts';
import { type ActiveLoan, createLoan, type LoanTools } from './replica/loan.ts';
import { type ModelTransfer, ReplicasDiffer } from './replica-interface.ts';
import type { SumMemory } from './gradient-job.ts';

export interface JobsOptions {
  readonly createCompute: (run: Run) => Promise<Compute>;
  readonly openMesh: (run: Run) => Promise<Mesh>;
  /** Begins the transfer of a model for the LOAN or WORK of this number. */
  readonly beginTransfer: (fence: Fence, number: number) => ModelTransfer;
  readonly dataSha256?: () => string | undefined;
  /** The backend and the device with which the last run was built. */
  readonly identify?: () => Identity;
  /**
   * Provides the buffer for a sum in a star's answer. `room` is the length of the run's longest
   * sum.
   */
  readonly answerMemory?: (sum: number, length: number, room: number) => Float32Array | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observer: Observer;
  readonly emit: (event: Event) => void;
  /** Called when a job has failed, before the next one begins. */
  readonly onFailure?: (() => void) | undefined;
}

/** The objects that the worker has built for a run. */
interface PreparedRun {
  readonly run: Run;
  readonly compute: Compute;
  readonly weights: ReturnType<typeof createOwnedWeights>;
  /**
   * For each network with frozen weights, the run and the term of the coordinator that they came
   * from.
   */
  readonly frozenFrom: Map<string, string>;
  readonly replica: KeptReplica;
}

/** Takes part in a loan: receives the model, trains it, and returns the STOPPED message. */
async function takePart(
  loan: ActiveLoan,
  order: Loan,
  transfer: ModelTransfer,
  { replica: kept, run, frozenFrom, weights }: PreparedRun,
  tools: Omit<LoanTools, 'run' | 'makeRoom'>,
): Promise<Stopped> {
  const stopped = { type: 'stopped', ...splitFence(order).fence, loan: order.loan } as const;
  const without = (cause: StopCause): Stopped => ({ ...stopped, cause, hasReplica: false });
  const arrival = order.sendsModel ? await kept.receive(order, transfer) : 'whole';
  if (arrival !== 'whole') return without(arrival === 'damaged' ? 'damaged' : 'recalled');
  const replica = await kept.resume(order);
  if (replica === undefined) return without('no-replica');
  weights.release();
  for (const { name } of order.networks) frozenFrom.set(name, originOf(order));
  if (order.sendsModel) transfer.confirm();
  const halt = await loan.train(replica, { ...tools, run, makeRoom: kept.makeRoom });
  kept.stoppedBefore(halt.round);
  if (halt.cause === 'differs') return without('differs');
  if (replica.isLost?.() === true) return without('no-replica');
  if (halt.round === order.round) return { ...stopped, ...halt, hasReplica: true };
  try {
    const checksum = await kept.checksum();
    if (checksum === undefined) return without('no-replica');
    return { ...stopped, ...halt, hasReplica: true, checksum };
  } catch (error) {
    if (error instanceof ReplicasDiffer) return without('differs');
    throw error;
  }
}

type Tools = Pick<JobsOptions, 'clock' | 'observer' | 'emit' | 'answerMemory'> & PreparedRun;

export function createJobs(given: JobsOptions) {
  const { createCompute, openMesh, beginTransfer, log, ...options } = given;
  const { clock, emit } = options;
  let current: PreparedRun | undefined;
  const port = createMeshPort(openMesh);
  let loan: ActiveLoan | undefined;
  let [lending, returning]: [ModelTransfer?, ModelTransfer?] = [];
  const enqueue = createQueue(given);

  /** Ends the loan after the round under way, or at once if that is `abandonsFrom` or later. */
  const recall = (why: StopCause, abandonsFrom: number): void => {
    lending?.cancel();
    if (loan !== undefined && loan.end(why) >= abandonsFrom) port.mesh()?.abandon();
  };
  const endLoan = (): void => {
    recall('recalled', 0);
    returning?.cancel();
  };
  async function build(run: Run): Promise<NetworkFacts> {
    current?.replica.drop();
    current?.compute.dispose();
    current = undefined;
    const compute = await createCompute(run);
    const replica = createKeptReplica(compute, run, clock, log.warn);
    const weights = createOwnedWeights(compute);
    current = { run, compute, weights, frozenFrom: new Map(), replica };
    return describeBuilt(compute, run, given);
  }
  return {
    prepare(run: Run, kept?: NetworkFacts): void {
      endLoan();
      enqueue(async () => {
        const built = kept ?? (await build(run));
        const contact = run.isMesh && (await port.open(run)).contact;
        emit({ type: 'prepared', run, built: { ...built, ...(contact && { contact }) } });
      }, run);
    },
    probe: (order: Probe): void => port.mesh()?.probe(order, emit),
    compute(order: Order): void {
      const receivedMs = clock.nowMs();
      endLoan();
      const transfer =
        order.task === 'return'
          ? (returning = beginTransfer(splitFence(order).fence, order.workId))
          : undefined;
      enqueue(async () => {
        if (order.task === 'gradient') current!.replica.drop();
        if (transfer !== undefined && !(await current!.replica.send(transfer))) return;
        await carryOut({ ...options, ...current! }, order, receivedMs);
        if (order.task !== 'gradient') return;
        // While the coordinator is busy, begins the next round, which usually brings the same
        // shards.
        enqueue(async () => {
          await setImmediate(); // The result is sent first.
          current?.compute.workAhead?.({ round: order.round + 1, shards: order.shards });
        });
      });
    },
    /**
     * Begins a loan. It is one job, which lasts until its last round, a recall, the next job, or a
     * round that cannot be completed.
     */
    borrow(order: Loan): void {
      endLoan();
      const own = (loan = createLoan(order, clock));
      const transfer = (lending = beginTransfer(splitFence(order).fence, order.loan));
      enqueue(async () =>
        emit(
          await takePart(own, order, transfer, current!, { ...options, log, mesh: port.mesh() }),
        ),
      );
    },
    takeRound: (round: RoundOrder): void => loan?.take(round),
    recall,
    endLoan,
    async close(): Promise<void> {
      endLoan();
      await port.close();
    },
  };
}

/** What READY says of a run's networks, and of what computes them. */
async function describeBuilt(
  compute: Compute,
  run: Run,
  options: JobsOptions,
): Promise<NetworkFacts> {
  const [identity, dataSha256] = [options.identify?.(), options.dataSha256?.()];
  if (identity !== undefined) options.observer.computesWith(identity);
  const networks = await describeNetworks(compute, run.recipe.name, run, options.log.warn);
  return { ...identity, ...networks, ...(dataSha256 && { dataSha256 }) };
}

/** Creates the function that runs jobs one after the other, and reports their failures. */
function createQueue({ log, emit, onFailure }: Pick<JobsOptions, 'log' | 'emit' | 'onFailure'>) {
  let queue: Promise<void> = Promise.resolve();
  return (job: () => Promise<void>, run?: Run): void => {
    queue = queue.then(job).catch((error: unknown) => {
      // No `onFailure`: a worker that started itself again would forget that it has left its GPU.
      if (error instanceof GpuFailed)
        return emit({ type: 'gpu-failed', reason: error.message, run: run! });
      if (!(error instanceof LockstepError)) log.error(stackOf(error));
      onFailure?.();
      emit({ ...failure(error), ...(run === undefined ? {} : { run }) });
    });
  };
}

const originOf = ({ runId, term }: Pick<Order, 'runId' | 'term'>): string => `${runId} ${term}`;

/**
 * Sets the weights of WORKs, and frees a network's arrays when others replace them. Arrays in
 * shared memory are left alone.
 */
function createOwnedWeights(compute: Compute) {
  const owned = new Map<string, readonly Float32Array[]>();
  return {
    set(network: string, version: number, flat: Float32Array, state?: Float32Array): void {
      compute.setWeights(network, version, flat, state);
      owned.get(network)?.forEach(free);
      owned.set(network, state === undefined ? [flat] : [flat, state]);
    },
    /** Frees all of them: the worker computes with a replica's weights now. */
    release(): void {
      [...owned.values()].flat().forEach(free);
      owned.clear();
    },
  };
}

function failure(error: unknown): Extract<Event, { type: 'failed' }> {
  if (error instanceof LockstepError)
    return { type: 'failed', code: error.code, ...toReason(error.structured) };
  const detail = error instanceof Error ? error.message : String(error);
  return {
    type: 'failed',
    code: 'compute-failed',
    reason: `The backend failed: ${detail.split('\n')[0]}`,
  };
}

/** Carries out one WORK: sets its weights, computes and answers. */
async function carryOut(tools: Tools, order: Order, receivedMs: number): Promise<void> {
  const { compute, weights, clock, observer, emit } = tools;
  const { workId, task, sends, versions, timed, tensors } = order;
  const { fence } = splitFence(order);
  const origin = originOf(order);
  const isWhole = (network: string): boolean =>
    (tensors.states[network]?.length ?? 0) === (compute.manifests[network]?.state?.length ?? 0);
  // The WORK that brought the frozen weights may have been damaged, or dropped for a newer one.
  if (sends.some((network) => !isWhole(network) && tools.frozenFrom.get(network) !== origin))
    return emit({ type: 'need', ...fence, workId, networks: sends });
  const lacking = Object.keys(versions).filter(
    (network) => compute.lacks?.(network) === true && !sends.includes(network),
  );
  if (lacking.length > 0)
    return emit({ type: 'need', ...fence, workId, networks: [...sends, ...lacking] });
  const startMs = clock.nowMs();
  for (const [index, network] of sends.entries())
    weights.set(network, versions[network]!, tensors.weights[index]!, tensors.states[network]);
  for (const network of sends.filter((each) => isWhole(each)))
    tools.frozenFrom.set(network, origin);
  const loadedMs = clock.nowMs();
  observer.spent('load', (loadedMs - startMs) / 1000);
  const shardsMs: number[] = [];
  const found = await tools.replica.withRoom(() => {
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
    room: compute.longestGradient,
  } as const;
  emit({
    ...result,
    nodes: [],
    outcomes: [],
    flats: [],
    rounded: notRounded,
    ...found,
    ...(timed ? { times } : {}),
  });
}

type AnswerContent = Partial<
  Pick<Answer, 'nodes' | 'outcomes' | 'flats' | 'rounded' | 'compileSeconds' | 'replay'>
>;

/** Returns the function that tells the coordinator of each further percent of a WORK. */
function progressReporter({ emit }: Tools, order: Order): (share: number) => Promise<void> {
  let told = 0;
  return async (share) => {
    const percent = Math.floor(100 * share);
    if (percent <= told) return;
    told = percent;
    emit({ type: 'progress', ...splitFence(order).fence, percent });
    // Lets the process send the message.
    await setImmediate();
  };
}

async function computed(
  tools: Tools,
  order: Order,
  shardDone: (() => void) | undefined,
): Promise<AnswerContent> {
  const { compute, observer } = tools;
  const { tensors, ahead, ...job } = order;
  const { samples, table, averages } = tensors;
  if (order.task === 'gradient') {
    const memory: SumMemory = (sum, length) =>
      tools.answerMemory?.(sum, length, compute.longestGradient);
    const given = { ...job, samples, table, next: ahead?.[0], shardDone };
    const { nodes, outcomes, flats, copied, compileSeconds } = await compute.gradient(
      given,
      memory,
    );
    if (copied !== undefined) observer.copied(copied);
    const rounded = compute.rounded[order.phase]!;
    return { nodes, outcomes, flats, rounded, ...(compileSeconds && { compileSeconds }) };
  }
  if (order.task === 'replay') {
    const { phase, round, batchSize } = order;
    return {
      replay: await compute.replay({ phase, round, ...(batchSize && { batchSize }), samples }),
    };
  }
  // The model has already been sent in MODEL messages, so the answer is empty.
  if (order.task === 'return') return {};
  if (order.task === 'evaluate') {
    const shards = await compute.evaluate({
      ...job,
      evaluation: job.phase,
      rows: job.rows!,
      samples,
      averages,
      shardDone,
    });
    const outputs = shards.flatMap(({ values = [] }) => values);
    return {
      outcomes: shards.map((shard) => {
        const { features: _features, values: _values, ...outcome } = shard;
        return outcome;
      }),
      flats:
        outputs.length > 0
          ? [joinRows(outputs)]
          : shards.flatMap(({ features }) => (features === undefined ? [] : [features])),
    };
  }
  return { flats: [await generate(tools, order)] };
}

/** Carries out the request in a WORK with the task `generate`. */
function generate(tools: Tools, order: Order): Promise<Float32Array> {
  const { compute, run, emit } = tools;
  const { samples, averages } = order.tensors;
  const request = fromGenerateFields(order, samples);
  const { input, writing } = request;
  if (input?.call === 'edit') return compute.generate({ ...request, averages });
  const onProgress = run.generatesOnly ? progressReporter(tools, order) : undefined;
  const sendToken = (token: number, index: number): void =>
    emit({ type: 'token', ...splitFence(order).fence, index, token });
  const onToken = writing?.streams === true ? sendToken : undefined;
  return compute.generate({ ...request, averages, onProgress, onToken });
}
