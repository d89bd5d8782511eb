/** Gradients of embeddings travel between real processes as the rows that were used. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { endless, type Finished, root, startRun } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { bytesPerStep, type Outcome } from '../support/scenarios.ts';

const training = [
  '--recipe',
  join(root, 'test/fixtures/large-embeddings.mjs'),
  '--data',
  join(root, 'test/fixtures/tiny-text-data.mjs'),
  ...'--shards 6 --checkpoint-every 0'.split(' '),
];
const steps = ['--steps', '12'];
const spawned = ['--spawn', '--backend', 'jit'];

async function outcomeOf(run: Finished): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

describe('sparse gradients', { concurrency: false }, () => {
  let dense: Promise<Outcome> | undefined;
  for (const flags of [
    '--workers 1',
    '--workers 3 --topology star',
    '--workers 3 --topology star --carrier inline --audit 0.3',
  ])
    test(`give the weights of dense ones with ${flags}`, async (t) => {
      // An all-reduce exchanges dense sums.
      const mesh = [...training, ...steps, '--workers', '2', '--topology', 'mesh'];
      dense ??= trainBare(t, { args: mesh }).then(outcomeOf);
      const run = await startRun(t, {
        args: [...training, ...steps, ...spawned, ...flags.split(' ')],
      });
      assert.deepEqual(await outcomeOf(run), await dense);
    });

  test('add little to the bytes of the weights that a star sends', async (t) => {
    const star = '--workers 1 --topology star --carrier inline'.split(' ');
    const run = await startRun(t, { args: [...training, ...endless, ...spawned, ...star] });
    const weightBytes = 4 * 20_000 * (3 + 5);
    const bytes = await bytesPerStep(run);
    assert.ok(bytes < 1.4 * weightBytes, `${bytes} bytes in a step`);
  });
});
