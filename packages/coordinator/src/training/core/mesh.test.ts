import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect, Event } from './events.ts';
import { shardsOwed, type State } from './state.ts';
import { step } from './step.ts';
import { create, fence, hello, kinds, ready, result } from './testing.ts';

const contactOf = (peer: string) => ({ address: `tcp://${peer}:1` });
const join = (state: State, ...peers: string[]): Effect[] =>
  peers.flatMap((peer) => [...step(state, hello(peer), 0), ...step(state, ready(state, peer, { contact: contactOf(peer) }), 0)]);
const mesh = (workersWanted: number): State => create({ mesh: { segmentBytes: 1024 }, workersWanted });
const orders = (effects: readonly Effect[]) => effects.filter((effect) => effect.do === 'assign');
const members = (effects: readonly Effect[]): string[][] =>
  orders(effects).map(({ exchange }) => exchange?.members.map(({ peer }) => peer) ?? []);
/** Each answers what it owes. */
const answer = (state: State, ...peers: string[]): Effect[] =>
  peers.flatMap((peer) => step(state, result(state, peer, [...state.workers.get(peer)!.work!.shards], {}, state.task!.kind), 0));
const need = (state: State, peer: string, absent: string[]): Event => {
  const { id: workId } = state.workers.get(peer)!.work!;
  return { type: 'need', from: peer, ...fence(state, peer), workId, networks: [], absent };
};

describe('a mesh', () => {
  test('completes weights among workers, keeps sums with them, and has each add a slice', () => {
    const state = mesh(2);
    const first = join(state, 'a', 'b');
    assert.deepEqual(members(first), [
      ['a', 'b'],
      ['a', 'b'],
    ]);
    assert.deepEqual(
      orders(first).map(({ keeps }) => keeps),
      ['sums', 'sums'],
    );
    assert.deepEqual(kinds(answer(state, 'a')), ['measure', 'accept']);
    const reduce = orders(answer(state, 'b'));
    assert.deepEqual(
      reduce.map(({ to, task, shards, counted, sends }) => ({ to, task, shards, counted, sends })),
      [
        { to: 'a', task: 'reduce', shards: [0], counted: [1], sends: [] },
        { to: 'b', task: 'reduce', shards: [1], counted: [2], sends: [] },
      ],
    );
    assert.deepEqual(kinds(answer(state, 'b', 'a')), ['accept-slice', 'accept-slice', 'commit']);
    assert.ok(kinds(step(state, { type: 'committed' }, 0)).includes('assign'));
  });

  test('sends each member its slices of the weights after every WORK, and takes a slice of a sum in segments, each once', () => {
    const state = mesh(2);
    const first = join(state, 'a', 'b').filter(({ do: what }) => what === 'assign' || what === 'send-slices');
    assert.deepEqual(kinds(first), ['assign', 'assign', 'send-slices']);
    assert.deepEqual((first.at(-1) as Extract<Effect, { do: 'send-slices' }>).networks, state.plan.networks);
    answer(state, 'a', 'b');
    const send = (peer: string, segment: number): Effect[] =>
      step(state, { ...result(state, peer, [], {}, 'reduce'), segment, segments: 3 } as Event, 0);
    const taken = (effects: readonly Effect[]): unknown[] =>
      effects.map((effect) => (effect.do === 'accept-slice' ? `${effect.index} of ${effect.count}` : effect.do));
    const sent = [send('b', 0), send('b', 0), send('b', 1), send('a', 0), send('a', 1), send('b', 2), send('a', 2)];
    assert.deepEqual(sent.map(taken), [
      ['3 of 6'],
      ['count-dropped'],
      ['4 of 6'],
      ['0 of 6'],
      ['1 of 6'],
      ['5 of 6'],
      ['2 of 6', 'commit'],
    ]);
  });

  test('tries fewer segments in each phase, and sends weights in as many as their gradients had', () => {
    const state = create({ mesh: { segmentBytes: 64 }, workersWanted: 2, totalSteps: 100, checkpointEverySteps: 0 });
    let nowMs = 0;
    join(state, 'a', 'b');
    const segmentsAfter = (tookMs: number): number => {
      const all = (): Event[] =>
        ['a', 'b'].map((peer) => result(state, peer, [...state.workers.get(peer)!.work!.shards], {}, state.task!.kind));
      for (const event of all()) step(state, event, nowMs);
      nowMs += tookMs;
      for (const event of all()) step(state, event, nowMs);
      const [order] = orders(step(state, { type: 'committed' }, nowMs));
      return order!.exchange!.segments;
    };
    assert.deepEqual([50, 50, 20, 90, 10, 30].map(segmentsAfter), [4, 4, 2, 2, 1, 8]);
  });

  test('computes again only what a lost worker kept, while others still compute', () => {
    const state = mesh(3);
    join(state, 'a', 'b', 'c');
    const kept = [...state.workers.get('a')!.work!.shards];
    answer(state, 'a', 'b');
    const after = step(state, { type: 'down', peer: 'a' }, 0);
    assert.deepEqual(
      orders(after).map(({ to, shards }) => ({ to, shards })),
      [{ to: 'b', shards: kept }],
    );
    assert.deepEqual(members(answer(state, 'c')), []);
    // Of both of its answers.
    assert.deepEqual(orders(answer(state, 'b')).map(({ to, counted }) => ({ to, counted })).length, 2);
    assert.equal(state.task!.kind, 'reduce');
  });

  test('begins to add when everybody who keeps a sum is free to', () => {
    const state = mesh(3);
    join(state, 'a', 'b', 'c');
    answer(state, 'a', 'b');
    state.task!.lateAfterMs = 1;
    const [copy] = orders(step(state, { type: 'tick' }, 50));
    assert.ok(copy !== undefined, 'somebody computes what is late');
    assert.deepEqual(orders(answer(state, 'c')), []);
    const late = step(state, result(state, copy.to, [...copy.shards]), 60);
    assert.deepEqual(
      orders(late).map(({ task }) => task),
      ['reduce', 'reduce', 'reduce'],
    );
  });

  test('computes a round again through the coordinator if a worker is lost while they add, and then goes on as before', () => {
    const state = mesh(3);
    join(state, 'a', 'b', 'c');
    answer(state, 'a', 'b', 'c');
    assert.equal(state.task!.kind, 'reduce');
    const again = step(state, { type: 'down', peer: 'b' }, 0);
    assert.deepEqual(kinds(again), ['worker-left', 'mesh-paused', 'begin', 'assign', 'assign']);
    assert.deepEqual(
      orders(again).map(({ keeps, exchange }) => ({ keeps, exchange })),
      Array.from({ length: 2 }, () => ({ keeps: undefined, exchange: undefined })),
    );
    assert.deepEqual(kinds(answer(state, 'a', 'c')).at(-1), 'commit');
    assert.deepEqual(members(step(state, { type: 'committed' }, 0)), [
      ['a', 'c'],
      ['a', 'c'],
    ]);
  });

  test('orders anew from everybody whose exchange a member cannot take part in, since its WORK was damaged', () => {
    const state = mesh(3);
    join(state, 'a', 'b', 'c');
    const { id: workId } = state.workers.get('b')!.work!;
    const networks = ['generator', 'discriminator'];
    const again = step(state, { type: 'need', from: 'b', ...fence(state, 'b'), workId, networks, damaged: 'sent' }, 0);
    assert.deepEqual(
      members(again),
      Array.from({ length: 3 }, () => ['a', 'b', 'c']),
    );
    for (const { sends } of orders(again)) assert.deepEqual(sends, networks);
  });

  test('pauses for longer and longer where workers do not reach each other, and names them', () => {
    const state = create({ mesh: { segmentBytes: 1024 }, workersWanted: 2, totalSteps: 100, checkpointEverySteps: 0 });
    join(state, 'a', 'b');
    const pauses: number[] = [];
    for (let round = 0; round < 20; round += 1) {
      assert.equal(state.cursor.round, round);
      if (state.task!.isKept) {
        const failed = step(state, need(state, 'a', ['b']), 0);
        const entry = failed.find((effect) => effect.do === 'record')!.entry as { reason: string };
        assert.match(entry.reason, /^Worker a got no usable tensors from worker b\. Tensors of .* by way of the coordinator\.$/);
        pauses.push(round);
      }
      while (state.task!.shards.some((shard) => shard !== 'done')) {
        const owing = [...state.workers.values()].filter((worker) => shardsOwed(worker).length > 0);
        // They do not add, either.
        if (state.task!.kind === 'reduce') step(state, need(state, owing[0]!.peer, []), 0);
        else answer(state, ...owing.map(({ peer }) => peer));
      }
      step(state, { type: 'committed' }, 0);
    }
    assert.deepEqual(pauses, [0, 1, 3, 7, 15]);
  });
});
