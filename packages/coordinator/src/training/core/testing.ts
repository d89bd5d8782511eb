/** Fixtures for tests of the core: a plan of four shards, and the events of its workers. */
import { cover, type Refuse } from '@lockstep/shared';
import { startOfRun } from './cursor.ts';
import type { Effect, Event, TaskKind } from './events.ts';
import type { Plan } from './plan.ts';
import { type Start, State } from './state.ts';
import { step } from './step.ts';

export const plan: Plan = {
  runId: 'r',
  term: 1,
  phases: [
    { name: 'd', updates: ['discriminator'], repeat: 1, readsData: true },
    { name: 'g', updates: ['generator'], repeat: 1, readsData: false },
  ],
  networks: ['generator', 'discriminator'],
  run: {
    recipe: { name: 'gan', hash: 'h' },
    seed: 1,
    batchSize: 8,
    shardCount: 4,
    execution: 'graph',
  },
  totalSteps: 2,
  workersWanted: 2,
  minWorkers: 1,
  joinTimeoutMs: 1000,
  workerTimeoutMs: 100,
  stopTimeoutMs: 25_000,
  checkpointEverySteps: 1,
  checkpointEveryMs: undefined,
  gridEverySteps: 0,
  gridSamples: 64,
  allowMixedNumerics: false,
  auditRate: 0,
  workerCommand: 'worker --connect tcp://127.0.0.1:5555',
};

export function create(changes: Partial<Plan> = {}, start: Partial<Start> = {}): State {
  const beginning = {
    cursor: startOfRun,
    versions: { generator: 0, discriminator: 0 },
    gridDue: false,
  };
  return new State({ ...plan, ...changes }, { ...beginning, ...start }, 0);
}

export const hello = (peer: string, name = peer): Event => ({
  type: 'hello',
  peer,
  name,
  host: 'h',
  machine: 'm',
  pid: 1,
  startedMs: 0,
  version: '1',
  backend: 'wasm',
  device: 'cpu',
});
export const fence = (state: State, peer: string, changes = {}) => ({
  runId: 'r',
  term: 1,
  peer,
  round: state.cursor.round,
  ...changes,
});
export const ready = (state: State, peer: string, changes = {}): Event => ({
  type: 'ready',
  from: peer,
  ...fence(state, peer),
  manifestKey: 'm',
  fingerprint: 'f',
  carrier: 'inline',
  manifests: 'the manifests',
  ...changes,
});
export const result = (
  state: State,
  peer: string,
  shards: number[],
  changes = {},
  task: TaskKind = 'gradient',
): Event => ({
  type: 'result',
  from: peer,
  ...fence(state, peer, changes),
  workId: state.workers.get(peer)?.work?.id ?? 0,
  task,
  nodes: task === 'gradient' ? cover(shards, state.plan.run.shardCount) : [],
  outcomes: task !== 'generate' ? shards.map((shard) => ({ shard, loss: 1, metrics: {} })) : [],
  computeSeconds: 1,
  payload: 'the tensors',
});

export function join(state: State, ...peers: string[]): Effect[] {
  return peers.flatMap((peer) => [
    ...step(state, hello(peer), 0),
    ...step(state, ready(state, peer), 0),
  ]);
}

export const assignedIn = (effects: Effect[]): Record<string, readonly number[]> =>
  Object.fromEntries(
    effects.flatMap((effect) => (effect.do === 'assign' ? [[effect.to, effect.shards]] : [])),
  );
/** Messages by their type, records by their event, other effects by what they do. */
export const kinds = (effects: Effect[]): string[] =>
  effects.map((effect) =>
    effect.do === 'record'
      ? effect.entry.event
      : effect.do === 'send'
        ? effect.message.type
        : effect.do,
  );
export const refusals = (effects: Effect[]): Refuse[] =>
  effects.flatMap((effect) =>
    effect.do === 'send' && effect.message.type === 'refuse' ? [effect.message] : [],
  );
