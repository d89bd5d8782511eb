/**
 * Today's code resumes the runs that releases made on `jit`, to their own results. Commits 6d613313
 * (0.15.0) and 84d03c83 (`faults`) wrote `test/fixtures/stored-runs/jit`, with these flags for each recipe:
 *
 *     --spawn --workers 1 --backend jit --data ../data --hold-out 0.25 --shards 3 --steps 3
 *     --checkpoint-every 2 --evaluate-every 3 --grid-every 0
 */
import assert from 'node:assert/strict';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { longOnly } from '../support/form.ts';
import { filesOf, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { mayRunUncompiled } from '../support/uncompiled.ts';

const stored = join(root, 'test/fixtures/stored-runs');

async function resultsIn(directory: string): Promise<object> {
  const files = filesOf(directory);
  return {
    weights: (await files.summary()).weightsSha256,
    losses: await files.losses(),
    evaluations: await files.evaluations(),
    pixels: PNG.sync.read(await readFile(join(directory, 'grids/step-000003.png'))).data,
  };
}

describe('a stored run on jit', () => {
  for (const [name, what] of [
    ['compiled', 'compiled functions'],
    ['wasm-kernels', 'kernels that were left to wasm'],
    ['uncompiled', 'losses that cannot be compiled'],
    ['faults', 'a wrong gradient and a replaced layer, of which it is told,'],
  ] as const)
    test(
      `with ${what} resumes to its weights, scores and images`,
      { skip: name !== 'faults' && longOnly },
      async (t) => {
        if (name === 'uncompiled') mayRunUncompiled(t);
        const fixture = join(stored, 'jit', name);
        const directory = join(await temporaryDirectory(t), 'run');
        await cp(fixture, directory, { recursive: true });
        await rm(join(directory, 'grids'), { recursive: true });
        const inputs = ['--recipe', `${fixture}.mjs`, '--data', join(stored, 'data')];
        const args = ['--resume', '--step', '2', ...inputs];
        const run = await trainHere(t, { directory, args });
        assert.equal((await eventsNamed(run, 'went-back')).length, 1);
        assert.match(run.output(), /Evaluation test after step 3/);
        const told =
          /keeps an arithmetic in which .*className .* gives a wrong gradient.* Train a new run/;
        assert.equal(told.test(run.output()), name === 'faults', run.output());
        assert.deepEqual(await resultsIn(directory), await resultsIn(fixture));
      },
    );
});
