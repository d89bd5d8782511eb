import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { addPoint, burnInSteps, createThroughput, type Point } from './throughput.ts';

/**
 * A run of `steps` steps of 100 images; step n takes `stepMs(n)`, from step `first` on. `at`: asks
 * some time after the last commit.
 */
function runFor(steps: number, stepMs: (step: number) => number, first = 0) {
  let nowMs = 5_000;
  const throughput = createThroughput(
    (done) => 100 * done,
    () => nowMs,
  );
  throughput.begin(first);
  for (let step = first + 1; step <= first + steps; step += 1) {
    nowMs += stepMs(step);
    throughput.advance(step);
  }
  const endMs = nowMs;
  return {
    totals: throughput.totals,
    at(laterMs: number, totalSteps = 0) {
      nowMs = endMs + laterMs;
      return throughput.estimate(totalSteps);
    },
  };
}

describe('throughput estimate', () => {
  test('is unknown before the first commit', () => {
    const unknown = { imagesPerSecond: undefined, remainingSeconds: undefined };
    assert.deepEqual(
      createThroughput(
        (done) => 100 * done,
        () => 0,
      ).estimate(10),
      unknown,
    );
    assert.deepEqual(
      createThroughput(
        (done) => 100 * done,
        () => 0,
      ).totals(),
      { seconds: 0, imagesPerSecond: 0 },
    );
    const run = runFor(0, () => 10);
    assert.deepEqual(run.at(0, 10), unknown);
    assert.deepEqual(run.totals(), { seconds: 0, imagesPerSecond: 0 });
  });

  test("gives a steady run's exact rate and remaining time, also after a resume", () => {
    for (const first of [0, 500]) {
      const run = runFor(200, () => 250, first);
      assert.deepEqual(run.at(0, first + 300), { imagesPerSecond: 400, remainingSeconds: 25 });
      assert.deepEqual(run.totals(), { seconds: 50, imagesPerSecond: 400 });
    }
  });

  test('reports the remaining time only after the slow warm-up steps', () => {
    const stepMs = (step: number): number => (step <= 33 ? 90 : 30);
    const remaining = (steps: number): number | undefined =>
      runFor(steps, stepMs).at(0, 1500).remainingSeconds;
    for (const steps of [1, 10, 40, 90])
      assert.equal(remaining(steps), undefined, `after ${steps} steps`);
    assert.ok(Math.abs(remaining(110)! - 1390 * 0.03) < 1, String(remaining(110)));
    assert.equal(
      runFor(2, () => 60_000).at(0, 3).remainingSeconds,
      60,
      'slow steps: after the second one',
    );
  });

  test('the rate ignores what is older than half a minute', () => {
    assert.equal(runFor(400, (step) => (step <= 200 ? 1000 : 200)).at(0).imagesPerSecond, 500);
  });

  test('steps slower than the window still have a rate', () => {
    const rate = runFor(3, () => 60_000).at(0).imagesPerSecond ?? 0;
    assert.ok(Math.abs(rate - 100 / 60) < 1e-9);
  });

  test('decays smoothly once a step is overdue', () => {
    const run = runFor(100, () => 500);
    const rateAt = (laterMs: number): number => run.at(laterMs).imagesPerSecond ?? NaN;
    assert.equal(rateAt(0), 200);
    assert.equal(rateAt(500), 200);
    assert.ok(rateAt(501) < 200 && rateAt(501) > 199);
    assert.ok(rateAt(60_000) < 70);
    assert.ok(
      (run.at(60_000, 200).remainingSeconds ?? 0) > (run.at(0, 200).remainingSeconds ?? Infinity),
    );
  });

  test('the summary excludes the first ten steps, unless there are no others', () => {
    const slowStart = (step: number): number => (step <= burnInSteps ? 2000 : 100);
    assert.equal(burnInSteps, 10);
    for (const [steps, rate] of [
      [50, 1000],
      [11, 1000],
      [10, 50],
      [4, 50],
    ] as const)
      assert.equal(runFor(steps, slowStart).totals().imagesPerSecond, rate);
  });

  test('a short run has the speed of its summary', () => {
    const run = runFor(200, (step) => (step === 1 ? 400 : 1));
    assert.equal(run.at(0).imagesPerSecond, 100_000);
    assert.equal(run.totals().imagesPerSecond, 100_000);
  });

  test('steps that are reported at once make no spike', () => {
    const stepMs = (step: number): number => (step % 4 === 1 ? 39.97 : 0.01);
    for (let steps = 1; steps < 400; steps += 1)
      assert.ok(runFor(steps, stepMs).at(0).imagesPerSecond! < 13_000, `after ${steps} steps`);
  });

  test("rates are always finite and within the range of the steps' rates", () => {
    fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 5000 }), { minLength: 1, maxLength: 300 }),
        (times) => {
          const rate =
            (runFor(times.length, (step) => times[step - 1] ?? 1).at(0).imagesPerSecond ?? NaN) /
            100;
          assert.ok(
            rate >= 1000 / Math.max(...times) - 1e-9 && rate <= 1000 / Math.min(...times) + 1e-9,
          );
        },
      ),
      { numRuns: 100 },
    );
  });

  test('keeps few data points, however fast the run is', () => {
    assert.ok(Math.abs((runFor(40_000, () => 1).at(0).imagesPerSecond ?? 0) - 100_000) < 1e-4);
    fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 5000 }), { minLength: 1, maxLength: 300 }),
        fc.integer({ min: 1, max: 5000 }),
        (times, divisor) => {
          let recent: readonly Point[] = [];
          let nowMs = 0;
          for (const [step, ms] of times.entries())
            recent = addPoint(recent, { step, nowMs: (nowMs += ms / divisor) });
          assert.ok(recent.length <= 63, `${recent.length} points are kept`);
        },
      ),
      { numRuns: 100 },
    );
  });
});
