import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { formatDuration } from './format-duration.ts';
import { formatProgress, isLogDue, type ProgressView } from './progress-line.ts';

const view: ProgressView = {
  step: 1234,
  steps: 4680,
  epoch: 2.637,
  epochs: 9.998,
  imagesPerSecond: 3412.4,
  remainingSeconds: 133,
  losses: { discriminator: 0.6949, generator: 1.2041 },
  workersLive: 3,
  workersWanted: 4,
};

describe('progress line', () => {
  test("shows throughput in the run's unit, such as tokens or samples", () => {
    const tokens = { unit: 'tokens', perSample: 64 } as const;
    assert.match(formatProgress({ ...view, counted: tokens }), / {2}218,394 tokens\/s {2}/);
    assert.match(formatProgress({ ...view, counted: tokens }, 80), /218,394 tok\/s/);
    assert.match(
      formatProgress({ ...view, counted: { unit: 'samples', perSample: 1 } }),
      /3,412 samples\/s/,
    );
  });

  test('has a layout for each terminal width', () => {
    assert.equal(
      formatProgress(view),
      'step 1234/4680  epoch 2.6/10  26%  3,412 images/s  loss discriminator 0.695, generator 1.204  workers 3/4  ETA 2 min 13 s',
    );
    assert.equal(
      formatProgress(view, 100),
      'step 1234/4680  epoch 2.6/10  26%  3,412 img/s  d 0.695 g 1.204  workers 3/4  ETA 2m13s',
    );
    assert.equal(
      formatProgress(view, 79),
      'step 1234/4680 epoch 2.6 26% 3,412 img/s d 0.695 g 1.204 w 3/4 ETA 2m13s',
    );
    assert.equal(formatProgress(view, 60), '1234/4680 26% 3,412 img/s w 3/4 ETA 2m13s');
    assert.equal(formatProgress(view, 9), '1234/4680');
    assert.equal(formatProgress(view, 0), '');
  });

  test('omits values that are unknown or no longer relevant', () => {
    const first = {
      ...view,
      step: 0,
      epoch: 0,
      imagesPerSecond: undefined,
      remainingSeconds: undefined,
      losses: {},
    };
    assert.equal(formatProgress(first), 'step 0/4680  epoch 0.0/10  0%  workers 3/4');
    assert.equal(formatProgress({ ...first, epochs: 1.28 }), 'step 0/4680  0%  workers 3/4');
    assert.equal(
      formatProgress({ ...first, waiting: 'waiting for 1 of 4 workers' }),
      `waiting for 1 of 4 workers  ${formatProgress(first)}`,
    );
    assert.match(
      formatProgress({ ...view, step: 4680, remainingSeconds: 0 }),
      /100%.* workers 3\/4$/,
    );
    assert.match(formatProgress({ ...view, step: 4679 }), /99%/);
  });

  test('formats losses of any magnitude, and abbreviates similar names distinctly', () => {
    const losses = { critic: NaN, critical: 1e-5, 'g\u001b[2Jé': 123456 };
    const line = formatProgress({ ...view, losses });
    assert.match(line, /loss critic NaN, critical 1\.00e-5, g\?\[2J\? 1\.23e\+5/);
    assert.match(
      formatProgress({ ...view, losses }, line.length - 1),
      / critic NaN critica 1\.00e-5 g 1\.23e\+5 /,
    );
  });

  test('fits any state into any width, in printable characters', () => {
    const number = fc.oneof(fc.double(), fc.double({ min: 0, max: 1e7 }));
    const views = fc.record({
      step: fc.nat(1e7),
      steps: fc.nat(1e7),
      epoch: fc.double({ min: 0, max: 1000, noNaN: true }),
      epochs: fc.double({ min: 0, max: 1000, noNaN: true }),
      imagesPerSecond: fc.option(number, { nil: undefined }),
      remainingSeconds: fc.option(number, { nil: undefined }),
      losses: fc.dictionary(fc.string({ minLength: 1, unit: 'grapheme' }), number, { maxKeys: 4 }),
      workersLive: fc.nat(100),
      workersWanted: fc.nat(100),
    });
    fc.assert(
      fc.property(views, fc.integer({ min: 0, max: 200 }), (any, width) => {
        const line = formatProgress(any, width);
        assert.ok(line.length <= width);
        assert.match(line, /^[\x20-\x7e]*$/);
      }),
    );
  });

  test('formats durations', () => {
    const texts = [0, 59.4, 60, 3599, 3600, 5 * 3600 + 300, 86_399, 86_400, 200_000, Infinity].map(
      formatDuration,
    );
    assert.deepEqual(texts, [
      '0 s',
      '59 s',
      '1 min 00 s',
      '59 min 59 s',
      '1 h 00 min',
      '5 h 05 min',
      '1 d 00 h',
      '1 d 00 h',
      '2 d 08 h',
      'unknown',
    ]);
  });

  test('is first logged after a few steps, or after a minute', () => {
    const start = { step: 100, nowMs: 0 };
    assert.equal(isLogDue(undefined, start, { ...view, step: 104 }, 59_999), false);
    assert.equal(isLogDue(undefined, start, { ...view, step: 105 }, 1), true);
    assert.equal(isLogDue(undefined, start, { ...view, step: 100 }, 60_000), true);
  });

  test('is logged every twentieth of the run, between ten seconds and a minute apart', () => {
    const start = { step: 0, nowMs: 0 };
    const last = { step: 1000, nowMs: 50_000 };
    const isDue = (step: number, nowMs: number): boolean =>
      isLogDue(last, start, { ...view, step }, nowMs);
    assert.equal(isDue(1234, 59_999), false, 'too soon');
    assert.equal(isDue(1233, 60_000), false, 'too little');
    assert.equal(isDue(1234, 60_000), true);
    assert.equal(isDue(1001, 109_999), false);
    assert.equal(isDue(1001, 110_000), true, 'a minute');
  });
});
