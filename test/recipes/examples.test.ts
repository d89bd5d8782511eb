/**
 * The examples on data that they make themselves: a few steps, on jit, with the same bits for one
 * and for two workers.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Finished, root } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { longOnly } from '../support/form.ts';
import { writeRecipeData } from '../support/recipe-data.ts';
import { sample } from '../../packages/coordinator/src/commands/sampling/sample.ts';
import { format, scene, times } from '../../packages/data/src/media/video/testing.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { video } from '../../packages/outputs/src/video/index.ts';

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

test(
  'the example next-frames.mjs fills a hole without looking into it',
  { skip: longOnly },
  async (t) => {
    const { folder, argsOf } = await writeRecipeData(t);
    const { directory } = await trainHere(t, {
      args: [
        '--recipe',
        join(root, 'examples/next-frames.mjs'),
        ...argsOf('--data clips --steps 3 --grid-every 0'),
      ],
    });
    const gifOf = async (clip: ArrayLike<number>): Promise<Uint8Array> =>
      (await video.encode(Uint8Array.from(clip), format)).bytes;
    const moving = Uint8Array.from(scene(times(8)));
    const half = moving.length / 2;
    await writeFiles(folder, {
      'moving.gif': await gifOf(moving),
      'blanked.gif': await gifOf(moving.slice().fill(0, half)),
      'mask.gif': await gifOf(new Uint8Array(moving.length).fill(255, half)),
    });
    const filled = async (name: string, ...flags: string[]): Promise<Buffer> => {
      const to = join(folder, `${name}-${flags.length}`);
      const from = ['--from', join(folder, `${name}.gif`), ...flags];
      await sample([directory, ...from, '--count', '1', '--to', to, '--log-level', 'error']);
      return readFile(join(to, '0.png'));
    };
    const mask = ['--mask', join(folder, 'mask.gif')];
    const predicted = await filled('moving', ...mask);
    assert.deepEqual(await filled('blanked', ...mask), predicted);
    assert.notDeepEqual(await filled('moving'), predicted);
  },
);
