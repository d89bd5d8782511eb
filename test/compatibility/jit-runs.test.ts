/**
 * Today's code computes the last step of runs that releases made on `jit`. Commits 6d613313 (0.15.0)
 * and 84d03c83 (`faults`) wrote `test/fixtures/stored-runs/jit`, with these flags for each recipe:
 *
 *     --spawn --workers 1 --backend jit --data ../data --hold-out 0.25 --shards 3 --steps 3
 *     --checkpoint-every 2 --evaluate-every 3 --grid-every 0
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import { filesOf, type Finished } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { assertEqualWithinRounding } from './rounding.ts';
import { copyOf, stored } from './stored-runs.ts';

async function repeatLastStep(t: TestContext, name: string): Promise<Finished> {
  const { directory, recipe, data } = await copyOf(t, name);
  const run = await trainHere(t, { directory, args: ['--resume', '--step=2', ...recipe, ...data] });
  assert.equal((await eventsNamed(run, 'went-back')).length, 1);
  return run;
}

describe('a stored run on jit', () => {
  for (const [name, what] of [
    ['jit/compiled', 'compiled functions'],
    ['jit/wasm-kernels', 'kernels that were left to wasm'],
    ['jit/uncompiled', 'losses that cannot be compiled'],
  ] as const)
    test(`with ${what} repeats its losses and scores`, { skip: longOnly }, async (t) => {
      const run = await repeatLastStep(t, name);
      const former = filesOf(join(stored, name));
      assertEqualWithinRounding(await run.losses(), await former.losses());
      assertEqualWithinRounding(await run.evaluations(), await former.evaluations());
    });

  // The expected values are those of 0.18.0, which had neither fault, from the same checkpoint.
  test('with a wrong gradient and a replaced layer computes rightly from now on', async (t) => {
    const run = await repeatLastStep(t, 'jit/faults');
    const { loss, gradientNorm } = (await run.losses()).at(-1)!;
    const { discriminator, generator } = gradientNorm as Record<string, number>;
    assertEqualWithinRounding(loss, { discriminator: 1.383838, generator: 0.695623 });
    // The generator's gradient is so short that it has to be scaled to be compared.
    assertEqualWithinRounding([discriminator, 1000 * generator!], [0.02330732, 0.01646715]);
  });
});
