import assert from 'node:assert/strict';
import test from 'node:test';
import type { Logger } from '@lockstep/shared';
import { logEvents } from './log-events.ts';

test('the log warns of a phase that learns nothing, only in the first step', () => {
  const warnings: string[] = [];
  const { onEvent } = logEvents({
    warn: (sentence: string) => warnings.push(sentence),
  } as unknown as Logger);
  const report = (step: number, gradientNorm: Record<string, number>): void =>
    onEvent!({
      do: 'report-step',
      line: { step, images: 1, loss: {}, gradientNorm, metrics: {} },
      images: 1,
      seconds: 1,
      rate: {},
    });
  report(1, { critic: 0.5 });
  report(2, { critic: 0 });
  assert.deepEqual(warnings, []);
  report(1, { critic: 0, 'generate/decoder': 0, other: 1 });
  assert.match(warnings.join(), /^The gradient of critic, generate\/decoder is 0 /);
});
