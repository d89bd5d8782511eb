/**
 * Several processes of one host that compute as one worker (`--processes`), one for each GPU. The
 * network then carries one copy of the weights for the whole host, and one gradient goes back. Each
 * process computes some of the shards, in whole subtrees, and their sums are added here in the
 * coordinator's tree: the bits are those of any other worker.
 */
import {
  assignShards,
  atOnce,
  type BackendChoice,
  type Clock,
  createCarriers,
  createFlatPool,
  createThreads,
  createTreeSum,
  evaluationShardSizes,
  failedReplay,
  LockstepError,
  type Logger,
  notRounded,
  type Threads,
  toGenerateFields,
  threadsBeside,
  type Timer,
} from '@lockstep/shared';
import { ascending } from '../compute/round/read-job.ts';
import type { GradientAnswer, ShardsJob } from '../compute/gradient-job.ts';
import type { Compute } from '../compute/compute-interface.ts';
import type { Run } from '../core/events.ts';
import type { Devices } from './devices.ts';
import { type ComputeFacts, joinCosts, type Task } from './messages.ts';
import { createMember, type Inputs, type Member, nextWeights, type Weights } from './member.ts';
import { ProcessEnded, type TeamProcess } from './team-process.ts';
import { createTeamReplica, type Team } from './team-replica.ts';

export interface TeamOptions extends Devices {
  readonly recipeFile: string | undefined;
  readonly start: () => TeamProcess;
  readonly clock: Clock;
  readonly log: Logger;
}

const closeTimeoutMs = 10_000;

/** Starts the processes of a team, each of which loads its backend. */
export async function openTeam({ gpus, backend, recipeFile, start, clock, log }: TeamOptions) {
  // One region for all: what several processes need lies in shared memory once.
  const carriers = createCarriers('auto');
  const members = gpus.map((gpu, index) =>
    createMember({ index, load: { ask: 'load', backend, gpu }, recipeFile, start, carriers, log }),
  );
  const threads = createThreads({
    count: () => threadsBeside(members.length),
    warn: (sentence) => log.warn(sentence),
  });
  const close = (): Promise<unknown> =>
    new Promise((resolve) => {
      const timer = clock.after(closeTimeoutMs, () => resolve(undefined));
      void Promise.all(members.map((member) => member.close()))
        .then(resolve)
        .finally(() => timer.cancel());
    });
  const [loaded] = await Promise.all(members.map((member) => member.open())).catch(
    (error: unknown) => close().then(() => Promise.reject(error)),
  );
  let lastNumber = 0;
  return {
    /** Backend and device that the first process has loaded. */
    loaded: loaded!,
    /** Has every process change to another backend, on its GPU or on the CPU. */
    load: async (name: BackendChoice, isOnGpu: boolean) =>
      (await Promise.all(members.map((member) => member.load(name, isOnGpu))))[0]!,
    /** Ends the processes, and waits until they have released their GPUs. */
    close,
    /** Builds the run's networks in every process. */
    async createCompute(run: Run): Promise<Compute> {
      const [prepared, ...others] = await Promise.all(members.map((member) => member.prepare(run)));
      // One GPU that cannot keep a replica decides for all.
      const { replicaCheck } =
        others.find((each) => each.replicaCheck.replicaFault !== undefined) ?? prepared!;
      if (others.every(({ fingerprint }) => fingerprint === prepared!.fingerprint))
        return createTeamCompute({
          run,
          prepared: { ...prepared!, replicaCheck },
          members,
          nextNumber: () => (lastNumber += 1),
          threads,
          clock,
          log,
        });
      const advice =
        'Start a worker for each GPU instead (--gpu), and the coordinator with --allow-mixed-numerics.';
      throw new LockstepError(
        'numerics-mismatch',
        `The ${members.length} processes of this worker compute results that differ in their last bits, as different GPU models do. ${advice}`,
      );
    },
  };
}

interface PreparedTeam extends Pick<TeamOptions, 'clock' | 'log'> {
  readonly run: Run;
  readonly prepared: ComputeFacts;
  readonly members: readonly Member[];
  /** Returns a new `Weights.number`. All runs of the team use the same shared memory. */
  readonly nextNumber: () => number;
  /** Threads that add the processes' gradients. */
  readonly threads: Threads;
}

function createTeamCompute(team: PreparedTeam): Compute {
  const { prepared, members, nextNumber, log } = team;
  const { manifests, longestGradient, rounded, fingerprint, remark } = prepared;
  const weights = new Map<string, Weights>();
  let hasWarned = false;
  const inputsOf = ({ samples = new Uint8Array(0), averages = {} }: Partial<Inputs>): Inputs => ({
    weights,
    samples,
    averages,
    number: nextNumber(),
  });
  return {
    manifests,
    longestGradient,
    rounded,
    ...replicasOf(team, weights),
    setWeights(network, version, flat, state) {
      const number = nextNumber();
      weights.set(
        network,
        nextWeights(weights.get(network), manifests[network]!, { version, flat, state, number }),
      );
    },
    async gradient({ samples, shardDone, ...job }) {
      const { shards } = job;
      if (!hasWarned && shards.length < members.length)
        log.warn(
          `Only ${shards.length} of this worker's ${members.length} processes have a shard to compute. To use all of them, start a new run with a higher coordinator --shards.`,
        );
      hasWarned = true;
      // A team adds the sums of its processes as dense arrays.
      const task = { task: 'gradient', ...job, takesSparse: false } as const;
      return computeShards(team, task, inputsOf({ samples }), shardDone);
    },
    async evaluate({ samples, averages = {}, shardDone, ...job }) {
      const inputs = inputsOf({ samples, averages });
      return (await computeShards(team, { task: 'evaluate', ...job }, inputs, shardDone)).outcomes;
    },
    async replay({ samples, ...job }) {
      const [member] = await readyMembers(members);
      const asking = member!.compute({ task: 'replay', ...job }, inputsOf({ samples }));
      return (
        (await asking.catch(undefinedIfEnded))?.replay ?? failedReplay('its process has ended')
      );
    },
    async generate(request) {
      // A team sends no tokens ahead of its answer.
      const task = { task: 'generate', ...toGenerateFields(request) } as const;
      const { averages = {}, input } = request;
      const inputs = inputsOf({ averages, ...(input && { samples: input.samples }) });
      const { flats } = await askAny(members, task, inputs);
      // The flat lies in the memory of the process, which writes there again.
      return flats[0]!.slice();
    },
    async fingerprint(warn) {
      if (remark !== undefined) warn?.(remark);
      return fingerprint;
    },
    // Each process replaces its networks when the next run is prepared.
    dispose: () => {},
  };
}

/**
 * Returns the methods of `Compute` that concern the replicas of a team. `weights`: those that the
 * team passes on to its processes.
 */
function replicasOf(
  { run: { shardCount }, prepared, members, threads, clock }: PreparedTeam,
  weights: Map<string, Weights>,
): Pick<Compute, 'checkReplica' | 'createReplica' | 'lacks'> {
  const team: Team = {
    holders: async () => (await readyMembers(members)).map((member) => member.holder()),
    together: (holders, ask) => together(holders, clock, ask),
    shardCount,
    rounded: prepared.rounded,
    threads,
  };
  return {
    checkReplica: async () => prepared.replicaCheck,
    async createReplica(lent) {
      const replica = await createTeamReplica(team, lent);
      // A loan changes the weights in the processes, and one that is started later gets none from
      // here.
      return { ...replica, resume: (loan) => (weights.clear(), replica.resume(loan)) };
    },
    lacks: (network) => !weights.has(network),
  };
}

/**
 * Distributes a job's shards over the processes, and combines their answers. If a process ends, the
 * others compute its share.
 */
async function computeShards(
  { run, prepared, members, threads, clock }: PreparedTeam,
  task: Extract<Task, { task: 'gradient' | 'evaluate' }>,
  inputs: Inputs,
  shardDone: ShardsJob['shardDone'],
): Promise<GradientAnswer> {
  const isGradient = task.task === 'gradient';
  const shardCount = isGradient ? run.shardCount : evaluationShardSizes(task.rows, run).length;
  const rounded = isGradient ? prepared.rounded[task.phase] : notRounded;
  const sum = createTreeSum(shardCount, createFlatPool(0), rounded, threads);
  const sampled = ascending(task.shards);
  const answers: GradientAnswer[] = [];
  for (let left = task.shards; left.length > 0;) {
    const ready = await readyMembers(members);
    const shares = assignShards(left, Array<number>(ready.length).fill(1), shardCount);
    const asked = ready
      .map((member, index) => ({ ...member, shards: shares[index]! }))
      .filter(({ shards }) => shards.length > 0);
    const found = await together(asked, clock, async ({ compute, shards }) => {
      const answer = await compute({ ...task, shards, sampled }, inputs);
      for (const [index, node] of answer.nodes.entries())
        atOnce(sum.add(node, answer.flats[index]!));
      return answer;
    });
    answers.push(...found.filter((answer) => answer !== undefined));
    left = asked.flatMap(({ shards }, index) => (found[index] === undefined ? shards : []));
    // Sums lie in the memory of the processes, which write there again.
    atOnce(sum.detach());
  }
  task.shards.forEach(() => shardDone?.());
  const sums = sum.sums();
  return {
    nodes: sums.map(({ node }) => node),
    flats: sums.map(({ flat }) => flat),
    outcomes: answers.flatMap(({ outcomes }) => outcomes).toSorted((a, b) => a.shard - b.shard),
    ...joinCosts(answers),
  };
}

/**
 * A process that takes so many times as long as the fastest one counts as hanging, and is killed:
 * their shares differ little.
 */
const hangingFactor = 10;
const minTimeoutMs = 60_000;

/**
 * Asks several processes at once. The answer of one that has ended, or hangs and is ended, is
 * undefined.
 */
async function together<Process extends Pick<Member, 'kill'>, Answer>(
  processes: readonly Process[],
  clock: Clock,
  ask: (process: Process, index: number) => Promise<Answer>,
): Promise<(Answer | undefined)[]> {
  const startMs = clock.nowMs();
  const busy = new Set(processes);
  let timeout: Timer | undefined;
  const askOne = async (process: Process, index: number): Promise<Answer | undefined> => {
    const answer = await ask(process, index).catch(undefinedIfEnded);
    busy.delete(process);
    const timeoutMs = Math.max(minTimeoutMs, hangingFactor * (clock.nowMs() - startMs));
    if (answer !== undefined)
      timeout ??= clock.after(timeoutMs, () => busy.forEach((each) => each.kill()));
    return answer;
  };
  return Promise.all(processes.map(askOne)).finally(() => timeout?.cancel());
}

/** Has one process of the team compute a job, and another one if that ends. */
async function askAny(
  members: readonly Member[],
  task: Task,
  inputs: Inputs,
): Promise<GradientAnswer> {
  const [member] = await readyMembers(members);
  const answer = await member!.compute(task, inputs).catch(undefinedIfEnded);
  return answer ?? askAny(members, task, inputs);
}

/**
 * Returns the members whose processes can compute now, or else waits for the first one that can.
 * Rejects if none ever will.
 */
async function readyMembers(members: readonly Member[]): Promise<readonly Member[]> {
  const ready = members.filter((member) => member.isReady());
  if (ready.length > 0) return ready;
  await Promise.any(members.map((member) => member.whenReady())).catch(
    ({ errors }: AggregateError) => {
      throw errors[0];
    },
  );
  return readyMembers(members);
}

function undefinedIfEnded(error: unknown): undefined {
  if (!(error instanceof ProcessEnded)) throw error;
}
