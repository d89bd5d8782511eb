/**
 * A mesh: workers add up gradients and complete weights among themselves, so that the coordinator receives one sum and sends one copy
 * (docs/topology.md). When an exchange fails, the round is computed again, and tensors go by way of the coordinator for a while.
 */
import { type Exchange, maximumMembers, type PeerId } from '@lockstep/shared';
import { unassign } from './audit.ts';
import type { Event } from './events.ts';
import { createSegmentTrials, noteExchange, type SegmentTrials } from './segments.ts';
import { isIdle, readyWorkers, shardsOwed, type State, type Worker } from './state.ts';
import { versionsOfTask } from './versions.ts';

/** For how many training rounds, at most, workers stop exchanging tensors among themselves: 1, 2, 4, ... after failures in a row. */
const longestPause = 1024;

/** The most workers that exchange tensors among themselves. Half of what a message can name: more workers may join during a round. */
const maxWorkers = maximumMembers / 2;

/** Whether workers exchange tensors among themselves in this round, and not by way of the coordinator. */
export function isMesh(state: State): boolean {
  if (state.cursor.round < state.starUntilRound) return false;
  const workers = readyWorkers(state).length;
  return workers > 1 && workers <= maxWorkers;
}

/** The trials of segments for the phase under way, among so many members. */
export function trialsOf({ segmentTrials, cursor }: State, members: number): SegmentTrials {
  const key = `${cursor.phase} ${members}`;
  if (!segmentTrials.has(key)) segmentTrials.set(key, createSegmentTrials());
  return segmentTrials.get(key)!;
}

export function exchangeAmong(state: State, workers: readonly Worker[]): Exchange {
  return {
    // The number of its first WORK, so exchanges are numbered upwards too.
    id: state.nextWorkId,
    members: workers.map(({ peer, contact }) => ({ peer, ...contact! })),
    // Long before the coordinator gives up on those who wait, they say for whom.
    timeoutMs: Math.floor(state.plan.workerTimeoutMs / 6),
    segments: state.segments,
    segmentBytes: state.plan.mesh!.segmentBytes,
  };
}

/** Plans an exchange of weights among the workers that lack the same ones as the first; undefined if there are no two. */
export function weightsExchange(
  state: State,
  workers: readonly Worker[],
): { readonly exchange: Exchange; readonly networks: readonly string[] } | undefined {
  if (!isMesh(state)) return undefined;
  const versions = versionsOfTask(state);
  const lacks = ({ holds }: Worker): string[] => state.plan.networks.filter((network) => holds[network] !== versions[network]);
  const networks = workers.length === 0 ? [] : lacks(workers[0]!);
  const alike = workers.filter((worker) => lacks(worker).join() === networks.join());
  return networks.length > 0 && alike.length > 1 ? { exchange: exchangeAmong(state, alike), networks } : undefined;
}

/** The workers that keep sums of gradients of this round; undefined while one of them computes something else. */
export function keepers(state: State): Worker[] | undefined {
  const peers = new Set(state.task!.kept.map(({ peer }) => peer));
  const workers = [...peers].map((peer) => state.workers.get(peer)!);
  return workers.every(isIdle) ? workers : undefined;
}

/** Forgets the sums of gradients that a lost worker kept. Returns their shards, WORK by WORK. */
export function takeLostSums(state: State, peer: PeerId): (readonly number[])[] {
  const kept = state.task?.kept ?? [];
  const lost = kept.filter((each) => each.peer === peer);
  for (const each of lost) kept.splice(kept.indexOf(each), 1);
  return lost.map(({ shards }) => shards);
}

export function pauseMesh(state: State, why: string): void {
  const { round } = state.cursor;
  if (state.starUntilRound > round) return;
  const rounds = Math.min(longestPause, 2 ** state.failedExchanges);
  state.failedExchanges += 1;
  state.starUntilRound = round + rounds;
  const reason = `${why} Tensors of ${rounds === 1 ? 'this round' : `the next ${rounds} rounds`} go by way of the coordinator.`;
  state.effects.push({ do: 'record', entry: { event: 'mesh-paused', reason, round } });
}

/** Has the round computed again if a worker is lost while gradients are added up (`reduce`): the others have sent it their slices. */
export function repeatIfBroken(state: State): void {
  if (!state.task!.shards.includes('waiting')) return;
  pauseMesh(state, 'A worker was lost while gradients were added.');
  for (const worker of state.workers.values()) {
    const owed = shardsOwed(worker);
    if (owed.length === 0) continue;
    unassign(state, owed);
    worker.work = undefined;
  }
  state.task = undefined;
}

/** Takes the next segment of a slice of the summed gradient. Its time says nothing about the worker, which waited for others. */
export function takeSlice(state: State, worker: Worker, { segments = 1, payload }: Extract<Event, { type: 'result' }>): void {
  const { shards } = state.task!;
  const work = worker.work!;
  const [index] = work.shards;
  state.effects.push({
    do: 'accept-slice',
    index: index! * segments + work.segmentsTaken,
    count: shards.length * segments,
    payload,
  });
  work.segmentsTaken += 1;
  if (work.segmentsTaken < segments) return;
  shards[index!] = 'done';
  if (shards.every((shard) => shard === 'done')) noteExchange(trialsOf(state, shards.length), state.nowMs - work.sinceMs);
  worker.work = undefined;
}
