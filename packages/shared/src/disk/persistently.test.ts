import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '../program/errors.ts';
import { persistently } from './files.ts';

/** Time that passes at once. */
const clock = {
  nowMs: () => 0,
  after: (_: number, callback: () => void) => (queueMicrotask(callback), { cancel: () => {} }),
};

describe('retries on a full disk', () => {
  test('retries a write on a full disk and logs each attempt', async () => {
    const logged: string[] = [];
    let tries = 0;
    const work = async (): Promise<string> => {
      tries += 1;
      if (tries < 3) throw new LockstepError('disk', 'The disk is full.');
      return 'written';
    };
    assert.equal(await persistently(work, (sentence) => logged.push(sentence), clock), 'written');
    assert.deepEqual(logged, [
      'The disk is full. Trying again in 1 s.',
      'The disk is full. Trying again in 2 s.',
    ]);
  });

  test('gives up if the disk stays full, and at once on other errors', async () => {
    for (const [code, tries] of [
      ['disk', 5],
      ['diverged', 1],
    ] as const) {
      let count = 0;
      const work = async (): Promise<never> => {
        count += 1;
        throw new LockstepError(code, 'No.');
      };
      await assert.rejects(
        persistently(work, () => {}, clock),
        { code },
      );
      assert.equal(count, tries);
    }
  });
});
