/**
 * Properties get their seed from test/support/seed.ts. This file does not import it, since the files of
 * other properties do not either.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';

test('fast-check uses the seed in LOCKSTEP_FUZZ_SEED', () => {
  const { seed } = fc.check(fc.property(fc.nat(), () => true));
  assert.equal(seed, Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1));
});
