/**
 * Whether rounds run in a star or in replicas, and which workers borrow the model. Either way gives
 * the same bits (docs/reference/topologies.md).
 */
import { maximumMembers, msg, option, printed, toReason, type UserMessage } from '@lockstep/shared';
import { describeHandingOut } from './ahead.ts';
import { isStepBoundary } from './cursor.ts';
import type { Lending } from './plan.ts';
import { canAllConnect, hasFailedProbe } from './probes.ts';
import { record } from './reports.ts';
import { type Choice, isIdle, readyWorkers, type State, type Worker } from './state.ts';

/**
 * If a single CPU worker computes longer than this for a round, the run stays a star. A replica
 * would gain little, and a stop would have to wait for the round to end.
 */
const longRoundMs = 1000;

/**
 * The memory that a loan to a CPU adds to that of a star's first step, as a multiple of the weights.
 * For a GPT with Adam, seven times were measured.
 */
const copiesInReplica = 8;

/**
 * Selects the members for a loan: idle workers and current members, at most one for each shard.
 * Quarantined workers are used only if there are no others.
 */
export function wantedMembers(state: State): Worker[] {
  const free = readyWorkers(state).filter(
    (worker) => isIdle(worker) || state.loan?.members.includes(worker) === true,
  );
  return selectTrusted(state, free);
}

function selectTrusted({ nowMs, plan }: State, workers: readonly Worker[]): Worker[] {
  const trusted = workers.filter(({ reliability }) => reliability.quarantinedUntilMs <= nowMs);
  return (trusted.length > 0 ? trusted : workers).slice(0, plan.run.shardCount);
}

/** Whether the first round waits a moment for the probes, which a loan needs. */
export function awaitsProbes(state: State): boolean {
  const { probesUntilMs = -Infinity, nowMs, choice } = state;
  return (
    nowMs < probesUntilMs && choice?.way === 'replicas' && !canAllConnect(wantedMembers(state))
  );
}

/**
 * Whether a loan may begin with the next round. Records the topology whenever the choice changes.
 */
export function mayLend(state: State): boolean {
  const { plan, cursor, nowMs, starUntil } = state;
  if (plan.lending === undefined || state.evaluation !== undefined) return false;
  if (state.gridDue || state.requestedGeneration !== undefined) return false;
  if (state.replaySteps.has(cursor.step)) return false;
  // A loan begins only between steps, since a lost one is recomputed from there. It also waits for
  // the best step's checkpoint, which must have that step's weights.
  if (!isStepBoundary(state.plan, cursor) || state.bestDue) return false;
  // If only one step is requested, as for a short last batch, a loan transfers more data than a
  // star.
  if (state.idleAtStep === cursor.step + 1) return false;
  const choice = choose(state, plan.lending);
  if (choice === undefined) return false;
  const { way, message } = choice;
  if (printed(message) !== state.choice?.reason) {
    record(state, { event: 'topology', way }, message);
    state.choice = { way, ...toReason(message) };
  }
  return (
    way === 'replicas' &&
    cursor.round >= starUntil.round &&
    nowMs >= starUntil.ms &&
    wantedMembers(state).length > 0 &&
    canAllConnect(selectTrusted(state, readyWorkers(state))) &&
    canAllConnect(wantedMembers(state))
  );
}

/**
 * Whether the replicas on this host fit beside what the star has taken. It cannot just be tried:
 * Kubernetes and systemd end the coordinator together with a worker that runs out of memory.
 */
function hasMemoryForReplicas(state: State, members: number): boolean {
  const { plan, parameterCount, freeBytes } = state;
  const mayBeElsewhere = plan.lending?.isOpen === true || members > 1;
  if (mayBeElsewhere && plan.hasLocalWorkers !== true) return true;
  const here = Math.min(members, plan.workersWanted);
  const copies = copiesInReplica * here;
  // A star holds a gradient of each worker on another host, so with many of those it is no smaller.
  return 4 * copies * parameterCount <= freeBytes || copies <= members - here;
}

type Chosen = Pick<Choice, 'way'> & { readonly message: UserMessage };

/** Chooses star or replicas. Returns undefined if a round in a star must be timed first. */
function choose(state: State, { topology, prefersStar }: Lending): Chosen | undefined {
  const { run, auditRate } = state.plan;
  const workers = selectTrusted(state, readyWorkers(state));
  const star = (why: UserMessage | string): Chosen => ({
    way: 'star',
    message: msg`The coordinator averages the gradients (a star): ${why}. ${describeHandingOut(state, workers)}`,
  });
  const replicas = (why: UserMessage | string): Chosen => ({
    way: 'replicas',
    message: msg`Each worker updates a replica of the model: ${why}.`,
  });
  if (topology === 'star') return star(msg`${option({ topology })} asks for it`);
  if (run.privacy !== undefined) return star('it adds the noise of differential privacy');
  if (auditRate > 0) return star(msg`it compares them for ${option('audit')}`);
  if (workers.length > maximumMembers)
    return star(`more than ${maximumMembers} workers cannot all connect to one another`);
  if (hasFailedProbe(workers)) return star('the workers cannot all connect to one another');
  const faulty = workers.find(({ replicaFault }) => replicaFault !== undefined);
  if (topology === 'mesh') return replicas(msg`${option({ topology })} asks for it`);
  if (faulty !== undefined) return star(`worker ${faulty.name} cannot update weights on its GPU`);
  if (workers.length > 1 && prefersStar)
    return star(
      msg`the recipe asks for it; with ${option({ topology: 'mesh' })} workers do, to the same weights`,
    );
  if (workers.every(({ hasDeviceReplica }) => hasDeviceReplica))
    return replicas('weights and optimizer stay on the GPU');
  const spansHosts = new Set(workers.map(({ host }) => host)).size > 1;
  const tooLarge = hasMemoryForReplicas(state, workers.length)
    ? undefined
    : star('memory is short, and a replica would hold the model and its optimizer again');
  if (spansHosts && workers.every(({ contact }) => contact !== undefined))
    return (
      tooLarge ?? replicas("between hosts, gradients need not pass through the coordinator's link")
    );
  if (workers.some(({ isOnGpu }) => isOnGpu)) return star('these GPUs cannot update this model');
  if (workers.length > 1)
    return star('on CPUs, one update for all costs less than one in each worker');
  if (state.hasLackedMemory)
    return star('memory has run out, and a replica would hold the model and its optimizer again');
  if (state.computeMs === undefined) return undefined;
  if (tooLarge !== undefined) return tooLarge;
  // Hysteresis: the limit doubles while replicas train, so that times near it do not flip the
  // topology back and forth.
  const isLong = state.computeMs > longRoundMs * (state.choice?.way === 'replicas' ? 2 : 1);
  return isLong
    ? star('computing takes nearly all the time')
    : replicas('with one worker, no weights or gradients need to travel');
}
