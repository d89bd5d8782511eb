/** Set up a state, give it one event, look at the effects. No sockets, no clocks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defaultPreviews } from '../../options/option-table.ts';
import { isGridDue } from './cursor.ts';
import { describe as describeState } from './describe.ts';
import type { Event } from './events.ts';
import type { State } from './state.ts';
import { nextDeadlineMs, step } from './step.ts';
import { assignedIn, create, fence, hello, join, kinds, ready, result } from './testing.ts';

const givenUp: Event = { type: 'worker-given-up', code: 'gpu-unavailable', reason: 'No GPU.' };

describe('coordinator state machine', () => {
  test('waits for the requested workers, and prints the command that starts another', () => {
    const state = create();
    join(state, 'a');
    assert.equal(state.stage, 'gathering');
    assert.match(
      describeState(state),
      /Waiting for 1 of 2 workers \(ready: a\)\. Start one with: worker --connect/,
    );
    assert.equal(nextDeadlineMs(state), 1000);
  });

  test('removes a worker that times out, and requeues its shards', () => {
    const state = create();
    join(state, 'a', 'b');
    step(state, result(state, 'b', [2, 3]), 50);
    assert.deepEqual(step(state, { type: 'tick' }, 99), []);
    const effects = step(state, { type: 'tick' }, 100);
    assert.deepEqual(kinds(effects), [
      'bye',
      'worker-left',
      'shards-reassigned',
      'count-reassigned',
      'assign',
    ]);
    assert.deepEqual(assignedIn(effects), { b: [0, 1] });
  });

  test('pauses below --min-workers, and checkpoints and gives up after --join-timeout', () => {
    const state = create({ minWorkers: 2 });
    join(state, 'a', 'b');
    assert.deepEqual(kinds(step(state, { type: 'down', peer: 'a' }, 10)).at(-1), 'waiting');
    assert.equal(state.stage, 'starved');
    step(state, result(state, 'b', [2, 3]), 20);
    const effects = step(state, { type: 'tick' }, 1010);
    assert.deepEqual(kinds(effects), ['checkpoint', 'bye', 'finish']);
    assert.match(JSON.stringify(effects.at(-1)), /workers-missing/);
  });

  test('ends with a checkpoint once no local worker will be restarted', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    assert.deepEqual(
      step(
        state,
        { type: 'spawn-gave-up', code: 'backend-unavailable', reason: 'No local worker can run.' },
        0,
      ),
      [],
    );
    const effects = step(state, { type: 'down', peer: 'a' }, 0);
    assert.deepEqual(kinds(effects).slice(-2), ['checkpoint', 'finish']);
    assert.deepEqual(effects.at(-1), {
      do: 'finish',
      outcome: 'failed',
      reason: 'No local worker can run.',
      code: 'backend-unavailable',
    });
    const fresh = create();
    assert.deepEqual(
      kinds(
        step(
          fresh,
          {
            type: 'spawn-gave-up',
            code: 'backend-unavailable',
            reason: 'No local worker can run.',
          },
          0,
        ),
      ),
      ['finish'],
    );
  });

  test('keeps waiting if another worker joins after the local workers gave up', () => {
    const state = create({ workersWanted: 1 });
    step(state, hello('local'), 0);
    step(
      state,
      { type: 'spawn-gave-up', code: 'backend-unavailable', reason: 'No local worker can run.' },
      0,
    );
    join(state, 'a');
    step(state, { type: 'down', peer: 'local' }, 0);
    step(state, { type: 'down', peer: 'a' }, 0);
    assert.equal(state.stage, 'starved');
  });

  test('does not wait for a local worker that was given up', () => {
    for (const isFirst of [true, false]) {
      const state = create({ workersWanted: 2 });
      if (isFirst) step(state, givenUp, 0);
      join(state, 'a');
      if (!isFirst) step(state, givenUp, 0);
      assert.equal(state.stage, 'training');
    }
  });

  test('ends at once if fewer workers remain than required', () => {
    for (const hasBegun of [true, false]) {
      const state = create({ workersWanted: 2, minWorkers: 2 });
      join(state, 'a');
      if (hasBegun) join(state, 'b');
      const effects = step(state, givenUp, 0);
      const last = (hasBegun ? step(state, { type: 'down', peer: 'b' }, 0) : effects).at(-1)!;
      assert.ok(last.do === 'finish');
      const { parts, ...ending } = last;
      assert.deepEqual(
        parts!.filter((part) => typeof part !== 'string'),
        [{ option: 'minWorkers' }, { option: 'audit' }],
      );
      assert.deepEqual(ending, {
        do: 'finish',
        outcome: 'failed',
        reason:
          'The run needs 2 workers (--min-workers, or two for --audit), and too few are left. No GPU.',
        code: 'gpu-unavailable',
      });
    }
  });

  test("ends with a failed worker's code and message if no other worker joins", () => {
    const leave = (state: State): Event => ({
      type: 'leave',
      from: 'a',
      ...fence(state, 'a'),
      code: 'recipe-invalid',
      reason: 'No.',
    });
    const state = create({ workersWanted: 1 });
    step(state, hello('a'), 0);
    assert.deepEqual(step(state, leave(state), 0), [
      {
        do: 'record',
        entry: { event: 'worker-failed', worker: 'a', code: 'recipe-invalid', reason: 'No.' },
      },
    ]);
    const end = step(state, { type: 'tick' }, 1000).at(-1);
    assert.deepEqual(end, {
      do: 'finish',
      outcome: 'failed',
      reason: 'No.',
      code: 'recipe-invalid',
    });

    const training = create({ workersWanted: 1 });
    join(training, 'a');
    assert.deepEqual(
      step(training, leave(training), 0).at(-1),
      end,
      'the next worker would get the same samples, so the run does not wait for one',
    );

    const again = create({ workersWanted: 1 });
    join(again, 'a');
    step(again, { ...leave(again), code: 'compute-failed' } as Event, 0);
    join(again, 'b');
    step(again, { type: 'down', peer: 'b' }, 0);
    assert.match(
      JSON.stringify(step(again, { type: 'tick' }, 1000).at(-1)),
      /"code":"workers-missing"/,
      'a later worker joined, so the failure no longer counts',
    );
  });

  test('starts with fewer workers after --join-timeout if --min-workers are ready', () => {
    const state = create();
    join(state, 'a');
    const effects = step(state, { type: 'tick' }, 1000);
    assert.deepEqual(kinds(effects), ['choose-numerics', 'notice', 'training', 'begin', 'assign']);
  });

  test('waits up to ten times --join-timeout for a worker that hashes its --data', () => {
    const afterHashing = (untilMs: number) => {
      const state = create({ workersWanted: 1 });
      step(state, { ...hello('a'), readsData: true } as Event, 0);
      for (let nowMs = 0; nowMs <= untilMs; nowMs += 100) step(state, { type: 'tick' }, nowMs);
      step(state, ready(state, 'a'), untilMs);
      return state.stage;
    };
    assert.deepEqual([9900, 10_000].map(afterHashing), ['training', 'ended']);

    const state = create({ workersWanted: 1 });
    for (let nowMs = 0; nowMs <= 10_000; nowMs += 500) {
      step(state, { ...hello('a'), readsData: true } as Event, nowMs);
      step(state, { type: 'tick' }, nowMs);
    }
    assert.equal(state.stage, 'ended', 'one that starts over and over gains no time');
  });

  test('on a resume, starts ten seconds after enough workers have joined', () => {
    const resumed = { manifestKey: 'm', fingerprint: 'f', hardware: { backend: 'wasm' } };
    const state = create({ workersWanted: 3, minWorkers: 2, joinTimeoutMs: 600_000 }, resumed);
    join(state, 'a');
    assert.deepEqual(
      [nextDeadlineMs(state), kinds(step(state, { type: 'tick' }, 60_000))],
      [600_000, []],
    );
    step(state, hello('b'), 70_000);
    assert.deepEqual(kinds(step(state, ready(state, 'b'), 70_000)), [
      'settle',
      'worker-joined',
      'notice',
    ]);
    assert.equal(nextDeadlineMs(state), 80_000);
    // Too few again: nothing but --join-timeout limits the wait.
    step(state, { type: 'down', peer: 'b' }, 75_000);
    assert.equal(nextDeadlineMs(state), 600_000);
    step(state, hello('b'), 90_000);
    step(state, ready(state, 'b'), 90_000);
    assert.deepEqual(kinds(step(state, { type: 'tick' }, 99_999)), []);
    const effects = step(state, { type: 'tick' }, 100_000);
    assert.deepEqual(kinds(effects), ['training', 'begin', 'assign', 'assign']);
    assert.match(
      JSON.stringify(effects[0]),
      /Continuing with 2 workers: 1 worker may join at any time/,
    );
    assert.equal(Object.keys(assignedIn(join(state, 'c'))).length, 0);

    const complete = create({ workersWanted: 2, minWorkers: 2 }, resumed);
    assert.deepEqual(Object.keys(assignedIn(join(complete, 'a', 'b'))), ['a', 'b']);
  });

  test('on stop, drops the current round, checkpoints and sends BYE to the workers', () => {
    const state = create();
    join(state, 'a', 'b');
    step(state, result(state, 'a', [0, 1]), 0);
    const effects = step(state, { type: 'stop', reason: 'stopped by SIGINT' }, 0);
    assert.deepEqual(kinds(effects), ['checkpoint', 'bye', 'bye', 'finish']);
    assert.deepEqual(step(state, result(state, 'b', [2, 3]), 0), []);
  });

  test('a requested checkpoint is written at once while the run waits for workers', () => {
    const state = create({ minWorkers: 2 });
    assert.deepEqual(kinds(step(state, { type: 'checkpoint-requested' }, 0)), []);
    join(state, 'a', 'b');
    assert.deepEqual(kinds(step(state, { type: 'checkpoint-requested' }, 0)), []);
    step(state, { type: 'down', peer: 'a' }, 10);
    assert.deepEqual(kinds(step(state, { type: 'checkpoint-requested' }, 20)), ['checkpoint']);
  });

  test('default previews become rarer as a run ages', () => {
    const { plan } = create({ ...defaultPreviews, gridSamples: 1, totalSteps: 1e9 });
    const countUpTo = (last: number): number =>
      Array.from({ length: last / 250 }, (_, index) => 250 * (index + 1)).filter((each) =>
        isGridDue(plan, { step: each, phase: 0, repetition: 0, round: 0, samplePosition: 0 }),
      ).length;
    assert.deepEqual([25_000, 50_000, 800_000].map(countUpTo), [100, 150, 350]);
  });
});
