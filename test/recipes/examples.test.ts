/**
 * The examples on data that they make themselves: a few steps, on wasm, with the same bits for one
 * and for two workers.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Finished, root } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { longOnly } from '../support/form.ts';

for (const [recipe, data, says] of [
  ['colour-vae.mjs', 'shapes-data.mjs', /shapes-data\.mjs: image 16 x 16 x 3 uint8, label uint8/],
  ['waves.mjs', 'waves-data.mjs', /waves-data\.mjs: wave 25 float32/],
] as const) {
  test(
    `the example ${recipe} trains on ${data}`,
    { skip: recipe === 'waves.mjs' && longOnly },
    async (t) => {
      const example = (name: string): string => join(root, 'examples', name);
      const common = ['--recipe', example(recipe), '--data', example(data)];
      const train = (workers: string): Promise<Finished> =>
        trainHere(t, {
          args: [...common, '--workers', workers, '--batch-size', '8', '--steps', '3'],
        });
      const one = await train('1');
      const two = await train('2');
      const alone = await one.completed();
      const together = await two.completed();
      assert.match(one.output(), says);
      assert.deepEqual(together.weightsSha256, alone.weightsSha256);
      assert.deepEqual(await two.losses(), await one.losses());
    },
  );
}
