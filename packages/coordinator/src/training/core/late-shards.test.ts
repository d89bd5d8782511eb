/** Late workers: copied, not waited for, given less, quarantined. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { sequence } from '@lockstep/shared';
import { describe as describeState } from './describe.ts';
import type { Effect, Event } from './events.ts';
import type { Plan } from './plan.ts';
import { isIdle, shardsOwed, type State } from './state.ts';
import { nextDeadlineMs, step } from './step.ts';
import { assignedIn, create, fence, join, kinds, result } from './testing.ts';

const workerTimeoutMs = 1_000_000;
const tick: Event = { type: 'tick' };

/** What a worker owes, as it answers it. */
const answer = (state: State, peer: string): Event =>
  result(state, peer, [...state.workers.get(peer)!.work!.shards]);

/**
 * All but `except` answer, `durationMs` from `nowMs` on; then the round is committed, if it is
 * complete.
 */
function round(
  state: State,
  nowMs: number,
  durationMs = 100,
  except: readonly string[] = [],
): Effect[] {
  const effects: Effect[] = [];
  for (const worker of state.workers.values())
    if (shardsOwed(worker).length > 0 && !except.includes(worker.peer))
      effects.push(...step(state, answer(state, worker.peer), nowMs + durationMs));
  if (effects.some((effect) => effect.do === 'commit'))
    effects.push(...step(state, { type: 'committed' }, nowMs + durationMs));
  return effects;
}

/** Workers that have done so many rounds; the next one begins at the time that comes with it. */
function trained(
  peers: readonly string[],
  changes: Partial<Plan> = {},
  rounds = 8,
  roundMs = 100,
): { state: State; nowMs: number } {
  const state = create({
    workersWanted: peers.length,
    totalSteps: 10_000,
    checkpointEverySteps: 0,
    workerTimeoutMs,
    ...changes,
  });
  join(state, ...peers);
  for (let index = 0; index < rounds; index += 1) round(state, index * roundMs, roundMs);
  assert.equal(state.cursor.round, rounds);
  return { state, nowMs: rounds * roundMs };
}

/**
 * Rounds of workers that take so long for a shard, from when they get a WORK: how long each round
 * took. `compileMs` comes on top.
 */
function live(
  state: State,
  fromMs: number,
  msPerShard: (peer: string, nowMs: number) => number,
  rounds = 100,
  compileMs = (_peer: string, _shards: readonly number[]): number => 0,
): number[] {
  const answers = new Map<string, { readonly atMs: number; readonly event: Event }>();
  const durations: number[] = [];
  let nowMs = fromMs;
  let begunMs = fromMs;
  const begin = (peer: string): void => {
    const { work } = state.workers.get(peer)!;
    const compiledMs = compileMs(peer, work!.shards);
    answers.set(peer, {
      atMs: nowMs + compiledMs + work!.size * msPerShard(peer, nowMs),
      event: {
        ...answer(state, peer),
        ...(compiledMs > 0 && { compileSeconds: compiledMs / 1000 }),
      },
    });
  };
  const give = (event: Event): void => {
    for (const effect of step(state, event, nowMs)) {
      if (effect.do === 'assign') begin(effect.to);
      if (effect.do !== 'commit') continue;
      durations.push(nowMs - begunMs);
      begunMs = nowMs;
      give({ type: 'committed' });
    }
  };
  for (const peer of state.workers.keys()) begin(peer);
  for (let turns = 0; durations.length < rounds; turns += 1) {
    assert.ok(turns < 100 * rounds, 'nothing goes on');
    const [peer, next] = [...answers].reduce((a, b) => (b[1].atMs < a[1].atMs ? b : a));
    const deadlineMs = nextDeadlineMs(state)!;
    nowMs = Math.min(next.atMs, deadlineMs);
    if (deadlineMs < next.atMs) {
      give(tick);
      continue;
    }
    answers.delete(peer);
    give(next.event);
  }
  return durations;
}

describe('stragglers', () => {
  test('late work is duplicated to an idle worker, and the first result wins', () => {
    const { state, nowMs } = trained(['a', 'b']);
    assert.equal(
      nextDeadlineMs(state),
      nowMs + workerTimeoutMs,
      'nobody is idle: nothing could be done about lateness',
    );
    step(state, answer(state, 'a'), nowMs + 100);
    assert.equal(nextDeadlineMs(state), nowMs + 200);
    assert.deepEqual(step(state, tick, nowMs + 199), []);
    const late = step(state, tick, nowMs + 200);
    assert.deepEqual(kinds(late), ['assign', 'count-copied']);
    assert.deepEqual(assignedIn(late), { a: [2, 3] });
    const done = step(state, answer(state, 'a'), nowMs + 300);
    assert.deepEqual(kinds(done), ['measure', 'accept', 'commit']);
    const next = step(state, { type: 'committed' }, nowMs + 300);
    assert.deepEqual(assignedIn(next), { a: [0, 1, 2, 3] }, 'b still computes');
    assert.match(describeState(state), / from a\.$/, 'and is not waited for');
  });

  test('a result from a past round is dropped, and the worker gets new work and weights', () => {
    const { state, nowMs } = trained(['a', 'b']);
    const stale = answer(state, 'b');
    round(state, nowMs, 100, ['b']);
    step(state, tick, nowMs + 200);
    round(state, nowMs, 300, ['b']);
    const [dropped, measured] = step(state, stale, nowMs + 350);
    assert.deepEqual(dropped, { do: 'count-dropped', reason: 'other-round' });
    const stats = {
      worker: 'b',
      task: 'gradient',
      phase: 0,
      shards: 2,
      answerSeconds: 0.35,
      computeSeconds: 1,
      counts: false,
    } as const;
    assert.deepEqual(measured, { do: 'measure', ...stats }, 'its times count, its numbers do not');
    assert.ok(isIdle(state.workers.get('b')!));
    const effects = round(state, nowMs, 400);
    assert.deepEqual(assignedIn(effects), { a: [0, 1], b: [2, 3] });
    const toB = effects.find((effect) => effect.do === 'assign' && effect.to === 'b');
    assert.deepEqual(
      toB?.do === 'assign' && toB.sends,
      ['generator', 'discriminator'],
      'both were updated meanwhile',
    );
  });

  test('the second result for duplicated work is discarded, whichever worker sent it', () => {
    const names = ['a', 'b', 'c', 'd'];
    for (const [winner, loser] of [
      ['c', 'a'],
      ['a', 'c'],
    ] as const) {
      const { state, nowMs } = trained(names);
      round(state, nowMs, 100, ['c', 'd']);
      const copied = assignedIn(step(state, tick, nowMs + 200));
      assert.deepEqual(copied, { a: [2], b: [3] });
      const late = answer(state, loser);
      assert.deepEqual(kinds(step(state, answer(state, winner), nowMs + 210)), [
        'measure',
        'accept',
      ]);
      assert.ok(state.workers.get(loser)!.work !== undefined);
      const effects = step(state, late, nowMs + 220);
      assert.deepEqual(effects[0], { do: 'count-dropped', reason: 'superseded' });
      assert.deepEqual(kinds(effects), ['count-dropped', 'measure']);
      assert.ok(isIdle(state.workers.get(loser)!));
      assert.deepEqual(kinds(step(state, answer(state, 'd'), nowMs + 230)), [
        'measure',
        'accept',
        'commit',
      ]);
    }
  });

  test('shards are requeued only when every worker that holds them is gone', () => {
    const { state, nowMs } = trained(['a', 'b', 'c', 'd']);
    round(state, nowMs, 100, ['d']);
    assert.deepEqual(assignedIn(step(state, tick, nowMs + 200)), { a: [3] });
    assert.deepEqual(kinds(step(state, { type: 'down', peer: 'd' }, nowMs + 201)), ['worker-left']);
    const effects = step(state, { type: 'down', peer: 'a' }, nowMs + 202);
    assert.deepEqual(kinds(effects), [
      'worker-left',
      'shards-reassigned',
      'count-reassigned',
      'assign',
    ]);
    assert.deepEqual(assignedIn(effects), { b: [3] });
  });

  test('late duplicates are duplicated again, with doubling delays', () => {
    const { state, nowMs } = trained(['a', 'b', 'c', 'd']);
    round(state, nowMs, 100, ['d']);
    assert.deepEqual(assignedIn(step(state, tick, nowMs + 200)), { a: [3] });
    assert.equal(nextDeadlineMs(state), nowMs + 200 + 400);
    assert.deepEqual(assignedIn(step(state, tick, nowMs + 600)), { b: [3] });
    assert.equal(nextDeadlineMs(state), nowMs + 600 + 800);
  });

  test('work is not duplicated if workers have different numerics', () => {
    const { state, nowMs } = trained(['a', 'b'], { allowMixedNumerics: true });
    round(state, nowMs, 100, ['b']);
    assert.equal(nextDeadlineMs(state), nowMs + workerTimeoutMs);
    assert.deepEqual(step(state, tick, nowMs + 10_000), []);
  });

  test('a straggler that lacks old weights is freed, and gets them with its next work', () => {
    const { state, nowMs } = trained(['a', 'b']);
    const { id } = state.workers.get('b')!.work!;
    const stale = fence(state, 'b');
    round(state, nowMs, 100, ['b']);
    step(state, tick, nowMs + 200);
    round(state, nowMs, 300, ['b']);
    const effects = step(
      state,
      { type: 'need', from: 'b', ...stale, workId: id, networks: ['generator'] },
      nowMs + 310,
    );
    assert.deepEqual(effects, [{ do: 'count-dropped', reason: 'other-round' }]);
    assert.deepEqual(
      [isIdle(state.workers.get('b')!), state.workers.get('b')!.needRequests],
      [true, 0],
    );
    assert.equal(state.workers.get('b')!.holds['generator'], undefined);
  });

  test('a straggler that never answers is dropped after --worker-timeout, without reassignment', () => {
    const { state, nowMs } = trained(['a', 'b'], { workerTimeoutMs: 500 });
    round(state, nowMs, 100, ['b']);
    step(state, tick, nowMs + 200);
    round(state, nowMs, 300, ['b']);
    assert.equal(nextDeadlineMs(state), nowMs + 500);
    assert.deepEqual(kinds(step(state, tick, nowMs + 500)), ['bye', 'worker-left']);
  });

  for (const [what, limit, msPerShard] of [
    ['is five times slower', 1.5, () => 125],
    ['is fifty times slower', 2, () => 1250],
    [
      'pauses 3 s of every 3.3',
      2,
      (nowMs: number) => (nowMs % 3300 < 300 ? 25 : (3300 - (nowMs % 3300)) / 4),
    ],
    ['freezes for good', 2, () => Infinity],
  ] as const) {
    test(`one of four workers that ${what} slows a round by at most ${limit} times`, () => {
      const { state, nowMs } = trained(['a', 'b', 'c', 'd'], {
        run: { ...create().plan.run, shardCount: 16 },
      });
      const durations = live(state, nowMs, (peer, atMs) => (peer === 'd' ? msPerShard(atMs) : 25));
      assert.ok(
        durations.toSorted((a, b) => a - b)[durations.length >> 1]! <= limit * 100,
        durations.join(),
      );
      assert.ok(durations[0]! <= 200 + 100, durations.join());
      // Rounds of 125 ms, if its share is right.
      if (what === 'is five times slower') assert.equal(durations.at(-1), 125);
      assert.equal(
        state.workers.get('d')!.reliability.quarantines > 0,
        what === 'is fifty times slower',
      );
    });
  }

  /**
   * `b` is late, round after round, until it is quarantined: how often, for how long, and the
   * record of its quarantine.
   */
  function lateUntilQuarantined(state: State, fromMs: number, roundMs = 100) {
    let nowMs = fromMs;
    for (let lates = 1; lates < 1000; lates += 1) {
      const stale = answer(state, 'b');
      round(state, nowMs, roundMs, ['b']);
      const lateMs = nextDeadlineMs(state)!;
      const effects = [...step(state, tick, lateMs), ...round(state, lateMs, roundMs, ['b'])];
      step(state, stale, lateMs + 1.1 * roundMs);
      round(state, lateMs, 2 * roundMs);
      nowMs = lateMs + 2 * roundMs;
      const entry = effects.flatMap((effect) => (effect.do === 'record' ? [effect.entry] : []))[0];
      if (entry?.event === 'worker-quarantined') return { lates, nowMs, entry };
    }
    return assert.fail('it was never quarantined');
  }

  test('a repeat straggler is quarantined for longer each time, and returns on probation', () => {
    const { state, nowMs } = trained(['a', 'b']);
    const first = lateUntilQuarantined(state, nowMs);
    assert.deepEqual([first.entry.worker, first.entry.seconds], ['b', 10]);
    assert.match(first.entry.reason, /repeatedly late.*10 s/);
    assert.deepEqual(assignedIn(round(state, first.nowMs)), { a: [0, 1, 2, 3] });
    const backMs = first.nowMs + 10_000;
    assert.deepEqual(Object.keys(assignedIn(round(state, backMs))), ['a', 'b'], 'on probation');
    assert.equal(lateUntilQuarantined(state, backMs + 100).entry.seconds, 20);
  });

  test('quarantine takes four late long rounds, one on probation, or seconds of short ones', () => {
    for (const [roundMs, lates] of [
      [3000, [4, 1]],
      [30, undefined],
    ] as const) {
      const { state, nowMs } = trained(['a', 'b'], {}, 8, roundMs);
      const first = lateUntilQuarantined(state, nowMs, roundMs);
      const backMs = first.nowMs + 10_000;
      round(state, backMs, roundMs);
      const second = lateUntilQuarantined(state, backMs + roundMs, roundMs);
      if (lates !== undefined) assert.deepEqual([first.lates, second.lates], lates);
      for (const took of [first.nowMs - nowMs, second.nowMs - backMs])
        assert.ok(took >= 5000, `${took} ms, rounds of ${roundMs} ms`);
    }
  });

  for (const [what, slower] of [
    ['collects garbage for 100 ms of each second', (nowMs: number) => (nowMs % 1000 < 100 ? 5 : 1)],
    ['shares its core for a second', (nowMs: number) => (nowMs < 1300 ? 5 : 1)],
    ['stands still for three seconds', (nowMs: number) => (nowMs < 3300 ? (3300 - nowMs) / 30 : 1)],
    [
      'is slowed down for two seconds of each ten',
      (nowMs: number) => (nowMs % 10_000 < 2000 ? 20 : 1),
    ],
  ] as const)
    test(`with rounds of 30 ms, a healthy worker that ${what} is not quarantined`, () => {
      const { state, nowMs } = trained(
        ['a', 'b'],
        { run: { ...create().plan.run, shardCount: 2 } },
        8,
        30,
      );
      live(state, nowMs, (peer, atMs) => (peer === 'b' ? 30 * slower(atMs) : 30), 1000);
      assert.equal(state.workers.get('b')!.reliability.quarantines, 0);
      assert.ok(state.workers.get('b')!.reliability.quarantinedUntilMs < 0);
    });

  test('a quarantined worker gets work if no other is available', () => {
    const { state, nowMs } = trained(['a', 'b']);
    state.workers.get('b')!.reliability.quarantinedUntilMs = Infinity;
    assert.deepEqual(assignedIn(round(state, nowMs)), { a: [0, 1, 2, 3] });
    assert.deepEqual(assignedIn(step(state, { type: 'down', peer: 'a' }, nowMs + 150)), {
      b: [0, 1, 2, 3],
    });
  });

  test('a joining worker gets the lowest free rank', () => {
    const { state } = trained(['a', 'b', 'c']);
    step(state, { type: 'down', peer: 'b' }, 1000);
    join(state, 'd', 'e');
    assert.deepEqual(
      [...state.workers.values()].map(({ peer, seat }) => [peer, seat]),
      [
        ['a', 0],
        ['c', 2],
        ['d', 1],
        ['e', 3],
      ],
    );
  });
});

describe('workers that recompile when their shard count changes', () => {
  function train(peers: string[], msPerShard: (peer: string) => number) {
    const { state, nowMs } = trained(peers, { run: { ...create().plan.run, shardCount: 16 } }, 0);
    const compiledInRound = new Map<string, number>();
    const durations = live(state, nowMs, msPerShard, 1000, (peer, { length }) => {
      const key = `${peer} ${state.cursor.phase} ${length}`;
      if (compiledInRound.has(key)) return 0;
      compiledInRound.set(key, state.cursor.round);
      return 1000;
    });
    for (const { reliability } of state.workers.values()) assert.equal(reliability.quarantines, 0);
    return { durations, rounds: [...compiledInRound.values()] };
  }

  test('keep their shards, although their times vary by a factor of three', () => {
    const random = sequence(1, 0, 0, 0);
    const { rounds } = train(['a', 'b', 'c', 'd'], () => 1 + (random() % 3));
    assert.equal(Math.max(...rounds), 1);
  });

  test('are rebalanced for a slower worker only once the gain outweighs recompiling', () => {
    const { durations, rounds } = train(['a', 'b'], (peer) => (peer === 'a' ? 3 : 4));
    assert.deepEqual([durations[2], durations.at(-1)], [8 * 4, 7 * 4]);
    // Each round would save 4 ms, and two phases took a second each.
    assert.ok(
      rounds.every((round) => round < 2 || (round >= 500 && round < 550)),
      rounds.join(),
    );
  });
});
