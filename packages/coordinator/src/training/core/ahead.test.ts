import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { printed } from '@lockstep/shared';
import { describeHandingOut, handOut } from './ahead.ts';
import type { Effect } from './events.ts';
import type { Plan } from './plan.ts';
import { shardsOwed, type State } from './state.ts';
import { nextDeadlineMs, step } from './step.ts';
import { create, hello, ready, result } from './testing.ts';

const join = (state: State, peer: string, hasMailbox = true): Effect[] => [
  ...step(state, hello(peer), 0),
  ...step(state, ready(state, peer, { carrier: 'shm', hasMailbox }), 0),
];

/** How each worker is told of its shards: by a START, or by a WORK with so many rounds ahead. */
const told = (effects: Effect[]): string[] =>
  effects.flatMap((effect) => {
    if (effect.do !== 'assign') return [];
    const how = effect.isHandedOut ? 'start' : `work+${effect.ahead?.length ?? 0}`;
    return `${effect.to} ${effect.shards.join('')} ${how}`;
  });

function completeRound(state: State): string[] {
  for (const worker of state.workers.values())
    if (shardsOwed(worker).length > 0)
      step(state, result(state, worker.peer, [...worker.work!.shards]), 0);
  return told(step(state, { type: 'committed' }, 0));
}

function begin(changes: Partial<Plan> = {}, hasMailbox = true) {
  const state = create({ totalSteps: 1000, checkpointEverySteps: 0, ...changes });
  return { state, first: told([...join(state, 'a'), ...join(state, 'b', hasMailbox)]) };
}

describe('scheduling rounds ahead', () => {
  test('one WORK message covers 256 rounds, then the next is sent', () => {
    const { state, first } = begin();
    assert.deepEqual(first, ['a 01 work+255', 'b 23 work+255']);
    for (let round = 1; round < 256; round += 1)
      assert.deepEqual(completeRound(state), ['a 01 start', 'b 23 start']);
    assert.deepEqual(completeRound(state), first);
  });

  test('stops before a checkpoint, a preview and the end of the run', () => {
    for (const plan of [{ checkpointEverySteps: 3 }, { gridEverySteps: 3 }, { totalSteps: 3 }])
      assert.deepEqual(begin(plan).first, ['a 01 work+5', 'b 23 work+5']);
  });

  test('a round begun by a START message has a deadline', () => {
    const { state } = begin();
    completeRound(state);
    assert.ok(nextDeadlineMs(state)! <= state.plan.workerTimeoutMs);
  });

  test("a worker that inherits a dead worker's shards gets a new WORK", () => {
    const { state } = begin();
    completeRound(state);
    step(state, result(state, 'a', [0, 1]), 0);
    assert.match(told(step(state, { type: 'down', peer: 'b' }, 0)).join(), /^a 23 work/);
    assert.deepEqual(completeRound(state), ['a 0123 work+255']);
    assert.deepEqual(completeRound(state), ['a 0123 start']);
  });

  test("a worker that repeats a late worker's shards needs a new WORK for its own", () => {
    const { state } = begin();
    assert.deepEqual(handOut(state, state.workers.get('a')!, [2, 3], true), {});
    assert.deepEqual(completeRound(state), ['a 01 work+255', 'b 23 start']);
  });

  test('after a join, only workers whose shards changed get a new WORK', () => {
    const { state } = begin();
    join(state, 'c');
    const next = completeRound(state);
    assert.deepEqual(next, ['a 01 start', 'b 2 work+255', 'c 3 work+255']);
  });

  test('a worker without shared memory gets one WORK per round, and the log says why', () => {
    const { state, first } = begin({}, false);
    assert.deepEqual(first, ['a 01 work+255', 'b 23 work+0']);
    assert.deepEqual(completeRound(state), ['a 01 start', 'b 23 work+0']);
    const workers = [...state.workers.values()];
    assert.match(
      printed(describeHandingOut(state, workers)),
      /^Each round takes a message .* own Linux host/,
    );
    assert.match(
      printed(describeHandingOut(state, workers.slice(0, 1))),
      /^Rounds are handed out ahead/,
    );
  });
});
