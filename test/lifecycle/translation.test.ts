/** Random crops and the partners of unpaired images follow from the seed alone. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { longOnly } from '../support/form.ts';
import { needsSignals, startRun } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { tinyTranslation, writeImagePairs } from '../support/image-pairs.ts';
import { stepsDone } from '../support/scenarios.ts';

describe('image-to-image recipes', { skip: needsSignals }, () => {
  for (const [recipe, data] of [
    ['cyclegan', 'domains'],
    ['pix2pix', 'halves'],
  ] as const)
    test(
      `${recipe} has one worker's weights after three workers, a kill and a resume`,
      { skip: recipe === 'pix2pix' && longOnly },
      async (t) => {
        const folder = await writeImagePairs(t);
        const length = ['--steps', '40', '--checkpoint-every', '4', '--grid-every', '0'];
        const args = [
          '--recipe',
          recipe,
          '--data',
          join(folder, data),
          ...tinyTranslation,
          ...length,
        ];
        const spawned = ['--spawn', '--backend', 'jit', '--workers'];
        const directory = join(folder, 'run');
        const first = await startRun(t, { directory, args: [...args, ...spawned, '3'] });
        await stepsDone(first, 10);
        first.child.kill('SIGKILL');
        await first.exited;
        const second = await startRun(t, { directory, args: ['--resume', ...spawned, '2'] });
        const { weightsSha256 } = await (await trainHere(t, { args })).completed();
        assert.deepEqual((await second.completed()).weightsSha256, weightsSha256);
      },
    );
});
