import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { CommittedRound } from '../training/arithmetic/round.ts';
import { createStepStats, type RoundSeconds } from './step-stats.ts';

const committed: CommittedRound = {
  phase: 'p',
  loss: 1,
  networks: [{ name: 'n', gradientNorm: 1, updateNorm: undefined }],
  metrics: {},
  reduceSeconds: 0.002,
  applySeconds: 0.003,
};
const milliseconds = (seconds: RoundSeconds): Record<string, number> =>
  Object.fromEntries(
    Object.entries(seconds).map(([part, value]) => [part, Math.round(value * 1000)]),
  );

describe('step statistics', () => {
  test("a round's parts add up to the time between two commits", () => {
    let nowMs = 0;
    const stats = createStepStats(undefined, () => nowMs);
    const spend = (part: Parameters<typeof stats.spent>[0], ms: number): void => {
      nowMs += ms;
      stats.spent(part, ms / 1000);
    };
    stats.beginRound();
    spend('data', 10);
    nowMs += 50;
    stats.workerComputed(0.04);
    stats.workerComputed(0.03);
    nowMs += 5;
    const first = {
      idle: 0,
      checkpoint: 0,
      data: 10,
      serialise: 0,
      send: 0,
      compute: 40,
      wait: 10,
      reduce: 2,
      apply: 3,
    };
    assert.deepEqual(milliseconds(stats.commit(committed)), first);

    // Between rounds: a grid whose sending is nobody's round.
    spend('serialise', 20);
    nowMs += 13;
    stats.beginRound();
    spend('data', 1);
    spend('serialise', 2);
    spend('send', 3);
    nowMs += 100 + 5;
    // It began to compute while others were still sent their work: what overlaps counts once.
    stats.workerComputed(0.102);
    // The commit waits for a checkpoint.
    spend('checkpoint', 7);
    const second = milliseconds(stats.commit(committed));
    assert.deepEqual(second, {
      idle: 33,
      checkpoint: 7,
      data: 1,
      serialise: 2,
      send: 3,
      compute: 100,
      wait: 0,
      reduce: 2,
      apply: 3,
    });
    assert.equal(
      Object.values(second).reduce((sum, ms) => sum + ms, 0),
      7 + 20 + 13 + 6 + 105,
    );
  });

  test('the parts that replicas report never exceed the round', () => {
    let nowMs = 0;
    const stats = createStepStats(undefined, () => nowMs);
    stats.beginRound();
    nowMs += 20;
    stats.spent('data', 8);
    stats.workerComputed(0.1);
    const { reduce, apply, data, compute, wait } = milliseconds(stats.commit(committed));
    assert.deepEqual([reduce, apply, data, compute, wait], [2, 3, 15, 0, 0]);
  });

  test('time before the first round counts towards no round', () => {
    const stats = createStepStats(undefined, () => 0);
    stats.spent('send', 1);
    stats.beginRound();
    assert.equal(stats.commit(committed).send, 0);
  });

  test('equally named metrics of two phases stay separate, also across a checkpoint', () => {
    const rounds = [
      { phase: 'a', loss: 1, metrics: { score: 10, only: 11 } },
      { phase: 'a', loss: 2, metrics: { score: 20, only: 21 } },
      { phase: 'b', loss: 3, metrics: { score: 30, constructor: 31 } },
      { phase: 'b', loss: 4, metrics: { score: 40, constructor: 41 } },
    ].map((round, index) => ({
      ...committed,
      ...round,
      networks: [{ name: 'n', gradientNorm: index, updateNorm: undefined }],
    }));
    const expected = {
      loss: { a: 2, b: 4 },
      gradientNorm: { a: 1, b: 3 },
      metrics: { score: 20, only: 21, 'b/score': 40, constructor: 41 },
    };
    for (const interruptedAfter of [0, 1, 2, 3, 4]) {
      const before = createStepStats(undefined, () => 0);
      for (const round of rounds.slice(0, interruptedAfter)) before.commit(round);
      const saved = JSON.parse(JSON.stringify(before.record())) as ReturnType<typeof before.record>;
      const after = createStepStats(saved, () => 0);
      for (const round of rounds.slice(interruptedAfter)) after.commit(round);
      assert.equal(JSON.stringify(after.completeStep().record), JSON.stringify(expected));
    }
  });

  test('a phase that updates several networks has one loss, and a norm for each network', () => {
    const stats = createStepStats(undefined, () => 0);
    const networks = ['encoder', 'decoder'].map((name, index) => ({
      name,
      gradientNorm: index + 1,
      updateNorm: undefined,
    }));
    stats.commit({ ...committed, networks });
    assert.deepEqual(stats.completeStep().record, {
      loss: { p: 1 },
      gradientNorm: { 'p/encoder': 1, 'p/decoder': 2 },
      metrics: {},
    });
  });

  test('accepts an older checkpoint whose metrics name no phase', () => {
    const stats = createStepStats(
      { loss: { n: 5 }, gradientNorm: {}, metrics: { score: 1 } },
      () => 0,
    );
    stats.commit({ ...committed, metrics: { score: 2 } });
    assert.deepEqual(stats.completeStep().record.metrics, { score: 2 });
  });
});
