import assert from 'node:assert/strict';
import { test } from 'node:test';
import { printed } from '@lockstep/shared';
import { createProgressLog } from './progress-log.ts';

test('sampling progress is logged every five seconds with the remaining time', () => {
  const lines: string[] = [];
  let nowMs = 0;
  const take = createProgressLog(
    500,
    { info: (line) => lines.push(printed(line)) },
    { nowMs: () => nowMs },
  );
  for (let percent = 10; percent <= 100; percent += 10) {
    nowMs += 2000;
    take(percent);
  }
  assert.deepEqual(
    lines.map((line) => /^(\d+)% of 500 samples are done, about (\d+)/.exec(line)?.slice(1).join()),
    ['30,14', '60,8', '90,2'],
  );
});
