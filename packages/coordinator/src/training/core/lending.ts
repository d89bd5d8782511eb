/**
 * Whether rounds run in a star or in replicas, and which workers borrow the model. Either way gives
 * the same bits (docs/guides/clusters.md).
 */
import {
  deviceKindOf,
  maximumMembers,
  msg,
  option,
  toReason,
  type UserMessage,
} from '@lockstep/shared';
import { describeHandingOut } from './ahead.ts';
import { isStepBoundary } from './cursor.ts';
import type { Lending } from './plan.ts';
import { type Choice, isIdle, readyWorkers, type State, type Worker } from './state.ts';

/**
 * Computing time of a round from which one worker on a CPU gains too little by a replica: a stop
 * would wait for that round.
 */
const longRoundMs = 1000;

/**
 * The workers that would borrow the model now: those that are idle or have it, without spares, and
 * in quarantine only if there is no other.
 */
export function wantedMembers(state: State): Worker[] {
  const { loan, nowMs, plan } = state;
  const free = readyWorkers(state).filter(
    (worker) => isIdle(worker) || loan?.members.includes(worker) === true,
  );
  const trusted = free.filter(({ reliability }) => reliability.quarantinedUntilMs <= nowMs);
  return (trusted.length > 0 ? trusted : free).slice(0, plan.run.shardCount);
}

/**
 * Whether a loan may begin with the next round. Notes the way that the run takes, whenever that
 * changes.
 */
export function mayLend(state: State): boolean {
  const { plan, cursor, nowMs, effects, starUntil } = state;
  if (plan.lending === undefined || state.evaluation !== undefined) return false;
  if (state.gridDue || state.orderedGeneration !== undefined) return false;
  // Steps are computed again from where a loan began, and the best step's checkpoint must have the
  // weights of that step.
  if (!isStepBoundary(cursor) || state.bestDue) return false;
  // For a single step of a driven run, a loan moves more than a star. A short batch is such a step.
  if (state.restStep === cursor.step + 1) return false;
  const choice = choose(state, plan.lending);
  if (choice === undefined) return false;
  const { way, reason, ...parts } = choice;
  if (reason !== state.choice?.reason)
    effects.push({
      do: 'record',
      entry: { event: 'topology', way, reason, round: cursor.round },
      ...parts,
    });
  state.choice = choice;
  return (
    way === 'replicas' &&
    cursor.round >= starUntil.round &&
    nowMs >= starUntil.ms &&
    wantedMembers(state).length > 0
  );
}

/** Undefined while it takes a round in a star to tell. */
function choose(state: State, { topology, prefersStar }: Lending): Choice | undefined {
  const { run, auditRate } = state.plan;
  const workers = readyWorkers(state).slice(0, run.shardCount);
  const star = (why: UserMessage | string): Choice => ({
    way: 'star',
    ...toReason(
      msg`The coordinator averages the gradients (a star): ${why}. ${describeHandingOut(state, workers)}`,
    ),
  });
  const replicas = (why: UserMessage | string): Choice => ({
    way: 'replicas',
    ...toReason(msg`Each worker updates a replica of the model: ${why}.`),
  });
  if (topology === 'star') return star(msg`${option({ topology })} asks for it`);
  if (run.privacy !== undefined) return star('it adds the noise of differential privacy');
  if (auditRate > 0) return star(msg`it compares them for ${option('audit')}`);
  if (workers.length > maximumMembers)
    return star(`more than ${maximumMembers} workers cannot all connect to one another`);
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
  if (spansHosts && workers.every(({ contact }) => contact !== undefined))
    return replicas("between hosts, gradients need not pass through the coordinator's link");
  if (workers.some(({ backend }) => deviceKindOf(backend) === 'gpu'))
    return star('these GPUs cannot update this model');
  if (workers.length > 1)
    return star('on CPUs, one update for all costs less than one in each worker');
  if (state.computeMs === undefined) return undefined;
  // Twice the bound once it is lent, so that a time near it does not change the way again and
  // again.
  const isLong = state.computeMs > longRoundMs * (state.choice?.way === 'replicas' ? 2 : 1);
  return isLong
    ? star('computing takes nearly all the time')
    : replicas('with one worker, no weights or gradients need to travel');
}
