/** Loans, event by event. Whole runs with faults at random are in test/simulation. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Do, Effect, Event } from './events.ts';
import { mayLend } from './lending.ts';
import type { Plan } from './plan.ts';
import type { State } from './state.ts';
import { nextDeadlineMs, step } from './step.ts';
import { assignedIn, create, fence, hello, kinds, plan, ready, result } from './testing.ts';

const lending = {
  topology: 'mesh',
  prefersStar: false,
  sharesMemory: true,
  segmentBytes: 8,
  modelSegmentBytes: 64,
} as const;

/**
 * Handles an event, and answers the effects that the runtime answers at once. So do members that
 * are sent the model.
 */
function emit(state: State, event: Event, nowMs = state.nowMs): Effect[] {
  const effects = step(state, event, nowMs);
  const answers = effects.flatMap((effect): Event[] => {
    if (effect.do === 'feed')
      return [
        { type: 'fed', round: effect.cursor.round, last: effect.ahead.at(-1) ?? effect.cursor },
      ];
    if (effect.do === 'commit') return [{ type: 'committed' }];
    if (effect.do === 'take-back' || effect.do === 'write-off') return [{ type: 'loan-ended' }];
    return effect.do === 'send-model' ? [received(state, effect.to, 1, { isWhole: true })] : [];
  });
  return [...effects, ...answers.flatMap((answer) => emit(state, answer))];
}

function received(state: State, peer: string, segments: number, changes = {}): Event {
  const transfer = state.loan!.id;
  return { type: 'received', from: peer, ...fence(state, peer), transfer, segments, ...changes };
}

/** Names with a digit stand for workers on hosts of their own. */
const hostOf = (peer: string): string => (/\d/.test(peer) ? peer : 'h');

function join(state: State, peers: readonly string[], backend = 'wasm', changes = {}): Effect[] {
  return peers.flatMap((peer) => [
    ...emit(state, {
      ...hello(peer),
      backend,
      host: hostOf(peer),
      ...(backend === 'cuda' && { isOnGpu: true }),
    } as Event),
    ...emit(state, ready(state, peer, changes)),
  ]);
}

function lent(peers: readonly string[], changes: Partial<Plan> = {}): State {
  const state = create({
    lending,
    totalSteps: 100,
    checkpointEverySteps: 0,
    workerTimeoutMs: 120_000,
    workersWanted: peers.length,
    ...changes,
  });
  join(state, peers);
  return state;
}

const figuresOf = (compute: number, weightNorm = 1, waitedSeconds: number[] = []) => ({
  loss: 1,
  metrics: {},
  networks: [{ name: 'n', gradientNorm: 1, weightNorm }],
  shards: 2,
  seconds: { idle: 0, compute, exchange: 0, reduce: 0, apply: 0 },
  sentBytes: 0,
  waitedSeconds,
});

/** Has a member report its next round. */
function report(
  state: State,
  peer: string,
  { compute = 0.01, weightNorm = 1, waitedSeconds = [] as number[], nowMs = state.nowMs } = {},
): Effect[] {
  const { loan, round } = state.workers.get(peer)!.replica!;
  const stats = figuresOf(compute, weightNorm, waitedSeconds);
  return emit(
    state,
    { type: 'report', from: peer, ...fence(state, peer, { round }), loan, ...stats },
    nowMs,
  );
}

const train = (state: State, rounds: number, nowMs = state.nowMs): Effect[] =>
  Array.from({ length: rounds }, () =>
    state.loan!.members.flatMap(({ peer }) => report(state, peer, { nowMs })),
  ).flat();

function stop(state: State, peer: string, changes = {}): Effect[] {
  const { loan, round } = state.workers.get(peer)!.replica!;
  return emit(state, {
    type: 'stopped',
    from: peer,
    ...fence(state, peer, { round }),
    loan,
    cause: 'recalled',
    hasReplica: true,
    checksum: round,
    ...changes,
  });
}

/** Has the members that are still training stop. */
const stopAll = (state: State): Effect[] =>
  state.loan!.members.flatMap(({ peer, replica }) =>
    replica?.isTraining ? stop(state, peer) : [],
  );

function giveBack(state: State, peer: string, changes = {}): Effect[] {
  if (state.loan!.stage === 'complete') stopAll(state);
  const { checksum } = state.workers.get(peer)!.replica!;
  return emit(state, { ...result(state, peer, [0], {}, 'return'), checksum, ...changes } as Event);
}

const reasonOf = (effects: Effect[], event: string): string | undefined =>
  only(effects, 'record').flatMap(({ entry }) =>
    entry.event === event && 'reason' in entry ? [entry.reason] : [],
  )[0];
const recalls = (effects: Effect[]): string[] =>
  only(effects, 'send').flatMap(({ message }) =>
    message.type === 'recall' ? [`${message.peer} ${message.abandonsFrom}`] : [],
  );
const only = <Kind extends Effect['do']>(effects: Effect[], kind: Kind) =>
  effects.filter((effect): effect is Effect & { do: Kind } => effect.do === kind);
const lentTo = (effects: Effect[]): string[] =>
  only(effects, 'lend').map(({ to, message }) =>
    message.sendsModel ? `${to} with the model` : to,
  );

describe('training on replicas (a loan)', () => {
  test('keeps a run on its GPUs after the first round', () => {
    const state = lent(['a', 'b'], { mayLeaveGpus: true });
    assert.equal(state.mayLeaveGpus, true);
    train(state, 1);
    assert.equal(state.mayLeaveGpus, false);
  });

  test('schedules an eighth of a second of rounds per message if workers hold the data', () => {
    const state = create({ lending, totalSteps: 100, checkpointEverySteps: 20 });
    join(state, ['a', 'b'], 'wasm', { hasSamples: true });
    const fed = only(train(state, 39), 'feed').map(
      ({ cursor, ahead, isLast }) => `${cursor.round}+${ahead.length}${isLast ? ' last' : ''}`,
    );
    assert.deepEqual(fed, ['4+12', '17+12', '30+7', '38+0', '39+0 last']);
  });

  test('sends the samples of short rounds together, and never two messages in one slot', () => {
    const state = lent(['a']);
    const inFlight: { slot: number; last: number }[] = [];
    for (let round = 0; round < 60; round += 1)
      for (const { slot, cursor, ahead } of only(report(state, 'a', { compute: 0.001 }), 'feed')) {
        const used = inFlight.filter(({ last }) => last >= state.cursor.round);
        assert.ok(
          used.every((each) => each.slot !== slot),
          `round ${cursor.round}`,
        );
        assert.equal(ahead.length, 8);
        inFlight.push({ slot, last: cursor.round + ahead.length });
      }
    assert.ok(state.loan!.fed.round - state.cursor.round > 9, 'a second message is under way');
  });

  test('hands out again the rounds whose samples were not read in time', () => {
    const state = lent(['a']);
    const event = {
      type: 'report',
      from: 'a',
      ...fence(state, 'a', { round: 0 }),
      loan: state.loan!.id,
      ...figuresOf(0.001),
    } as const;
    const [{ cursor, ahead }] = only(step(state, event, 0), 'feed') as [Do<'feed'>];
    emit(state, { type: 'fed', round: cursor.round, last: ahead[2]! });
    assert.equal(only(report(state, 'a'), 'feed')[0]!.cursor.round, cursor.round + 4);
  });

  test('schedules four rounds ahead, and commits a round once every replica reports it', () => {
    const state = lent(['a', 'b']);
    assert.equal(state.loan!.fed.round, 4);
    assert.deepEqual(report(state, 'a'), []);
    assert.deepEqual(kinds(report(state, 'b')), [
      'measure',
      'measure',
      'commit-lent',
      'begin',
      'feed',
    ]);
    assert.deepEqual([state.cursor.round, state.versions], [1, { discriminator: 1, generator: 0 }]);
  });

  test('pauses for a checkpoint, then continues without resending the model', () => {
    const state = lent(['a', 'b'], { checkpointEverySteps: 3 });
    const effects = train(state, 6);
    assert.deepEqual(
      only(effects, 'feed').map(({ cursor, isMeasured }) => [cursor.round, isMeasured]),
      [4, 5].map((round) => [round, true]),
    );
    assert.deepEqual(assignedIn(stopAll(state)), { a: [0] });
    const after = giveBack(state, 'a');
    assert.deepEqual(only(after, 'take-back')[0]!.updates, { generator: 3, discriminator: 3 });
    assert.equal(only(after, 'checkpoint')[0]!.cursor.step, 3);
    assert.deepEqual(lentTo(after), ['a', 'b']);
    train(state, 6);
    assert.deepEqual(
      only(giveBack(state, 'a'), 'take-back'),
      [],
      'the checkpoint still reads the model',
    );
    assert.equal(only(emit(state, { type: 'checkpoint-taken' }), 'take-back').length, 1);
  });

  test('syncs the model back every minute, and when a new worker needs it', () => {
    const state = lent(['a']);
    train(state, 6, 60_000);
    assert.deepEqual(lentTo(giveBack(state, 'a')), ['a']);
    join(state, ['b']);
    train(state, 6);
    assert.deepEqual(lentTo(giveBack(state, 'a')), ['a', 'b with the model']);
  });

  test('takes the model from the most advanced survivor when a worker is lost', () => {
    const state = lent(['a', 'b', 'c']);
    train(state, 3);
    report(state, 'b');
    assert.deepEqual(kinds(emit(state, { type: 'down', peer: 'c' })), [
      'worker-left',
      'recall',
      'recall',
    ]);
    assert.deepEqual(assignedIn(stop(state, 'b')), {});
    assert.deepEqual(assignedIn(stop(state, 'a')), { b: [0] });
    const effects = giveBack(state, 'b');
    assert.deepEqual([state.loan!.start.cursor.round, only(effects, 'commit-lent').length], [4, 1]);
    assert.match(reasonOf(effects, 'loan-unchecked')!, /^Worker b has returned/);
    assert.deepEqual(lentTo(effects), ['a with the model', 'b']);
  });

  test('asks another replica if the returning one dies, and rolls back if all do', () => {
    const state = lent(['a', 'b'], { checkpointEverySteps: 2 });
    train(state, 4);
    stopAll(state);
    assert.deepEqual(assignedIn(emit(state, { type: 'down', peer: 'a' })), { b: [0] });
    assert.deepEqual(kinds(emit(state, { type: 'down', peer: 'b' })), [
      'worker-left',
      'loan-lost',
      'count-loan',
      'write-off',
      'waiting',
    ]);
    assert.deepEqual([state.cursor.round, state.versions], [0, { generator: 0, discriminator: 0 }]);
  });

  test('says how many steps are computed again after all replicas are lost', () => {
    for (const [rounds, steps] of [
      [2, 'a step'],
      [6, '3 steps'],
    ] as const) {
      const state = lent(['a']);
      train(state, rounds);
      const reason = reasonOf(emit(state, { type: 'down', peer: 'a' }), 'loan-lost')!;
      assert.match(reason, new RegExp(`after step 0, and computes ${steps} again`));
    }
  });

  test('protects weights that may still be on their way to a replica that has not stopped', () => {
    for (const hasStopped of [false, true]) {
      const state = lent(['a', 'b']);
      report(state, 'a');
      report(state, 'b', { weightNorm: 2 });
      const { a: shards } = assignedIn(stop(state, 'a'));
      if (hasStopped) stop(state, 'b');
      const [commit] = only(emit(state, result(state, 'a', [...shards!])), 'commit');
      assert.equal(commit!.isBeingSent, !hasStopped);
    }
  });

  test('continues without a frozen worker, and distrusts its replica when it wakes', () => {
    const state = lent(['a', 'b']);
    train(state, 2);
    stop(state, 'a', { cause: 'absent', absent: ['b'] });
    const effects = giveBack(state, 'a');
    assert.ok(kinds(effects).includes('loan-recalled'));
    assert.deepEqual(lentTo(effects), ['a']);
    stop(state, 'b');
    assert.equal(state.workers.get('b')!.replica, undefined);
  });

  test('rolls back if the replicas differ', () => {
    const state = lent(['a', 'b']);
    train(state, 2);
    report(state, 'a');
    assert.deepEqual(kinds(report(state, 'b', { weightNorm: 2 })), [
      'recall',
      'recall',
      'loan-lost',
      'count-loan',
      'write-off',
      'begin',
    ]);
    assert.equal(state.cursor.round, 0);
  });

  test('rolls back if checksums differ, and refuses a worker that the majority contradicts', () => {
    const two = lent(['a', 'b']);
    const three = lent(['a', 'b', 'c']);
    const [ofTwo, ofThree] = [two, three].map((state) => {
      train(state, 3);
      emit(state, { type: 'stop', reason: 'asked' });
      return [...stop(state, 'b', { checksum: 99 }), ...stopAll(state)];
    }) as [Effect[], Effect[]];
    assert.match(reasonOf(ofTwo, 'loan-lost')!, /^The replicas of workers b .*, a .* differ/);
    assert.match(reasonOf(ofThree, 'loan-lost')!, /^The replica of worker b \(host h\) differs/);
    assert.deepEqual([[...two.wrong], [...three.wrong]], [[], ['b']]);
    for (const effects of [ofTwo, ofThree]) {
      assert.equal(only(effects, 'checkpoint')[0]!.cursor.round, 0);
      assert.ok(only(effects, 'write-off')[0]!.wasWrong);
    }
  });

  test('prefers two agreeing replicas to one that is a round ahead', () => {
    const state = lent(['a', 'b', 'c', 'd']);
    train(state, 3);
    report(state, 'a');
    emit(state, { type: 'down', peer: 'd' });
    assert.deepEqual(assignedIn(['a', 'b', 'c'].flatMap((peer) => stop(state, peer))), { b: [0] });
  });

  test('asks another replica if the returned model has the wrong checksum', () => {
    const state = lent(['a', 'b'], { checkpointEverySteps: 2 });
    train(state, 4);
    const effects = giveBack(state, 'a', { checksum: 99 });
    assert.match(reasonOf(effects, 'replica-fault')!, /^Worker a: its replica changed/);
    assert.deepEqual([only(effects, 'take-back'), assignedIn(effects)], [[], { b: [0] }]);
  });

  test('lets a recalled worker finish its round, unless another has stopped earlier', () => {
    const state = lent(['a', 'b']);
    train(state, 3);
    assert.deepEqual(recalls(emit(state, { type: 'stop', reason: 'asked' })), ['a 7', 'b 7']);
    assert.deepEqual(recalls(stop(state, 'a')), ['b 3']);
    // A frozen member leaves half of --stop-timeout for the return.
    assert.equal(nextDeadlineMs(state), 12_500);
    assert.deepEqual(assignedIn(emit(state, { type: 'tick' }, 12_500)), { a: [0] });
  });

  test('schedules no round until every worker has the model', () => {
    const state = create({ lending });
    for (const peer of ['a', 'b'])
      for (const event of [hello(peer), ready(state, peer)]) step(state, event, 0);
    step(state, received(state, 'a', 3, { isWhole: true }), 0);
    for (const segments of [1, 2, 3]) {
      const effects = step(state, received(state, 'b', segments), 90 * segments);
      assert.deepEqual(
        [kinds(effects), nextDeadlineMs(state)],
        [['send-model'], 90 * segments + 100],
      );
    }
    assert.ok(kinds(step(state, received(state, 'b', 3, { isWhole: true }), 300)).includes('feed'));
  });

  test('names the address at which a worker was unreachable', () => {
    const effects = stop(lent(['a', 'b']), 'a', {
      cause: 'absent',
      absent: ['b'],
      unreachableAt: 'tcp://x:1',
    });
    assert.match(
      reasonOf(effects, 'loan-recalled')!,
      /^Worker a cannot connect to worker b at tcp:\/\/x:1\./,
    );
    const parts = effects.flatMap((effect) => (effect.do === 'record' ? (effect.parts ?? []) : []));
    assert.deepEqual(
      parts.filter((part) => typeof part !== 'string'),
      [{ option: 'meshPort' }],
    );
  });

  for (const [direction, fromC, toC] of [
    ['both ways', 4, 4],
    ['sending', 4, 0],
    ['receiving', 0, 4],
  ] as const)
    test(`attributes a link that is slow in ${direction} only to its own worker`, () => {
      const state = lent(['a', 'b', 'c']);
      report(state, 'a', { compute: 1, waitedSeconds: [0, 0, fromC] });
      report(state, 'b', { compute: 2, waitedSeconds: [0, 0, fromC] });
      const effects = report(state, 'c', { compute: 1, waitedSeconds: [toC, toC, 0] });
      assert.deepEqual(
        only(effects, 'measure').map((each) => each.answerSeconds - each.computeSeconds),
        [0, 0, 4],
      );
    });

  test('hands a non-finite round back to the parameter server', () => {
    const state = lent(['a']);
    train(state, 2);
    stop(state, 'a', { cause: 'not-finite' });
    const effects = giveBack(state, 'a');
    assert.deepEqual(
      [lentTo(effects), only(effects, 'assign').map(({ task, sends }) => [task, sends])],
      [[], [['gradient', []]]],
    );
  });

  test('falls back to the parameter server after repeated failures, for longer each time', () => {
    const state = lent(['a'], { totalSteps: 1000 });
    const pauses: number[] = [];
    for (let failure = 0; failure < 4; failure += 1) {
      stop(state, 'a', { cause: 'absent' });
      pauses.push(Math.max(0, state.starUntil.ms - state.nowMs));
      while (state.loan === undefined)
        emit(state, result(state, 'a', [0, 1, 2, 3]), state.nowMs + 500);
    }
    assert.deepEqual(pauses, [0, 1000, 2000, 4000]);
  });

  test('falls back to the parameter server if workers cannot reach each other', () => {
    const state = lent(['a', 'b']);
    assert.deepEqual(kinds(stop(state, 'a', { cause: 'absent', absent: ['b'] })).slice(0, 3), [
      'recall',
      'loan-recalled',
      'count-loan',
    ]);
    // The first is lent the model before the other has stopped.
    train(state, 1);
    emit(state, {
      type: 'stopped',
      from: 'b',
      ...fence(state, 'b', { round: 0 }),
      loan: state.loan!.id - 1,
      cause: 'recalled',
      hasReplica: true,
    });
    while (state.loan!.stage !== 'complete') train(state, 1);
    assert.deepEqual(lentTo(giveBack(state, 'a')), ['a', 'b with the model']);
    assert.ok(kinds(stop(state, 'a', { cause: 'absent', absent: ['b'] })).includes('mesh-paused'));
  });

  test('returns the model before a stop, or gives up after --stop-timeout', () => {
    const state = lent(['a']);
    const frozen = lent(['a']);
    for (const each of [state, frozen]) {
      train(each, 3);
      assert.deepEqual(kinds(emit(each, { type: 'stop', reason: 'asked' })), ['recall']);
    }
    stop(state, 'a');
    assert.equal(only(giveBack(state, 'a'), 'checkpoint')[0]!.cursor.round, 3);
    assert.equal(
      only(emit(frozen, { type: 'tick' }, nextDeadlineMs(frozen)), 'checkpoint')[0]!.cursor.round,
      0,
    );
    assert.deepEqual([state.stage, frozen.stage, frozen.nowMs], ['ended', 'ended', 25_000]);
  });

  test('continues without a worker that delays the others for seconds', () => {
    const state = lent(['a', 'b']);
    while (state.loan!.stage !== 'complete') {
      report(state, 'a');
      report(state, 'b', { compute: 1, nowMs: state.nowMs + 1000 });
    }
    assert.deepEqual(lentTo(giveBack(state, 'a')), ['a']);
  });
});

test('a sole worker on a CPU stays in a star if its first step leaves no memory for a replica', () => {
  const choiceWith = (freeBytes: number, isOpen = false, hasLocalWorkers = false) => {
    const state = create({
      workersWanted: 1,
      totalSteps: 9,
      checkpointEverySteps: 0,
      lending: { ...lending, topology: 'auto', isOpen },
      hasLocalWorkers,
    });
    emit(state, { ...hello('a'), isLocal: hasLocalWorkers } as Event);
    emit(state, ready(state, 'a', { parameterCount: 25e6 }));
    while (state.choice === undefined) {
      step(state, { ...result(state, 'a', [0, 1, 2, 3]), computeSeconds: 0.01 } as Event, 0);
      emit(state, { type: 'committed', freeBytes });
    }
    return `${state.choice.way}: ${state.choice.reason}`;
  };
  assert.match(choiceWith(2e8), /^star: .*memory is short/);
  assert.match(choiceWith(2e8, true, true), /^star: .*memory is short/);
  assert.match(choiceWith(2e9), /^replicas/);
  // This worker may have the memory of another host.
  assert.match(choiceWith(2e8, true), /^replicas/);
});

test('spawned workers stay in a star when other hosts join, if their replicas would not fit', () => {
  const choiceWith = (freeBytes: number, others: number): string => {
    const state = create({
      workersWanted: 2,
      totalSteps: 9,
      checkpointEverySteps: 0,
      run: { ...plan.run, shardCount: 32 },
      lending: { ...lending, topology: 'auto', isOpen: true },
      hasLocalWorkers: true,
    });
    const peers = ['a', 'b', ...Array.from({ length: others }, (_, index) => `c${index}`)];
    state.freeBytes = freeBytes;
    for (const peer of peers) {
      const host = hostOf(peer);
      emit(state, { ...hello(peer), host, isLocal: host === 'h' } as Event);
      const contact = { address: `tcp://${peer}:1` };
      emit(state, ready(state, peer, { parameterCount: 25e6, contact }));
    }
    for (const peer of peers)
      emit(state, { type: 'probed', from: peer, ...fence(state, peer), reached: peers });
    mayLend(state);
    return `${state.choice?.way}: ${state.choice?.reason}`;
  };
  assert.match(choiceWith(1e9, 1), /^star: .*memory is short/, 'room for one replica of two');
  assert.match(choiceWith(2e9, 1), /^replicas: .*between hosts/);
  assert.match(choiceWith(1e9, 20), /^replicas/, 'their gradients would take more');
});

test('the default topology uses replicas on GPUs, across hosts and for one fast worker', () => {
  const onGpu = { hasDeviceReplica: true };
  /** Stands for the READY of workers that each listen at an address of their own. */
  const listening = {};
  const choiceOf = (
    peers: string[],
    backend: string,
    ofReady: object,
    changes: Partial<Plan> = {},
    computeSeconds = 0.01,
    earlier: Event[] = [],
  ): string => {
    const state = create({
      workersWanted: peers.length,
      totalSteps: 9,
      checkpointEverySteps: 0,
      lending: { ...lending, topology: 'auto' },
      ...changes,
    });
    for (const event of earlier) emit(state, event);
    const listens = ofReady === listening;
    for (const peer of peers)
      join(state, [peer], backend, listens ? { contact: { address: `tcp://${peer}:1` } } : ofReady);
    if (listens)
      for (const peer of peers)
        emit(state, { type: 'probed', from: peer, ...fence(state, peer), reached: peers });
    while (state.choice === undefined)
      emit(state, { ...result(state, 'a', [0, 1, 2, 3]), computeSeconds } as Event);
    assert.equal(state.loan !== undefined, state.choice.way === 'replicas');
    return `${state.choice.way}: ${state.choice.reason.replace(/^.*?: /, '')}`;
  };
  const ofGan = { lending: { ...lending, topology: 'auto', prefersStar: true } } as const;
  assert.match(choiceOf(['a', 'b'], 'cuda', onGpu), /^replicas: .* stay on the GPU/);
  assert.match(choiceOf(['a', 'b'], 'cuda', onGpu, ofGan), /^star: the recipe asks/);
  assert.match(choiceOf(['a'], 'cuda', onGpu, ofGan), /^replicas/);
  assert.match(choiceOf(['a'], 'cuda', { replicaFault: 'It differs.' }), /^star: worker a cannot/);
  assert.match(choiceOf(['a'], 'cuda', {}), /^star: these GPUs cannot/);
  assert.match(choiceOf(['a', 'b'], 'wasm', {}), /^star: on CPUs/);
  const open = { lending: { ...lending, topology: 'auto', isOpen: true } } as const;
  assert.match(choiceOf(['a1', 'a2'], 'wasm', listening, open), /^replicas: between hosts/);
  assert.match(choiceOf(['a1', 'a2'], 'wasm', listening, ofGan), /^star: the recipe asks/);
  assert.match(choiceOf(['a'], 'wasm', {}), /^replicas: with one worker/);
  assert.match(choiceOf(['a'], 'wasm', {}, {}, 5), /^star: computing takes/);
  const lacked: Event[] = [{ type: 'memory-lacked' }];
  assert.match(choiceOf(['a'], 'wasm', {}, {}, 0.01, lacked), /^star: memory has run out/);
  assert.match(choiceOf(['a'], 'cuda', onGpu, {}, 0.01, lacked), /^replicas/);
  assert.match(choiceOf(['a', 'b'], 'cuda', onGpu, { lending, auditRate: 1 }), /^star: .*--audit/);
  assert.match(
    choiceOf(['a'], 'cuda', onGpu, { lending, run: { ...plan.run, privacy: {} as never } }),
    /^star: .*privacy/,
  );
});

describe('probes between hosts', () => {
  const addressOf = (peer: string) => ({ contact: { address: `tcp://${peer}:5600` } });
  const come = (state: State, peer: string, contact = addressOf(peer)): Effect[] => [
    ...emit(state, { ...hello(peer), host: peer } as Event),
    ...emit(state, ready(state, peer, contact)),
  ];
  const probed = (state: State, peer: string, reached: string[], changes = {}): Effect[] =>
    emit(state, { type: 'probed', from: peer, ...fence(state, peer), reached, ...changes });
  const gather = (workersWanted: number): State =>
    create({
      lending,
      totalSteps: 100,
      checkpointEverySteps: 0,
      workerTimeoutMs: 120_000,
      workersWanted,
    });
  function finishStep(state: State): void {
    const { step: before } = state.cursor;
    while (state.cursor.step === before) {
      const { peer, work } = [...state.workers.values()].find((each) => each.work)!;
      emit(state, result(state, peer, [...work!.shards]));
    }
  }

  test('a star trains while a port is closed, and a loan begins once it is open', () => {
    const state = gather(2);
    const sent = only([...come(state, 'a1'), ...come(state, 'b1')], 'send');
    assert.ok(sent.some(({ message }) => message.type === 'probe'));
    probed(state, 'b1', ['a1']);
    assert.ok(kinds(emit(state, { type: 'tick' }, nextDeadlineMs(state))).includes('assign'));
    const unreachable = { peer: 'b1', address: 'tcp://b1:5600' };
    assert.match(
      reasonOf(probed(state, 'a1', [], { unreachable }), 'mesh-paused')!,
      /^Worker a1 cannot connect to worker b1 at tcp:\/\/b1:5600\. Open that port/,
    );
    finishStep(state);
    assert.deepEqual([state.loan, state.choice!.way], [undefined, 'star']);
    assert.ok(kinds(probed(state, 'a1', ['b1'])).includes('mesh-connected'));
    finishStep(state);
    assert.equal(state.loan!.members.length, 2);
  });

  test('a loan goes on while a new worker tries its connections', () => {
    const state = gather(1);
    come(state, 'a1');
    come(state, 'b1');
    train(state, 8);
    assert.equal(state.loan!.stage, 'open');
    probed(state, 'a1', ['b1']);
    probed(state, 'b1', ['a1']);
    train(state, 2);
    assert.equal(state.loan!.stage, 'last-step');
  });

  test('two workers with one address are named at once, and get no loan', () => {
    const state = gather(2);
    come(state, 'a1', addressOf('inner'));
    const effects = come(state, 'b1', addressOf('inner'));
    assert.match(
      reasonOf(effects, 'mesh-paused')!,
      /both have the address tcp:\/\/inner:5600.*--mesh-address/,
    );
    assert.ok(kinds(effects).includes('assign'));
  });
});

describe('a slow link in a mesh', () => {
  /** Has each member report a round of 0.1 s. `wait` says how long one has waited for another. */
  const round = (state: State, wait: (from: string, to: string) => number): Effect[] =>
    state.loan!.members.flatMap(({ peer }, _, all) => {
      const waitedSeconds = all.map((other) => (other.peer === peer ? 0 : wait(other.peer, peer)));
      return report(state, peer, { compute: 0.1, waitedSeconds });
    });
  const quarantined = (state: State): string[] =>
    [...state.workers.values()]
      .filter(({ reliability }) => reliability.quarantines > 0)
      .map(({ name }) => name);

  test('quarantines its member after two rounds, and recalls those handed out', () => {
    const state = lent(['a1', 'b1', 'c1']);
    const uplink = (from: string): number => (from === 'b1' ? 4 : 0.01);
    round(state, uplink);
    assert.deepEqual(quarantined(state), []);
    const effects = round(state, uplink);
    assert.match(
      reasonOf(effects, 'worker-quarantined')!,
      /too slow.* 4\.1 s with it, and 0\.11 s without.* after 160 s/,
    );
    assert.deepEqual(recalls(effects), ['a1 2', 'b1 2', 'c1 2']);
    stopAll(state);
    giveBack(state, 'a1');
    assert.deepEqual(
      state.loan!.members.map(({ name }) => name),
      ['a1', 'c1'],
    );
  });

  test('quarantines its member within a round that takes minutes', () => {
    const state = lent(['a1', 'b1', 'c1']);
    const { id: loan } = state.loan!;
    const delay = (waited: number): Effect[] =>
      ['a1', 'b1', 'c1'].flatMap((peer) => {
        const times = {
          shards: 1,
          seconds: { compute: 0.1 },
          waitedSeconds: [0.1, 0.1, peer === 'c1' ? 0 : waited],
        };
        return emit(state, {
          type: 'delay',
          from: peer,
          ...fence(state, peer),
          loan,
          ...times,
        });
      });
    delay(10);
    assert.deepEqual(quarantined(state), []);
    assert.deepEqual(recalls(delay(40)), ['a1 0', 'b1 0', 'c1 0']);
    assert.deepEqual(quarantined(state), ['c1']);
  });

  test('of two members with one slow link between them, the later one goes', () => {
    const state = lent(['a1', 'b1']);
    for (const _ of [1, 2]) round(state, (from) => (from === 'a1' ? 4.4 : 4));
    assert.deepEqual(quarantined(state), ['b1']);
  });

  test('pauses of a link do not add up if quick rounds lie between them', () => {
    const state = lent(['a1', 'b1', 'c1']);
    for (const seconds of [3, 0, 3, 0, 3, 0, 3])
      round(state, (from) => (from === 'b1' ? seconds : 0));
    assert.deepEqual(quarantined(state), []);
    round(state, (from) => (from === 'b1' ? 3 : 0));
    assert.deepEqual(quarantined(state), ['b1']);
  });

  test('neither one pause, nor links that are all slow, cost a member', () => {
    const state = lent(['a1', 'b1', 'c1']);
    round(state, (from) => (from === 'b1' ? 6 : 0));
    round(state, () => 0);
    for (const _ of [1, 2, 3, 4]) round(state, () => 4);
    assert.deepEqual(quarantined(state), []);
  });

  for (const [parameterCount, expected] of [
    [1000, ['b1']],
    [0, []],
  ] as const)
    test(`a slow copy of a model with ${parameterCount} trained parameters quarantines ${expected.length}`, () => {
      const state = lent(['a1']);
      train(state, 2);
      join(state, ['b1'], 'wasm', { parameterCount });
      while (state.loan!.stage !== 'complete') train(state, 1);
      stopAll(state);
      const { checksum } = state.workers.get('a1')!.replica!;
      step(state, { ...result(state, 'a1', [0], {}, 'return'), checksum } as Event, 0);
      step(state, { type: 'loan-ended' }, 0);
      assert.equal(state.loan!.stage, 'lending');
      const effects = emit(state, { type: 'tick' }, nextDeadlineMs(state));
      assert.deepEqual(quarantined(state), expected);
      assert.ok(!kinds(effects).includes('mesh-paused'));
    });
});
