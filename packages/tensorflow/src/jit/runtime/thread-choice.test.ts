import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createThreadChoice, type ThreadChoice } from './thread-choice.ts';

/** The mean time of launches that take `togetherMs` with threads, and 100 ms without. */
function meanMs({ startsThreads, note }: ThreadChoice, togetherMs: number, launches = 3000) {
  let totalMs = 0;
  for (let launch = 0; launch < launches; launch += 1) {
    const ms = startsThreads() ? togetherMs : 100;
    totalMs += ms;
    note(ms);
  }
  return totalMs / launches;
}

describe('createThreadChoice', () => {
  for (const threads of [2, 16])
    it(`loses about 2 % with ${threads} threads that are of full use`, () => {
      assert.ok(meanMs(createThreadChoice(threads), 100 / threads) <= 102.5 / threads);
    });

  it('does without threads that make a launch slower', () => {
    assert.ok(meanMs(createThreadChoice(2), 200) < 104);
  });

  for (const threads of [2, 16])
    it(`has all ${threads} threads again at once after a pause of the process, in any launch`, () => {
      for (const launchesBefore of [0, 1, 2, 500])
        for (const pauseMs of [300, 3_600_000]) {
          const choice = createThreadChoice(threads);
          meanMs(choice, 100 / threads, launchesBefore);
          choice.note(pauseMs);
          const ms = meanMs(choice, 100 / threads, 1000);
          assert.ok(ms <= 105 / threads, `${ms} ms after ${launchesBefore} launches`);
        }
    });

  it('follows a machine that becomes busy, and then free again', () => {
    const choice = createThreadChoice(2);
    const means = [50, 300, 50].map((togetherMs) => meanMs(choice, togetherMs));
    assert.ok(means[0]! < 52 && means[1]! < 104 && means[2]! < 54, means.join());
  });
});
