import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type Clock, systemClock } from '@lockstep/shared';
import type { Effect } from '../../training/core/events.ts';
import type { Event } from '../../training/core/events.ts';
import type { Plan } from '../../training/core/plan.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { isSampled } from '../../training/trace-sampling.ts';
import type { Callback, StartedRun } from '../callback.ts';
import { writeTrace } from './trace.ts';

interface Span {
  readonly name: string;
  readonly pid: number;
  readonly ts: number;
  readonly dur: number;
}

const plan = {
  term: 1,
  phases: [{ name: 'only', updates: 'network', repeat: 1 }],
} as unknown as Plan;
const fence = { runId: 'r', term: 1, peer: 'p', round: 0 };
const hello = { type: 'hello', peer: 'p', name: 'worker-a' } as unknown as Event;
const settle: Effect = { do: 'settle', peer: 'p', carrier: 'inline' };
const assign = (workId: number): Effect => ({
  do: 'assign',
  to: 'p',
  seat: 0,
  workId,
  task: 'gradient',
  cursor: { step: 0, phase: 0, repetition: 0, round: 0, samplePosition: 0 },
  shards: [0],
  versions: {},
  sends: [],
  held: [],
});
/** The worker's clock is a second ahead. */
const result = (workId: number): Event => ({
  type: 'result',
  from: 'p',
  ...fence,
  workId,
  task: 'gradient',
  nodes: [],
  outcomes: [],
  computeSeconds: 0.02,
  payload: undefined,
  times: {
    received: 1012,
    started: 1012,
    weights: 1013,
    shards: [1034],
    computed: 1034,
    sent: 1035,
  },
});

/** Emits the events of a timeline to a callback, as the runtime does. */
function playRuntime({ onEvent }: Callback) {
  return {
    isSampled: true,
    event: (input: Event, atMs: number) => onEvent!({ do: 'trace-input', input, atMs }),
    sending: (atMs: number) => onEvent!({ do: 'trace-send', atMs }),
    effect(effect: Effect, startMs: number, endMs: number) {
      if (effect.do === 'begin') this.isSampled = isSampled(effect, 0);
      onEvent!({ do: 'trace-effect', effect, startMs, endMs, isSampled: this.isSampled });
    },
  };
}

async function spansOf(
  t: Parameters<typeof scratchDirectory>[0],
  play: (trace: ReturnType<typeof playRuntime>) => void,
): Promise<Span[]> {
  const directory = scratchDirectory(t);
  const clock: Clock = { ...systemClock, nowMs: () => 0 };
  const log = { debug: assert.fail, info: assert.fail, warn: assert.fail, error: assert.fail };
  const callback = writeTrace(log);
  callback.onStart!({ plan, directory: { path: directory }, clock } as StartedRun);
  const trace = playRuntime(callback);
  trace.event(hello, 0);
  trace.effect(settle, 1, 1);
  play(trace);
  await callback.onClose!();
  return (
    JSON.parse(readFileSync(join(directory, 'trace.json'), 'utf8')) as (Span & { ph: string })[]
  ).filter(({ ph }) => ph === 'X');
}

describe('trace timeline', () => {
  test("keeps a worker's spans before its answer if the coordinator was descheduled", async (t) => {
    const spans = await spansOf(t, (trace) => {
      trace.sending(10);
      // The coordinator lost its core just after sending: the worker began at 12.
      trace.effect(assign(1), 5, 30);
      trace.event(result(1), 40);
    });
    const round = spans.find(({ name }) => name === 'round 0')!;
    assert.ok(round.ts >= 10_000, `${round.ts}`);
    assert.ok(round.ts + round.dur <= 40_000, `${round.ts + round.dur}`);
    assert.deepEqual(
      spans.filter(({ pid }) => pid === 2).map(({ name }) => name),
      ['prepare', 'WORK', 'RESULT', 'round 0', 'weights', 'compute', 'shard 0', 'send'],
    );
  });

  test('draws no spans for stale answers or departed workers', async (t) => {
    const spans = await spansOf(t, (trace) => {
      trace.effect(assign(1), 5, 6);
      trace.event(result(2), 40);
      trace.event({ ...result(1), term: 2 } as Event, 41);
      trace.event({ type: 'down', peer: 'p' }, 42);
      trace.event(result(1), 43);
    });
    assert.deepEqual(
      spans.filter(({ pid }) => pid === 2).map(({ name }) => name),
      ['prepare'],
    );
  });

  test('shows the first hundred steps, then ten of every thousand', async (t) => {
    const timed: number[] = [];
    const spans = await spansOf(t, (trace) => {
      for (let step = 0; step < 2000; step += 1) {
        const cursor = { step, phase: 0, repetition: 0, round: step, samplePosition: 0 };
        const atMs = 10 * step + 10;
        trace.effect({ do: 'begin', task: 'gradient', cursor }, atMs, atMs);
        if (trace.isSampled) timed.push(step + 1);
        trace.sending(atMs + 1);
        trace.effect({ ...(assign(step) as object), cursor } as Effect, atMs, atMs + 1);
        const received = atMs + 1002;
        const times = {
          received,
          started: received,
          weights: received,
          shards: [received + 3],
          computed: received + 3,
          sent: received + 4,
        };
        trace.event({ ...result(step), times } as Event, atMs + 7);
        trace.effect({ do: 'commit', cursor, isBeingSent: false, heldMs: 0 }, atMs + 7, atMs + 8);
        trace.effect(
          { do: 'complete-step', cursor: { ...cursor, step: step + 1 } },
          atMs + 9,
          atMs + 9,
        );
      }
    });
    const shown = Array.from({ length: 100 }, (_, index) => index + 1);
    for (const last of [1000, 2000])
      for (let step = last - 9; step <= last; step += 1) shown.push(step);
    assert.deepEqual(timed, shown);
    const named = (pattern: RegExp) => spans.filter(({ name }) => pattern.test(name));
    assert.deepEqual(
      named(/^step \d+$/).map(({ name }) => Number(name.slice('step '.length))),
      shown,
    );
    assert.equal(named(/^round /).length, shown.length);
    assert.deepEqual(
      named(/not shown$/).map(({ name, dur }) => [name, dur]),
      [
        ['steps 101 to 990, not shown', 8_900_000],
        ['steps 1001 to 1990, not shown', 9_900_000],
      ],
    );
    assert.ok(
      Math.max(
        ...spans.filter(({ name, pid }) => name === 'wait' && pid === 2).map(({ dur }) => dur),
      ) < 10_000,
    );
  });
});
