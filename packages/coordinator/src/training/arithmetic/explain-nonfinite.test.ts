import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failedReplay, type Replay } from '@lockstep/shared';
import { explainNonfinite } from './explain-nonfinite.ts';

const cause = {
  operation: 'log',
  kernel: 'Log',
  value: -Infinity,
  operands: [0],
  line: 'model.mjs:16',
  samples: [1],
  sampleCount: 1,
  largestInput: 1,
};
const replayOf = (changes: Partial<NonNullable<Replay['cause']>> = {}): Replay => ({
  weights: [],
  layers: [],
  cause: { ...cause, ...changes },
});
const explain = (replay: Replay | undefined, last = 0.1): string =>
  explainNonfinite({ replay, ids: [7, 42], weights: { first: 0.05, last }, isFromScript: false });

test('the learning rate is blamed only if the weights have grown, and the data is finite', () => {
  assert.match(explain(replayOf()), /^It begins with log in model\.mjs:16, .* for sample 42 of/);
  assert.doesNotMatch(explain(replayOf()), /learning-rate/);
  assert.match(explain(replayOf(), 3e7), /from about 0\.05 to 3e\+7: lower --learning-rate\.$/);
  const source = { kind: 'input', name: 'x' } as const;
  assert.doesNotMatch(explain(replayOf({ source }), 3e7), /learning-rate/);
});

test('without a replay, the explanation says why it has no cause', () => {
  assert.match(explain(undefined), /^A private run does not search its samples/);
  assert.match(
    explain(failedReplay('its worker was lost'), 9),
    /was lost\. The weights have grown/,
  );
});
