/**
 * The promise: the same seed gives the same weights, bit for bit, whatever the workers, the
 * addresses and the faults. `test/lifecycle/other-workers.test.ts` has more of it.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { startRun } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import {
  assertAllWorked,
  localCarrier,
  outcomeOf,
  shardsInStep,
  short,
  spawned,
  steps,
  training,
  undisturbed,
} from '../support/same-bits.ts';
import { awaitCrash, crashing, eventsNamed } from '../support/scenarios.ts';

describe('bit-identical training', () => {
  test('a killed run resumes to the same weights, with fewer workers and another transport', async (t) => {
    const twoInMessages = [...spawned, '--workers', '2', '--carrier', 'inline'];
    const args = [...training, ...twoInMessages, '--checkpoint-every', '5'];
    const killed = await startRun(t, { args, environment: crashing });
    await awaitCrash(killed);
    const joined = await eventsNamed(killed, 'worker-joined');
    assert.deepEqual(
      joined.map(({ carrier }) => carrier),
      ['inline', 'inline'],
    );

    const resumed = await trainHere(t, {
      directory: killed.directory,
      args: ['--resume', ...short, '--workers', '1', '--carrier', 'auto'],
    });
    assert.deepEqual(await outcomeOf(resumed), await undisturbed(t));
    assert.equal(await assertAllWorked(resumed, 1, localCarrier), (steps - 5) * shardsInStep);
    const starts = await eventsNamed(resumed, 'coordinator-started');
    assert.deepEqual(
      starts.map(({ step }) => step),
      [0, 5],
    );
  });
});
