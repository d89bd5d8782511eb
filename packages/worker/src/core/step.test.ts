import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { notRounded, type RunSettings } from '@lockstep/shared';
import type { Answer, NetworkFacts, Effect, Event, Order } from './events.ts';
import { createState, nextDeadlineMs, type State } from './state.ts';
import { step } from './step.ts';

const run: RunSettings = {
  recipe: { name: 'gan', hash: 'a'.repeat(64) },
  batchSize: 8,
  shardCount: 4,
  seed: 1,
  execution: 'graph',
};
const fence = (term = 1, round = 0) => ({ runId: 'r', term, peer: 'i', round });
const built: NetworkFacts = { manifests: {}, fingerprint: 'the networks' };
const others: NetworkFacts = { manifests: {}, fingerprint: 'others' };
const prepared: Event = { type: 'prepared', run, built };
const order: Order = {
  type: 'work',
  ...fence(),
  workId: 5,
  task: 'gradient',
  phase: 0,
  shards: [0],
  versions: { g: 0, d: 0 },
  sends: ['g', 'd'],
  sampleBytes: 0,
  tensors: { weights: [], states: {}, averages: {}, samples: new Uint8Array() },
};
const answerTo = (workId = 5, work = fence()): Answer => ({
  type: 'result',
  ...work,
  workId,
  task: 'gradient',
  nodes: [],
  outcomes: [],
  computeSeconds: 0,
  flats: [],
  rounded: notRounded,
  room: 0,
});
const create = (isGpuOptional = false): State =>
  createState(
    {
      reconnectTimeoutMs: 1000,
      stopTimeoutMs: 5000,
      endpoint: 'tcp://c:1',
      identity: { name: 'w' },
      isGpuOptional,
    },
    0,
  );
const kinds = (effects: Effect[]): string[] =>
  effects.map((effect) => (effect.do === 'send' ? effect.message.type : effect.do));
const give = (state: State, ...events: Event[]): string[][] =>
  events.map((event) => kinds(step(state, event, 0)));

describe('worker state machine', () => {
  test('sends HELLO, prepares, sends READY, computes and answers', () => {
    const state = create();
    const work = fence();
    assert.deepEqual(
      give(
        state,
        { type: 'up' },
        { type: 'welcome', ...fence(), run },
        prepared,
        { ...order, ...work },
        answerTo(5, work),
      ),
      [['hello'], ['prepare'], ['ready'], ['compute'], ['answer']],
    );
  });

  test('starts a prescheduled round on START, and answers through shared memory', () => {
    const state = create();
    const ahead = [
      { step: 0, phase: 1 },
      { step: 1, phase: 0, samplePosition: 8 },
    ];
    const { versions, sends, sampleBytes, tensors, shards } = order;
    const common = { ...fence(), versions, sends, sampleBytes, tensors };
    const start = (round: number): Event => ({
      ...common,
      type: 'start',
      round,
      workId: 5 + round,
    });
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    give(state, { ...order, samplePosition: 0, ahead }, answerTo());
    for (const [index, { phase, samplePosition }] of ahead.entries()) {
      const [effect] = step(state, start(index + 1), 0);
      assert.ok(effect?.do === 'compute');
      const order = effect.order;
      assert.deepEqual(
        [order.phase, order.samplePosition, order.shards],
        [phase, samplePosition, shards],
      );
      const [answer] = step(state, answerTo(order.workId, fence(1, order.round)), 0);
      assert.ok(answer?.do === 'answer' && answer.isPosted);
    }
    // Once more, and one that was never handed out.
    assert.deepEqual(give(state, start(2), start(3)), [[], ['need']]);
  });

  test('leaves a run with an unknown setting, and names it to the coordinator', () => {
    const state = create();
    step(state, { type: 'up' }, 0);
    const effects = step(state, { type: 'welcome', ...fence(), run: { ...run, wire: 'int2' } }, 0);
    assert.deepEqual(kinds(effects), ['leave', 'exit']);
    for (const effect of effects)
      assert.match(
        JSON.stringify(effect),
        /\(wire = \\"int2\\"\)\. Install the coordinator's version/,
      );
    assert.equal((effects[1] as { code?: string }).code, 'version-mismatch');
  });

  test('does not recompute a duplicate WORK, whose result may still be read', () => {
    const state = create();
    const work = (workId: number, term = 1): Event => ({ ...order, ...fence(term), workId });
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    assert.deepEqual(give(state, work(5), work(5), work(6), work(5)), [
      ['compute'],
      [],
      ['compute'],
      [],
    ]);
    // Over another connection of the same term numbers go on; a new term begins anew.
    give(state, { type: 'welcome', ...fence(), run });
    assert.deepEqual(give(state, work(6), work(7)), [[], ['compute']]);
    give(state, { type: 'welcome', ...fence(2), run });
    assert.deepEqual(give(state, work(1, 2)), [['compute']]);
  });

  test('forwards the built networks with READY, and the result with RESULT', () => {
    const state = create();
    step(state, { type: 'up' }, 0);
    step(state, { type: 'welcome', ...fence(), run }, 0);
    assert.deepEqual(step(state, prepared, 0), [
      { do: 'ready', message: { type: 'ready', ...fence(), ...built } },
    ]);
    step(state, order, 0);
    assert.deepEqual(step(state, answerTo(), 0), [
      { do: 'answer', answer: answerTo(), isLast: false },
    ]);
  });

  test('does not send READY for networks built for a previous run', () => {
    const state = create();
    const other = { ...run, seed: 2 };
    give(state, { type: 'up' }, { type: 'welcome', ...fence(1), run });
    give(state, { type: 'welcome', ...fence(2), run: other });
    assert.deepEqual(give(state, prepared), [[]]);
    assert.deepEqual(step(state, { type: 'prepared', run: other, built: others }, 0), [
      { do: 'ready', message: { type: 'ready', ...fence(2), ...others } },
    ]);
  });

  test('ignores a build failure of a run that has been replaced', () => {
    const state = create();
    const other = { ...run, seed: 2 };
    give(state, { type: 'up' }, { type: 'welcome', ...fence(1), run });
    give(state, { type: 'welcome', ...fence(2), run: other });
    assert.deepEqual(
      give(state, { type: 'failed', run, code: 'recipe-mismatch', reason: 'another recipe' }),
      [[]],
    );
    // Back to the first, whose networks are still the ones that were built for it.
    give(state, { type: 'welcome', ...fence(3), run });
    assert.deepEqual(give(state, { type: 'prepared', run: other, built: others }), [[]]);
    assert.deepEqual(step(state, prepared, 0), [
      { do: 'ready', message: { type: 'ready', ...fence(3), ...built } },
    ]);
    assert.deepEqual(
      give(state, { type: 'failed', code: 'compute-failed', reason: 'out of memory' }),
      [['leave', 'exit']],
    );
  });

  test('finishes its current work before stopping, within --stop-timeout', () => {
    const working = (): State => {
      const state = create();
      give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared, order);
      assert.deepEqual(step(state, { type: 'stop', code: 'stopped', reason: 'SIGTERM' }, 100), []);
      assert.equal(nextDeadlineMs(state), 5100);
      return state;
    };
    const computed: Event = answerTo();
    assert.deepEqual(give(working(), computed), [['answer', 'leave', 'exit']]);
    assert.deepEqual(give(working(), { type: 'down' }), [['exit']]);
    assert.deepEqual(give(working(), { type: 'bye', ...fence(), ended: true, reason: 'done' }), [
      ['exit'],
    ]);
    const state = working();
    assert.deepEqual(step(state, { type: 'tick' }, 5099), []);
    assert.deepEqual(step(state, { type: 'tick' }, 5100).at(-1), {
      do: 'exit',
      code: 'stopped',
      reason: 'SIGTERM',
    });
  });

  test('gives up after --reconnect-timeout, naming the address', () => {
    const state = create();
    assert.equal(nextDeadlineMs(state), 1000);
    assert.deepEqual(step(state, { type: 'tick' }, 999), []);
    const [exit] = step(state, { type: 'tick' }, 1000);
    assert.match(
      JSON.stringify(exit),
      /No coordinator answered at tcp:\/\/c:1 within 1 s.*coordinator-unreachable/,
    );
    assert.deepEqual(step(state, { type: 'up' }, 1001), []);
  });

  test('logs why it cannot connect only when that changes, and ends with the last reason', () => {
    const state = create();
    const blocked = (reason: string): Event => ({ type: 'blocked', reason });
    const logged = give(state, blocked('No route.'), blocked('No route.'), blocked('Refused.'));
    assert.deepEqual(logged, [['log'], [], ['log']]);
    assert.match(JSON.stringify(step(state, { type: 'tick' }, 1000)), /timeout\)\. Refused\./);
  });

  test('logs that it has joined only once the coordinator has admitted it', () => {
    const state = create();
    const said = (...events: Event[]): string =>
      JSON.stringify(events.map((event) => step(state, event, 0)));
    const notice = (isAdmitted: boolean): Event => ({ type: 'notice', ...fence(), isAdmitted });
    const welcome: Event = { type: 'welcome', ...fence(), run };
    assert.doesNotMatch(said({ type: 'up' }, welcome, prepared, notice(false)), /Joined/);
    assert.match(said(notice(true)), /Joined the run r at tcp:\/\/c:1, as worker w\./);
    assert.doesNotMatch(said(notice(true)), /Joined/);
  });

  test('looks up its address for a mesh on every connection, and keeps its networks', () => {
    const state = create();
    const welcome: Event = { type: 'welcome', ...fence(), run, isMesh: true };
    const inMesh = { ...run, isMesh: true } as const;
    give(state, { type: 'up' }, welcome, { type: 'prepared', run: inMesh, built });
    give(state, { type: 'down' }, { type: 'up' });
    assert.deepEqual(step(state, welcome, 0), [{ do: 'prepare', run: inMesh, built }]);
  });

  test('reconnects to a lost coordinator, timing from the first loss', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    step(state, { type: 'down' }, 5000);
    step(state, { type: 'down' }, 5900);
    assert.equal(nextDeadlineMs(state), 6000);
  });

  describe('a connection that keeps breaking', () => {
    const timeoutMs = 1000;
    /**
     * Joins, gets one order, loses the connection, as often as it takes until something else than a
     * search follows.
     */
    const loseAgainAndAgain = (
      state: State,
      everyMs: number,
      between: (count: number) => void,
    ): Effect[] => {
      for (let count = 1; count <= 20; count += 1) {
        give(state, { type: 'up' });
        step(state, { type: 'welcome', ...fence(), run }, count * everyMs);
        give(state, prepared, { ...order, workId: 10 * count });
        between(count);
        const effects = step(state, { type: 'down' }, (count + 1) * everyMs);
        if (effects[0]?.do === 'exit') return effects;
      }
      return [];
    };

    test('is given up after --reconnect-timeout if no result gets through', () => {
      const effects = loseAgainAndAgain(create(), timeoutMs / 2, () => {});
      assert.deepEqual(kinds(effects), ['exit']);
      assert.match(
        JSON.stringify(effects),
        /tcp:\/\/c:1 broke 3 times within 1 s, and no answer got through.*coordinator-unreachable/,
      );
    });

    test('is retried as long as results get through', () => {
      const state = create();
      const answer = (count: number): void => {
        const workId = 10 * count;
        const next = { ...order, workId: 10 * count + 1 };
        give(state, answerTo(workId), next);
      };
      assert.deepEqual(loseAgainAndAgain(state, timeoutMs / 2, answer), []);
    });

    test('counts a result as delivered only once more work arrives', () => {
      const state = create();
      const answer = (count: number): void => void give(state, answerTo(10 * count));
      assert.deepEqual(kinds(loseAgainAndAgain(state, timeoutMs / 2, answer)), ['exit']);
    });

    test('is retried if it held for long, or the coordinator restarted', () => {
      assert.deepEqual(
        loseAgainAndAgain(create(), timeoutMs, () => {}),
        [],
      );
      const state = create();
      const restart = (count: number): void =>
        void step(state, { type: 'welcome', ...fence(1 + count), run }, count * (timeoutMs / 2));
      assert.deepEqual(loseAgainAndAgain(state, timeoutMs / 2, restart), []);
    });
  });

  test('sends READY at once after reconnecting to the same run, without rebuilding', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(1), run }, prepared, { type: 'down' });
    assert.deepEqual(give(state, { type: 'up' }, { type: 'welcome', ...fence(2), run }), [
      ['hello'],
      ['ready'],
    ]);
    assert.deepEqual(give(state, { type: 'welcome', ...fence(3), run: { ...run, seed: 2 } }), [
      ['prepare'],
    ]);
  });

  test('discards a result computed before a reconnect', () => {
    const state = create();
    const work = fence(1);
    give(state, { type: 'up' }, { type: 'welcome', ...fence(1), run }, prepared, {
      ...order,
      ...work,
    });
    assert.deepEqual(
      give(
        state,
        { type: 'down' },
        { type: 'up' },
        { type: 'welcome', ...fence(2), run },
        answerTo(5, work),
      ),
      [['log'], ['hello'], ['ready'], []],
    );
  });

  test('requests missing weights instead of computing without them', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    // The weights that came with it are not kept either.
    const need = { type: 'need', ...fence(), workId: 5, networks: ['g', 'd'] };
    assert.deepEqual(step(state, { ...order, sends: ['g'] }, 0), [{ do: 'send', message: need }]);
    give(state, { ...order, workId: 6 });
    assert.deepEqual(
      give(state, { ...order, ...fence(1, 1), workId: 7, sends: ['g'], versions: { g: 1, d: 0 } }),
      [['compute']],
    );
    assert.deepEqual(
      give(state, { ...order, ...fence(1, 2), workId: 8, sends: ['g'], versions: { g: 2, d: 1 } }),
      [['need']],
    );
  });

  test('requests a WORK with corrupted tensors again, and discards its weights', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    const lost = {
      type: 'need',
      ...fence(),
      workId: 5,
      networks: ['g', 'd'],
      damaged: true,
    } as const;
    assert.deepEqual(step(state, lost, 0), [{ do: 'send', message: lost }]);
    assert.deepEqual(give(state, { ...order, sends: [] }), [['need']]);
  });

  test('ignores WORK from an earlier coordinator term', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(2), run }, prepared);
    assert.deepEqual(give(state, { ...order, ...fence(1) }), [[]]);
  });

  test('ends without a LEAVE when the run is over', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    assert.deepEqual(step(state, { type: 'bye', ...fence(), ended: true, reason: 'done' }, 0), [
      { do: 'exit', reason: 'done' },
    ]);
  });

  test('waits for the next coordinator if this one exits and the run continues', () => {
    const state = create();
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    const [first, ...others] = step(
      state,
      { type: 'bye', ...fence(), ended: false, reason: 'Stopped.' },
      500,
    );
    assert.deepEqual(first, {
      do: 'log',
      sentence: 'Stopped. Looking for a coordinator at tcp://c:1 for 1 s.',
    });
    assert.deepEqual(kinds(others), ['hello']);
    assert.deepEqual(give(state, { type: 'down' }, { type: 'up' }), [[], ['hello']]);
    assert.equal(nextDeadlineMs(state), 1500);
    assert.deepEqual(give(state, { type: 'bye', ...fence(), ended: false, reason: '' }), [
      ['hello'],
    ]);
  });

  test('sends LEAVE and exits with success on stop, or with a code on failure', () => {
    for (const [event, expected] of [
      [
        { type: 'stop', reason: 'SIGINT' },
        { do: 'exit', reason: 'SIGINT' },
      ],
      [
        { type: 'stop', code: 'stopped', reason: 'SIGTERM' },
        { do: 'exit', code: 'stopped', reason: 'SIGTERM' },
      ],
      [
        { type: 'failed', code: 'compute-failed', reason: 'out of memory' },
        { do: 'exit', code: 'compute-failed', reason: 'out of memory' },
      ],
    ] as const) {
      const state = create();
      give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
      const effects = step(state, event, 0);
      assert.deepEqual(kinds(effects), ['leave', 'exit']);
      assert.deepEqual(effects[1], expected);
    }
  });
});

describe('a persistent worker', () => {
  const bye: Event = { type: 'bye', ...fence(), ended: true, reason: 'The run is over.' };

  function afterRun(): State {
    const state = createState({ ...create().options, isPersistent: true }, 0);
    give(state, { type: 'up' }, { type: 'welcome', ...fence(), run }, prepared);
    assert.deepEqual(give(state, bye), [['log']]);
    return state;
  }

  test('stays silent until reconnected, and then joins the next run', () => {
    const next: Event = { type: 'welcome', ...fence(), runId: 'next', run: { ...run, seed: 2 } };
    assert.deepEqual(give(afterRun(), bye, { type: 'down' }, { type: 'up' }, next), [
      [],
      [],
      ['hello'],
      ['prepare'],
    ]);
  });

  const welcome: Event = { type: 'welcome', ...fence(), run };
  const full: Event = { type: 'failed', code: 'gpu-unavailable', reason: 'Full.' };
  const refusal = { type: 'refuse', ...fence(), code: 'numerics-mismatch', reason: 'No.' } as const;

  function inRun(): State {
    const state = afterRun();
    give(state, { type: 'up' }, welcome, order);
    return state;
  }

  test('skips a run that it cannot train, however long that lasts', () => {
    for (const event of [full, { ...refusal, isMismatch: true } as const]) {
      const state = inRun();
      assert.equal(give(state, event)[0]!.includes('leave'), event === full);
      assert.equal(nextDeadlineMs(state), undefined);
      assert.deepEqual(give(state, order, full, { ...bye, ended: false }).flat(), []);
      step(state, { type: 'down' }, 5000);
      assert.equal(nextDeadlineMs(state), 6000);
      assert.deepEqual(give(state, { type: 'up' }, welcome), [['hello'], ['prepare']]);
    }
  });

  test('does not blame the next run for a late failure of the previous one', () => {
    const next = { ...run, seed: 2 };
    const joining: Event[] = [{ type: 'up' }, { ...welcome, run: next }];
    for (const events of [
      [full, ...joining],
      [...joining, full],
    ])
      assert.deepEqual(give(inRun(), bye, ...events, { ...prepared, run: next }).at(-1), ['ready']);
  });

  test('exits if its device fails, an audit expels it, or it is stopped', () => {
    const endings: Event[][] = [
      [{ ...full, code: 'compute-failed' }],
      [refusal],
      [full, { type: 'stop', reason: 'SIGINT' }],
    ];
    for (const events of endings)
      assert.equal(
        give(inRun(), ...events)
          .flat()
          .at(-1),
        'exit',
      );
  });

  test('ends without an error if no further run begins', () => {
    assert.deepEqual(step(afterRun(), { type: 'tick' }, 1000), [
      { do: 'exit', reason: 'no further run began within 1 s (--reconnect-timeout).' },
    ]);
  });
});

describe('a worker with a GPU', () => {
  const onGpu = (backend: string): NetworkFacts => ({ ...built, backend, isOnGpu: true });
  const welcome: Event = { type: 'welcome', ...fence(), run };

  test('greets again from its CPU if the GPU fails with the networks', () => {
    const state = create(true);
    give(state, { type: 'up' }, welcome);
    const effects = step(state, { type: 'gpu-failed', reason: 'Full.', run }, 0);
    assert.deepEqual(effects.at(-1), { do: 'hello', gpuFault: 'Full.' });
    const failed: Event = { type: 'failed', code: 'gpu-unavailable', reason: 'Full.', run };
    assert.deepEqual(give(state, failed, welcome), [[], ['prepare']]);
  });

  test('leaves a GPU with other bits only on jit, and if nobody has named it', () => {
    const lastEffect = (isGpuOptional: boolean, backend: string): string | undefined => {
      const state = create(isGpuOptional);
      give(state, { type: 'up' }, welcome, { type: 'prepared', run, built: onGpu(backend) });
      const refusal = { code: 'numerics-mismatch', reason: '', isMismatch: true } as const;
      return give(state, { type: 'refuse', ...fence(), ...refusal })[0]!.at(-1);
    };
    assert.deepEqual(
      [lastEffect(true, 'jit'), lastEffect(false, 'jit'), lastEffect(true, 'cuda')],
      ['hello', 'exit', 'exit'],
    );
  });

  test('keeps its networks for a resumed run, which has settled its backend and precision', () => {
    const state = create();
    const open = { ...run, precision: 'float32', precisionOnCuda: 'tf32' } as const;
    const lists = { gpuBackends: ['cuda', 'jit'], backends: ['jit'] };
    give(state, { type: 'up' }, { ...welcome, run: open, ...lists });
    give(state, { type: 'prepared', run: state.preparing!, built: onGpu('cuda') });
    const resumed = {
      ...fence(2),
      ...lists,
      run: { ...run, precision: 'tf32' },
      gpuBackends: ['cuda'],
    };
    assert.deepEqual(give(state, { type: 'welcome', ...resumed }), [['ready']]);
  });
});
