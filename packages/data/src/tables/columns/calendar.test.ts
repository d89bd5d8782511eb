import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { dateFeatures } from '../../rows/table-dates.ts';
import { noisyCalendar } from './calendar.ts';
import { Budget } from './noisy-counts.ts';

/**
 * The weekdays that noise leaves of rows which are spread over the first so many days of the week.
 */
function weekdaysOf(
  rows: number,
  days: number,
  statisticsNoise: number,
  key: number,
): readonly number[] {
  const dates = dateFeatures.map((name) =>
    Float32Array.from({ length: rows }, (_, row) => row % (name === 'hour' ? 24 : days)),
  );
  const budget = Budget.of(
    { key: new Uint8Array(32).fill(key), epsilon: 1, delta: 1e-5, statisticsNoise },
    1,
  );
  return noisyCalendar(dates, true, budget).weekdays;
}

describe('private weekday counts', () => {
  test('keeps every ordinary weekday at any noise level', () => {
    for (const noise of [5, 10, 20, 40, 80])
      for (let key = 0; key < 20; key += 1)
        assert.ok(!weekdaysOf(1000, 7, noise, key).includes(0), `noise ${noise}, key ${key}`);
  });

  test('keeps an empty weekend empty under little noise', () => {
    const [, , , , friday, ...weekend] = weekdaysOf(5000, 5, 5, 1);
    assert.ok(friday! > 900 && weekend.every((count) => count < 50));
  });
});
