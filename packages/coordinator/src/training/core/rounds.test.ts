/** Set up a state, give it one event, look at the effects. No sockets, no clocks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect, Event } from './events.ts';
import type { State } from './state.ts';
import { nextDeadlineMs, step } from './step.ts';
import { assignedIn, create, hello, join, kinds, refusals, result } from './testing.ts';

describe('training loop', () => {
  test('ends a step with a checkpoint, and the run with a preview, a checkpoint and BYE', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    const round = (): Effect[] => [
      ...step(state, result(state, 'a', [0, 1, 2, 3]), 0),
      ...step(state, { type: 'committed' }, 0),
    ];
    round();
    assert.deepEqual(kinds(round()), [
      'measure',
      'accept',
      'commit',
      'complete-step',
      'checkpoint',
      'begin',
      'assign',
    ]);
    step(state, { type: 'checkpoint-taken' }, 0);
    round();
    assert.deepEqual(kinds(round()), [
      'measure',
      'accept',
      'commit',
      'complete-step',
      'begin',
      'assign',
    ]);
    assert.deepEqual(kinds(step(state, result(state, 'a', [0], {}, 'generate'), 0)), [
      'measure',
      'save-grid',
      'checkpoint',
      'bye',
      'finish',
    ]);
    assert.deepEqual(kinds(step(state, hello('late'), 0)), ['bye']);
  });

  test('draws previews at the interval, at the end and at planned early steps', () => {
    const gridsOf = (changes: Parameters<typeof create>[0]): number[] => {
      const state = create({
        workersWanted: 1,
        totalSteps: 12,
        checkpointEverySteps: 0,
        ...changes,
      });
      join(state, 'a');
      const steps: number[] = [];
      while (state.stage === 'training') {
        const isGrid = state.task!.kind === 'generate';
        if (isGrid) steps.push(state.cursor.step);
        step(
          state,
          isGrid ? result(state, 'a', [0], {}, 'generate') : result(state, 'a', [0, 1, 2, 3]),
          0,
        );
        if (!isGrid) step(state, { type: 'committed' }, 0);
      }
      return steps;
    };
    assert.deepEqual(gridsOf({ gridEverySteps: 5 }), [5, 10, 12]);
    assert.deepEqual(gridsOf({ gridEverySteps: 5, earlyGrids: [1, 3] }), [1, 3, 5, 10, 12]);
    assert.deepEqual(gridsOf({ gridEverySteps: 0, earlyGrids: [1, 12, 50] }), [1, 12]);
    assert.deepEqual(gridsOf({ gridEverySteps: 5, earlyGrids: [1], gridSamples: 0 }), []);
  });

  test('allows more time for generating texts than images', () => {
    const timeoutMs = (changes: Parameters<typeof create>[0]): number | undefined => {
      const state = create({ workersWanted: 1, totalSteps: 1, workerTimeoutMs: 100, ...changes });
      join(state, 'a');
      for (let round = 0; round < 2; round += 1) {
        step(state, result(state, 'a', [0, 1, 2, 3]), 0);
        step(state, { type: 'committed' }, 0);
      }
      return nextDeadlineMs(state);
    };
    assert.equal(timeoutMs({}), 100);
    assert.equal(timeoutMs({ writing: { prompt: [1], length: 9, temperature: 1, topK: 1 } }), 1000);
  });

  test('tells workers to exit only if a coordinator restart could not help', () => {
    const saysOver = (event: Event, isOneJob = false): boolean => {
      const state = create({ workersWanted: 1, isOneJob });
      join(state, 'a');
      const [ended] = step(state, event, 0).flatMap((each) =>
        each.do === 'send' && each.message.type === 'bye' ? each.message.ended : [],
      );
      // Nobody answers a worker that waits, until the next coordinator does.
      assert.deepEqual(kinds(step(state, hello('late'), 0)), ended ? ['bye'] : []);
      return ended!;
    };
    assert.equal(saysOver({ type: 'stop', reason: 'Ctrl-C, or the whole job is preempted' }), true);
    assert.equal(saysOver({ type: 'stop', reason: 'SIGTERM', isPause: true }), false);
    assert.equal(saysOver({ type: 'stop', reason: 'SIGTERM', isPause: true }, true), true);
    for (const [code, isOver] of [
      ['disk', false],
      ['workers-missing', false],
      [undefined, false],
      ['diverged', true],
      ['audit-failed', true],
    ] as const)
      assert.equal(saysOver({ type: 'effect-failed', code, reason: 'It fails.' }), isOver, code);
  });

  test('evaluates batch by batch between a step and its preview, with a short last batch', () => {
    const evaluate = {
      everySteps: 0,
      evaluations: [
        { name: 'test', samples: 19 },
        { name: 'seen', samples: 3 },
      ],
    };
    const state = create({ totalSteps: 1, evaluate, gridEverySteps: 1 });
    join(state, 'a', 'b');
    const round = (): Effect[] => [
      ...step(state, result(state, 'a', [0, 1]), 0),
      ...step(state, result(state, 'b', [2, 3]), 0),
      ...step(state, { type: 'committed' }, 0),
    ];
    round();
    const begun = round();
    assert.deepEqual(kinds(begun).slice(-4), ['complete-step', 'begin', 'assign', 'assign']);
    assert.deepEqual(begun.at(-1), {
      ...begun.at(-1)!,
      task: 'evaluate',
      evaluation: { evaluation: 0, start: 0, count: 8 },
    });
    // A worker that dies in the middle, as in a step.
    step(state, result(state, 'a', [0, 1], {}, 'evaluate'), 0);
    const reassigned = step(state, { type: 'down', peer: 'b' }, 0);
    assert.deepEqual(assignedIn(reassigned), { a: [2, 3] });
    assert.deepEqual(kinds(step(state, result(state, 'a', [2, 3], {}, 'evaluate'), 0)), [
      'measure',
      'accept',
      'tally',
    ]);
    const batches: unknown[] = [];
    for (;;) {
      const effects = step(state, { type: 'tallied' }, 0);
      const begin = effects.find((effect) => effect.do === 'begin')!;
      batches.push(begin.evaluation ?? begin.task);
      if (begin.task !== 'evaluate') break;
      const shards = Array.from({ length: state.task!.shards.length }, (_, shard) => shard);
      const tally = step(state, result(state, 'a', shards, {}, 'evaluate'), 0).at(-1)!;
      if (tally.do === 'tally') batches.push(tally.isLast);
    }
    assert.deepEqual(batches, [
      { evaluation: 0, start: 8, count: 8 },
      false,
      { evaluation: 0, start: 16, count: 3 },
      true,
      { evaluation: 1, start: 0, count: 3 },
      true,
      'generate',
    ]);
    assert.deepEqual(kinds(step(state, result(state, 'a', [0], {}, 'generate'), 0)).slice(1), [
      'save-grid',
      'checkpoint',
      'bye',
      'finish',
    ]);
  });

  test('delays a commit until the checkpoint has read the model, but not for minutes', () => {
    const heldMs = (effects: Effect[]): number[] =>
      effects.flatMap((each) => (each.do === 'commit' ? each.heldMs : []));
    const held = (): State => {
      const state = create({ workersWanted: 1, totalSteps: 9 });
      join(state, 'a');
      for (let round = 0; round < 2; round += 1) {
        assert.deepEqual(heldMs(step(state, result(state, 'a', [0, 1, 2, 3]), 7)), [0]);
        step(state, { type: 'committed' }, 7);
      }
      assert.deepEqual(kinds(step(state, result(state, 'a', [0, 1, 2, 3]), 7)), [
        'measure',
        'accept',
      ]);
      assert.deepEqual(kinds(join(state, 'b')), ['welcome', 'settle', 'worker-joined', 'notice']);
      assert.equal(nextDeadlineMs(state), 300_007);
      return state;
    };
    assert.deepEqual(heldMs(step(held(), { type: 'checkpoint-taken' }, 12)), [5]);
    const slow = held();
    assert.deepEqual(kinds(step(slow, { type: 'tick' }, 300_007)), [
      'give-up-checkpoint',
      'commit',
    ]);
    assert.deepEqual(kinds(step(slow, { type: 'committed' }, 300_007)), [
      'begin',
      'assign',
      'assign',
    ]);
    const stopped = held();
    assert.deepEqual(kinds(step(stopped, { type: 'stop', reason: 'SIGTERM' }, 8)), [
      'checkpoint',
      'bye',
      'bye',
      'finish',
    ]);
  });

  test('takes a timed checkpoint at the next step end, unless one is being written', () => {
    const state = create({
      workersWanted: 1,
      totalSteps: 100,
      checkpointEverySteps: 0,
      checkpointEveryMs: 1000,
    });
    join(state, 'a');
    const stepAt = (nowMs: number): boolean => {
      step(state, { type: 'checkpoint-taken' }, nowMs);
      const effects = [0, 1].flatMap(() => [
        ...step(state, result(state, 'a', [0, 1, 2, 3]), nowMs),
        ...step(state, { type: 'committed' }, nowMs),
      ]);
      return kinds(effects).includes('checkpoint');
    };
    assert.deepEqual([999, 1000, 1500].map(stepAt), [false, true, false]);
    // The one before is still being written: the next waits for it, and is taken once.
    assert.deepEqual([2000, 2900].map(stepAt), [false, false]);
    assert.deepEqual(step(state, { type: 'checkpoint-settled' }, 2950), []);
    assert.deepEqual([3000, 3999, 4000].map(stepAt), [true, false, false]);
    step(state, { type: 'checkpoint-settled' }, 4000);
    assert.equal(stepAt(4001), true);
    // With no write under way, the interval counts from the last checkpoint.
    step(state, { type: 'checkpoint-settled' }, 4100);
    assert.deepEqual([4200, 5000, 5001].map(stepAt), [false, false, true]);
  });

  test('postpones a due checkpoint while another is written, except the final one', () => {
    const state = create({ workersWanted: 1, totalSteps: 100, checkpointEverySteps: 2 });
    join(state, 'a');
    const round = (): Effect[] => {
      step(state, { type: 'checkpoint-taken' }, 0);
      return [
        ...step(state, result(state, 'a', [0, 1, 2, 3]), 0),
        ...step(state, { type: 'committed' }, 0),
      ];
    };
    const steps = (count: number): number[] =>
      Array.from({ length: count * 2 }, round).flatMap((effects) =>
        effects.flatMap((each) => (each.do === 'checkpoint' ? each.cursor.step : [])),
      );
    assert.deepEqual(steps(5), [2]);
    step(state, { type: 'checkpoint-settled' }, 0);
    assert.deepEqual(steps(2), [6]);
    const diverge = (): string[] => {
      const diverging = structuredClone(state);
      diverging.repeatedRound = diverging.cursor.round;
      step(diverging, result(diverging, 'a', [0, 1, 2, 3]), 0);
      step(diverging, { type: 'diverged', reason: 'NaN', stats: 'stats' }, 0);
      const answer = result(diverging, 'a', [0], {}, 'replay');
      const replay = { weights: [], layers: [] };
      return kinds(step(diverging, { ...answer, replay } as Event, 0)).slice(1);
    };
    assert.deepEqual(diverge(), ['bye', 'finish']);
    steps(1);
    assert.deepEqual(diverge(), ['checkpoint', 'bye', 'finish']);
    const effects = step(state, { type: 'stop', reason: 'SIGTERM' }, 0);
    assert.ok(
      effects.some((each) => each.do === 'checkpoint' && each.isLast && each.cursor.step === 8),
    );
  });

  test('checkpoints the cursor, weight versions and fingerprint after saving the preview', () => {
    const state = create({ workersWanted: 1, totalSteps: 1 });
    join(state, 'a');
    for (let round = 0; round < 2; round += 1) {
      step(state, result(state, 'a', [0, 1, 2, 3]), 0);
      step(state, { type: 'committed' }, 0);
    }
    const effects = step(state, result(state, 'a', [0], {}, 'generate'), 0);
    assert.deepEqual(effects[1], { do: 'save-grid', step: 1, generated: 'the tensors' });
    assert.deepEqual(effects[2], {
      do: 'checkpoint',
      cursor: { step: 1, phase: 0, repetition: 0, round: 2, samplePosition: 8 },
      versions: { generator: 1, discriminator: 1 },
      fingerprint: 'f',
      isLast: true,
      skippedRounds: 0,
    });
  });
});

describe('a round with a non-finite result', () => {
  const diverged = { type: 'diverged', reason: 'The loss is NaN.', stats: 'stats' } as const;
  const all = [0, 1, 2, 3];

  test('is recomputed once, then ends the run with the reason', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    step(state, result(state, 'a', all), 0);
    assert.deepEqual(kinds(step(state, diverged, 0)), [
      'count-nonfinite',
      'round-repeated',
      'begin',
      'assign',
    ]);
    assert.deepEqual(kinds(step(state, result(state, 'a', all), 0)), [
      'measure',
      'accept',
      'commit',
    ]);
    assert.deepEqual(assignedIn(step(state, diverged, 0)), { a: [0] });
    const replay = { weights: [], layers: [] };
    const effects = step(state, { ...result(state, 'a', [0], {}, 'replay'), replay } as Event, 0);
    assert.deepEqual(effects.at(-1), { ...ending, replay });
  });

  const ending = { do: 'finish', outcome: 'failed', reason: 'The loss is NaN.', code: 'diverged' };

  function divergeTwice(plan: Parameters<typeof create>[0] = {}) {
    const state = create({ workersWanted: 1, workerTimeoutMs: 600_000, ...plan });
    join(state, 'a');
    step(state, result(state, 'a', all), 0);
    step(state, diverged, 0);
    step(state, result(state, 'a', all), 0);
    return { state, effects: step(state, diverged, 0) };
  }

  for (const [event, failure] of [
    [{ type: 'down', peer: 'a' }, 'its worker was lost'],
    [{ type: 'tick' }, 'it took more than 45 s'],
    [{ type: 'stop', reason: 'SIGINT' }, 'the run was stopped'],
  ] as const)
    test(`keeps its error if the replay fails since ${failure}`, () => {
      const effects = step(divergeTwice().state, event, 45_000);
      assert.deepEqual(effects.at(-1), { ...ending, replay: { failure, weights: [], layers: [] } });
    });

  test('is not replayed in a private run', () => {
    const run = { ...create().plan.run, privacy: {} as never };
    assert.deepEqual(divergeTwice({ run }).effects.at(-1), ending);
  });

  test('is committed if the retry is finite, and a later one gets its own retry', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    for (let round = 0; round < 2; round += 1) {
      step(state, result(state, 'a', all), 0);
      assert.ok(kinds(step(state, diverged, 0)).includes('round-repeated'));
      step(state, result(state, 'a', all), 0);
      step(state, { type: 'committed' }, 0);
      assert.equal(state.cursor.round, round + 1);
    }
    assert.equal(state.skippedRounds, 0);
  });

  test('is skipped with --on-nonfinite skip, and counted in the checkpoint', () => {
    const { run } = create().plan;
    const state = create({ workersWanted: 1, run: { ...run, onNonfinite: 'skip' } });
    join(state, 'a');
    const skipped = (): Effect[] => {
      step(state, result(state, 'a', all), 0);
      step(state, diverged, 0);
      step(state, result(state, 'a', all), 0);
      return step(state, diverged, 0);
    };
    const effects = skipped();
    assert.deepEqual(kinds(effects), ['skip', 'round-skipped', 'begin', 'assign']);
    assert.deepEqual(effects[0], { do: 'skip', stats: 'stats' });
    assert.deepEqual([state.cursor.round, state.cursor.samplePosition], [1, 8]);
    assert.deepEqual(state.versions, { generator: 0, discriminator: 0 });
    const assign = effects.find((effect) => effect.do === 'assign');
    assert.deepEqual(assign?.do === 'assign' && assign.sends, [], 'the weights are the same');
    const saved = skipped().find((effect) => effect.do === 'checkpoint');
    assert.deepEqual(
      saved?.do === 'checkpoint' && [saved.cursor.step, saved.skippedRounds],
      [1, 2],
    );
  });

  test('is retried on two workers, to identify a faulty one', () => {
    const { run } = create().plan;
    const state = create({ workersWanted: 3, run: { ...run, shardCount: 1 } });
    join(state, 'a', 'b', 'c');
    const answer = (peer: string, hash: string): Effect[] =>
      step(state, { ...result(state, peer, [0]), hash } as Event, 0);
    step(state, result(state, 'a', [0]), 0);
    assert.deepEqual(assignedIn(step(state, diverged, 0)), { a: [0], b: [0] });
    answer('a', 'not finite');
    assert.deepEqual(assignedIn(answer('b', 'right')), { c: [0] });
    const effects = answer('c', 'right');
    assert.ok(refusals(effects).some(({ peer }) => peer === 'a'));
    assert.ok(kinds(effects).includes('commit'));
  });

  test('does not wait for a second worker that is lost', () => {
    const { run } = create().plan;
    const state = create({ workersWanted: 2, run: { ...run, shardCount: 2 } });
    join(state, 'a', 'b');
    step(state, result(state, 'a', [0]), 0);
    step(state, result(state, 'b', [1]), 0);
    step(state, diverged, 0);
    step(state, { ...result(state, 'a', [0]), hash: 'right' } as Event, 0);
    assert.deepEqual(
      assignedIn(step(state, { type: 'down', peer: 'b' }, 0)),
      {},
      'a computes shard 1 already',
    );
    assert.deepEqual(assignedIn(step(state, result(state, 'a', [1]), 0)), { a: [0] });
    assert.ok(kinds(step(state, result(state, 'a', [0]), 0)).includes('commit'));
  });
});

/** A run of one evaluation after every step, at the end of its first step. */
function evaluated(): State {
  const evaluate = { everySteps: 1, evaluations: [{ name: 'test', samples: 8 }] };
  const state = create({ workersWanted: 1, totalSteps: 9, checkpointEverySteps: 1, evaluate });
  join(state, 'a');
  completeStep(state);
  return state;
}

/** Up to the answer of its evaluation. */
function completeStep(state: State): void {
  for (let round = 0; round < 2; round += 1) {
    step(state, result(state, 'a', [0, 1, 2, 3]), 0);
    step(state, { type: 'committed' }, 0);
  }
  step(state, result(state, 'a', [0, 1, 2, 3], {}, 'evaluate'), 0);
}

describe('training loop', () => {
  test("a hung checkpoint does not block the best step's checkpoint for ever", () => {
    const state = evaluated();
    step(state, { type: 'tallied', isBest: true }, 0);
    step(state, { type: 'checkpoint-taken' }, 0);
    completeStep(state);
    step(state, { type: 'tallied', isBest: true }, 0);
    step(state, result(state, 'a', [0, 1, 2, 3]), 0);
    assert.ok(kinds(step(state, { type: 'tick' }, nextDeadlineMs(state)!)).includes('commit'));
  });

  test('checkpoints the best step before the next commit, even during another write', () => {
    const state = evaluated();
    assert.deepEqual(kinds(step(state, { type: 'tallied', isBest: true }, 0)), [
      'checkpoint',
      'begin',
      'assign',
    ]);
    step(state, { type: 'checkpoint-taken' }, 0);
    completeStep(state);
    assert.deepEqual(kinds(step(state, { type: 'tallied', isBest: true }, 0)), ['begin', 'assign']);
    assert.deepEqual(
      kinds(step(state, result(state, 'a', [0, 1, 2, 3]), 0)),
      ['measure', 'accept'],
      'no commit',
    );
    const [checkpoint, ...more] = step(state, { type: 'checkpoint-settled' }, 0);
    assert.ok(checkpoint?.do === 'checkpoint' && checkpoint.cursor.step === 2);
    assert.deepEqual(more, []);
    assert.deepEqual(kinds(step(state, { type: 'checkpoint-taken' }, 0)), ['commit']);
  });

  test('early stopping ends the run as if that step were its last', () => {
    const state = evaluated();
    assert.deepEqual(
      kinds(step(state, { type: 'tallied', stopsEarly: true }, 0)),
      ['begin', 'assign'],
      'the last grid',
    );
    const effects = step(state, result(state, 'a', [0], {}, 'generate'), 0);
    assert.deepEqual(kinds(effects), ['measure', 'save-grid', 'checkpoint', 'bye', 'finish']);
    assert.match(JSON.stringify(effects.at(-1)), /completed.*All 1 steps are done/);
  });

  test('fails with a resumable checkpoint if the requested metric does not exist', () => {
    const state = evaluated();
    const effects = step(
      state,
      { type: 'tallied', refusal: { code: 'usage', reason: 'no evaluation has it' } },
      0,
    );
    assert.deepEqual(kinds(effects), ['checkpoint', 'bye', 'finish']);
    assert.match(JSON.stringify(effects.at(-1)), /failed.*no evaluation has it.*usage/);
  });
});

test('a requested replay comes before each round of the first step that has not begun', () => {
  const state = create({ workersWanted: 1, totalSteps: 3 });
  join(state, 'a');
  step(state, { type: 'replay-requested', step: 0 }, 0);
  const tasks: string[] = [];
  while (state.cursor.step < 2) {
    const { kind, shards } = state.task!;
    tasks.push(kind);
    const answer = result(state, 'a', [...shards.keys()], {}, kind);
    const replay = { weights: [], layers: [] };
    const effects = kinds(step(state, { ...answer, replay } as Event, 0));
    assert.equal(effects.includes('report-replay'), kind === 'replay');
    if (kind === 'gradient') step(state, { type: 'committed' }, 0);
  }
  assert.deepEqual(tasks, ['gradient', 'gradient', 'replay', 'gradient', 'replay', 'gradient']);
});
