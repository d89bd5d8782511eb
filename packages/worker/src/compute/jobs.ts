/** Computes what the core orders, one job at a time, in the order of the requests. */
import { setImmediate } from 'node:timers/promises';
import { type Clock, free, hashOfAnswer, inTurns, LockstepError, type Log, notRounded, splitFence, stackOf } from '@lockstep/shared';
import type { Answer, Event, Order, Run } from '../core/events.ts';
import { type Arrived, MissingSlices } from '../mesh/inbox.ts';
import { createKeptSums, type KeptSums } from '../mesh/kept-sums.ts';
import type { Mesh } from '../mesh/mesh.ts';
import type { Observer } from '../metrics/observer.ts';
import type { Compute } from './compute.ts';
import { describeNetworks } from './describe-networks.ts';
import { gatherWeights, reduce } from './mesh-jobs.ts';
import type { GradientAnswer } from './shard-gradients.ts';

export interface JobsOptions {
  readonly createCompute: (run: Run) => Promise<Compute>;
  readonly openMesh: () => Promise<Mesh>;
  readonly dataSha256?: () => string | undefined;
  readonly clock: Clock;
  readonly log: Log;
  readonly observer: Observer;
  readonly tell: (event: Event) => void;
}

interface Tools extends Pick<JobsOptions, 'clock' | 'observer' | 'tell'> {
  readonly compute: Compute;
  readonly setWeights: Compute['setWeights'];
  /** For each network with frozen weights, the run and the term of the coordinator that they came from. */
  readonly frozenFrom: Map<string, string>;
  readonly shardCount: number;
  readonly mesh: Mesh | undefined;
  readonly kept: KeptSums;
}

export function createJobs({ createCompute, openMesh, dataSha256, log, ...options }: JobsOptions) {
  const { clock, tell } = options;
  let current: Pick<Tools, 'compute' | 'setWeights' | 'frozenFrom' | 'shardCount'> | undefined;
  let mesh: Mesh | undefined;
  let newest: Order | undefined;
  const kept = createKeptSums();
  let queue: Promise<void> = Promise.resolve();

  const enqueue = (job: () => Promise<void>, run?: Run): void => {
    queue = queue.then(job).catch((error: unknown) => {
      if (!(error instanceof LockstepError)) log.error(stackOf(error));
      tell({ ...failure(error), ...(run === undefined ? {} : { run }) });
    });
  };
  return {
    prepare(run: Run): void {
      mesh?.abandon();
      enqueue(async () => {
        current?.compute.dispose();
        current = undefined;
        const compute = await createCompute(run);
        current = { compute, setWeights: owningWeights(compute), frozenFrom: new Map(), shardCount: run.shardCount };
        const sha256 = dataSha256?.();
        const built = {
          ...(await describeNetworks(compute, run.recipe.name, run.generatesOnly)),
          ...(sha256 === undefined ? {} : { dataSha256: sha256 }),
        };
        if (run.isMesh) mesh ??= await openMesh();
        tell({ type: 'prepared', run, built: run.isMesh ? { ...built, contact: mesh!.contact } : built });
      }, run);
    },
    compute(order: Order): void {
      const receivedMs = clock.nowMs();
      newest = order;
      // The coordinator no longer waits for earlier orders.
      mesh?.abandon();
      enqueue(async () => {
        if (order.exchange !== undefined && order !== newest) return;
        try {
          await carryOut({ ...options, ...current!, mesh, kept }, order, receivedMs);
        } catch (error) {
          if (!(error instanceof MissingSlices)) throw error;
          const why = error.absent === 'damaged' ? { damaged: true as const } : { absent: error.absent };
          if (order === newest) tell({ type: 'need', ...splitFence(order).fence, workId: order.workId, networks: order.sends, ...why });
          return;
        }
        if (order.task !== 'gradient') return;
        // While the coordinator is busy, draws the inputs of the next round, which usually brings the same shards.
        enqueue(async () => {
          await setImmediate(); // The result is sent first.
          current?.compute.drawAhead?.({ round: order.round + 1, shards: order.shards });
        });
      });
    },
    /** Takes this worker's slices of new weights from the coordinator. They may come before or after the `compute` that needs them. */
    takeSlices: (slices: Arrived): void => mesh?.take(slices),
    close: async (): Promise<void> => mesh?.close(),
  };
}

/** Returns `compute.setWeights`, extended to free a network's arrays when others replace them. Arrays in shared memory are left alone. */
function owningWeights(compute: Compute): Compute['setWeights'] {
  const owned = new Map<string, readonly Float32Array[]>();
  return (network, version, flat, state) => {
    compute.setWeights(network, version, flat, state);
    owned.get(network)?.forEach(free);
    owned.set(network, state === undefined ? [flat] : [flat, state]);
  };
}

function failure(error: unknown): Extract<Event, { type: 'failed' }> {
  if (error instanceof LockstepError) return { type: 'failed', code: error.code, reason: error.message };
  const detail = error instanceof Error ? error.message : String(error);
  return { type: 'failed', code: 'compute-failed', reason: `The backend failed: ${detail.split('\n')[0]}` };
}

/** Carries out one WORK: sets its weights, computes and answers. Throws `MissingSlices` if other workers do not send what it needs. */
async function carryOut(tools: Tools, order: Order, receivedMs: number): Promise<void> {
  const { compute, setWeights, clock, observer, tell } = tools;
  const { workId, task, sends, versions, timed, tensors } = order;
  const { fence } = splitFence(order);
  const origin = `${fence.runId} ${fence.term}`;
  const isWhole = (network: string): boolean => (tensors.states[network]?.length ?? 0) === (compute.manifests[network]?.state?.length ?? 0);
  // The WORK that brought the frozen weights may have been damaged, or dropped for a newer one.
  if (sends.some((network) => !isWhole(network) && tools.frozenFrom.get(network) !== origin))
    return tell({ type: 'need', ...fence, workId, networks: sends });
  const weights =
    order.exchange === undefined || sends.length === 0 ? tensors.weights : await gatherWeights(tools.mesh, compute.manifests, order);
  const startMs = clock.nowMs();
  for (const [index, network] of sends.entries()) setWeights(network, versions[network]!, weights[index]!, tensors.states[network]);
  for (const network of sends.filter((each) => isWhole(each))) tools.frozenFrom.set(network, origin);
  const loadedMs = clock.nowMs();
  observer.spent('load', (loadedMs - startMs) / 1000);
  const shardsMs: number[] = [];
  let sinceMs = loadedMs;
  const answer = (found: Found): void => {
    const computedMs = clock.nowMs();
    observer.spent('compute', (computedMs - sinceMs) / 1000);
    const computeSeconds = (computedMs - startMs) / 1000;
    const times = { received: receivedMs, started: startMs, weights: loadedMs, shards: shardsMs, computed: computedMs };
    const result = { type: 'result', ...fence, workId, task, computeSeconds, room: compute.longestGradient } as const;
    tell({ ...result, nodes: [], outcomes: [], flats: [], rounded: notRounded, ...found, ...(timed && !found.hasMore ? { times } : {}) });
    sinceMs = clock.nowMs();
  };
  if (task === 'reduce') await reduce(tools.mesh, tools.kept, tools.shardCount, order, answer);
  else answer(await computed(tools, order, timed ? () => void shardsMs.push(clock.nowMs()) : undefined));
}

export type Found = Partial<Pick<Answer, 'nodes' | 'outcomes' | 'flats' | 'rounded' | 'hash' | 'segment' | 'hasMore'>>;

async function computed(tools: Tools, order: Order, shardDone: (() => void) | undefined): Promise<Found> {
  const { compute, observer } = tools;
  const { tensors, ...job } = order;
  const { samples, averages } = tensors;
  if (order.task === 'gradient') {
    const { copied, ...found } = await compute.gradient({ ...job, samples, shardDone });
    if (copied !== undefined) observer.copied(copied);
    return keepSums(tools, order, found);
  }
  if (order.task === 'evaluate')
    return { outcomes: await compute.evaluate({ ...job, evaluation: job.phase, rows: job.rows!, samples, averages, shardDone }) };
  if (job.strength !== undefined) return { flats: [await compute.generate({ ...job, samples, averages })] };
  if (samples.length > 0) return { flats: [await compute.describe({ samples, count: job.pictures, averages })] };
  const onToken = (token: number, index: number): void => tools.tell({ type: 'token', ...splitFence(order).fence, index, token });
  return { flats: [await compute.generate({ ...job, averages, ...(job.writing?.streams === true ? { onToken } : {}) })] };
}

/** Keeps the summed gradients in this worker if the WORK message says so: the answer then has at most their hash. */
async function keepSums({ kept, clock, compute }: Tools, order: Order, found: GradientAnswer): Promise<Found> {
  const rounded = compute.rounded[order.phase]!;
  if (order.keeps === undefined) return { ...found, rounded };
  const { nodes, flats, outcomes } = found;
  const pause = (goOn: () => void): void => void clock.after(0, goOn);
  const hash = order.keeps === 'hashed' ? { hash: await inTurns(hashOfAnswer(flats, outcomes), pause) } : {};
  await inTurns(kept.keep(order, order.workId, { nodes, flats, rounded }), pause);
  flats.forEach(free);
  return { nodes, outcomes, rounded, ...hash };
}
