/**
 * Whether workers on different hosts can connect to one another. They find that out beside their
 * work (PROBE), and a loan begins only among those that can. So a closed port never stops a star.
 */
import {
  maximumMembers,
  msg,
  option,
  type Probed,
  splitEndpoint,
  type UserMessage,
} from '@lockstep/shared';
import { fenceOf } from './messages.ts';
import { needsMesh } from './plan.ts';
import { record } from './reports.ts';
import { readyWorkers, type State, type Worker } from './state.ts';

/** How long the first round waits for a probe, so that a run need not begin as a star. */
const firstProbeMs = 1000;

function needsProbe(a: Worker, b: Worker): boolean {
  const hostOf = ({ contact }: Worker) => splitEndpoint(contact!.address)?.host;
  return (
    a !== b &&
    [a, b].every(({ contact }) => contact !== undefined) &&
    (a.host !== b.host || hostOf(a) !== hostOf(b))
  );
}

const unproven = (worker: Worker, others: readonly Worker[]): Worker[] =>
  others.filter((other) => needsProbe(worker, other) && !worker.reached.has(other.peer));

/** Two containers may have the same address, each on its own host. */
const haveOneAddress = (a: Worker, b: Worker): boolean => a.contact!.address === b.contact!.address;

export function canAllConnect(workers: readonly Worker[]): boolean {
  return workers.every((worker) => unproven(worker, workers).length === 0);
}

/** Whether one of these workers is known not to reach another. */
export function hasFailedProbe(workers: readonly Worker[]): boolean {
  return workers.some((worker) => worker.hasFailedProbe && unproven(worker, workers).length > 0);
}

/** Has a worker that has joined, or failed to connect, and all others try their connections. */
export function beginProbes(state: State, worker: Worker): void {
  const ready = readyWorkers(state)
    .filter(({ contact }) => contact !== undefined)
    .slice(0, maximumMembers);
  const others = ready.filter((other) => needsProbe(worker, other));
  if (others.length === 0 || !needsMesh(state.plan, worker)) return;
  const members = ready.map(({ peer, contact }) => ({ peer, contact: contact! }));
  for (const each of [worker, ...others]) {
    const targets = unproven(each, ready)
      .filter((other) => !haveOneAddress(each, other))
      .map(({ peer }) => peer);
    const message = { type: 'probe', ...fenceOf(state, each.peer), members, targets } as const;
    state.effects.push({ do: 'send', message });
  }
  if (state.computeMs === undefined) state.probesUntilMs = state.nowMs + firstProbeMs;
  const twin = others.find((other) => haveOneAddress(worker, other));
  if (twin !== undefined)
    reportFailure(
      state,
      worker,
      `Workers ${twin.name} and ${worker.name} both have the address ${worker.contact!.address}, as containers on two hosts do. Give each the address at which others reach it, with 'worker --mesh-address'.`,
    );
}

export function takeProbed(state: State, worker: Worker, { reached, unreachable }: Probed): void {
  const hadFailed = hasFailedProbe(readyWorkers(state));
  for (const peer of reached) if (state.workers.has(peer)) worker.reached.add(peer);
  const other = unreachable && state.workers.get(unreachable.peer);
  if (other !== undefined)
    return reportFailure(
      state,
      worker,
      describeUnreachable(worker.name, `worker ${other.name} at ${unreachable!.address}`),
    );
  if (unproven(worker, readyWorkers(state)).length === 0) worker.hasFailedProbe = false;
  if (hadFailed && !hasFailedProbe(readyWorkers(state)))
    record(state, { event: 'mesh-connected' }, 'The workers can now connect to one another.');
}

export function describeUnreachable(name: string, whom: string): UserMessage {
  return msg`Worker ${name} cannot connect to ${whom}. Open that port, or choose an open one: with ${option('meshPort')} for local workers, with 'worker --mesh-port' for others. If others reach it at another address, give that with 'worker --mesh-address'.`;
}

/** One failure is logged: with a closed port on one host, all other workers would report it. */
function reportFailure(state: State, worker: Worker, why: UserMessage | string): void {
  const isKnown = hasFailedProbe(readyWorkers(state));
  worker.hasFailedProbe = true;
  const reason = msg`${why} Until then, the coordinator averages the gradients.`;
  if (!isKnown) record(state, { event: 'mesh-paused' }, reason);
}
