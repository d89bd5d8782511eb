import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from './errors.ts';
import { msg, option, type OptionSyntax } from './user-message.ts';
import { fromReason, toReason } from './reason.ts';

const asJson = {
  name: (name) => `"${name}"`,
  values: (options) => JSON.stringify(options),
} satisfies OptionSyntax;
const advice = msg`Lower ${option('minWorkers')}, or use ${option({ batchSize: 8, backend: 'wasm' })}.`;

describe('user messages', () => {
  test('print options as flags or API names, leaving flag-like text alone', () => {
    const message = msg`${'my--file --x'} has ${2} faults. ${advice}`;
    assert.equal(
      message.print(),
      'my--file --x has 2 faults. Lower --min-workers, or use --batch-size 8 --backend wasm.',
    );
    assert.equal(
      message.print(asJson),
      'my--file --x has 2 faults. Lower "minWorkers", or use {"batchSize":8,"backend":"wasm"}.',
    );
  });

  test("keep an error's options and added text across processes", () => {
    const error = new LockstepError('usage', advice);
    const sent = JSON.parse(JSON.stringify(toReason(error.structured)));
    assert.equal(sent.reason, error.message);
    assert.equal(fromReason(sent).print(asJson), advice.print(asJson));
    error.message += ' And more.';
    assert.equal(error.structured.print(asJson), error.message);
  });
});
