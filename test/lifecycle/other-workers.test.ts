/** A run has the same weights with other workers, addresses and carriers. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { longOnly } from '../support/form.ts';
import {
  needsSignals,
  pauseVariable,
  startRun,
  stopWith,
  temporaryDirectory,
} from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import {
  assertAllWorked,
  localCarrier,
  outcomeOf,
  shardsCommitted,
  shardsInStep,
  short,
  spawned,
  steps,
  training,
  undisturbed,
} from '../support/same-bits.ts';
import { stepsDone } from '../support/scenarios.ts';

const threeInMessages = [...spawned, '--workers', '3', '--carrier', 'inline'];
/** Workers with this environment rest between shards, so that a test can interrupt their run. */
const paced = { [pauseVariable]: '40' };

describe('other workers', { concurrency: false }, () => {
  test('6 workers with unequal shards give the same weights as 1', async (t) => {
    const args = [...short, '--shards', '6', '--batch-size', '20', '--steps', '2'];
    const six = await trainBare(t, { args: [...args, '--workers', '6'] });
    assert.deepEqual(await outcomeOf(six), await outcomeOf(await trainBare(t, { args })));
    assert.equal(Object.keys(await shardsCommitted(six)).length, 6);
  });

  // Where there are signals, the resumed run of the last test shows the same.
  test(
    '3 workers over tcp give the same weights as 1',
    { skip: !needsSignals && longOnly },
    async (t) => {
      const run = await startRun(t, { args: [...training, ...threeInMessages] });
      assert.deepEqual(await outcomeOf(run), await undisturbed(t));
      assert.equal(await assertAllWorked(run, 3, 'inline'), steps * shardsInStep);
    },
  );

  test(
    'a resume with another worker count and transport gives the same weights',
    { skip: needsSignals },
    async (t) => {
      const scratch = await temporaryDirectory(t);
      const directory = join(scratch, 'run');
      const token = join(scratch, 'metrics.token');
      await writeFile(token, 'a-token-of-the-tests', { mode: 0o600 });
      const first = await startRun(t, {
        directory,
        args: [...training, ...spawned, '--workers', '2', '--metrics-token', token],
        bind: `ipc://${join(scratch, 'lockstep.sock')}`,
        environment: paced,
      });
      assert.equal((await fetch(`${await first.metricsUrl()}/metrics`)).status, 401);
      await stepsDone(first, 5);
      await stopWith(first, 'SIGTERM', 21);
      const stoppedAt = (await first.losses()).length;
      assert.ok(stoppedAt < steps, `stopped in the middle, at ${stoppedAt}`);
      const before = await assertAllWorked(first, 2, localCarrier);

      // A resumed run would start without a worker that is late.
      const args = ['--resume', ...threeInMessages, '--min-workers', '3'];
      const second = await startRun(t, { directory, args });
      assert.deepEqual(await outcomeOf(second), await undisturbed(t));
      // The stop may fall between the answers of a round, whose shards are then computed again.
      const repeated = before + (await assertAllWorked(second, 3, 'inline')) - steps * shardsInStep;
      assert.ok(repeated >= 0 && repeated < 4, `${repeated} shards were computed twice`);
    },
  );
});
