/**
 * Music, sound and video from their folders to their files, with equal bits for any number of
 * workers, through kill -9 and a resume.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { describeData } from '@lockstep/data';
import { media } from '../../packages/data/src/media/kinds.ts';
import { mediaOutputs } from '../../packages/outputs/src/media-outputs.ts';
import { isLong } from '../support/form.ts';
import { eventually, start, startRun, within } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { writeRecipeData } from '../support/recipe-data.ts';

const allMedia = media.map((medium) => ({
  ...medium,
  ...mediaOutputs.find(({ kind }) => kind === medium.kind)!,
}));

const shape = '--schedule-steps 100 --batch-size 3 --shards 3 --grid-every 0'.split(' ');

async function command(t: TestContext, args: readonly string[], code = 0): Promise<string> {
  const program = start(t, 'coordinator', args);
  assert.equal((await program.exited).code, code, program.output());
  return program.output();
}

describe('training on media', () => {
  for (const { kind, defaultRecipe, previewEnding, nouns } of allMedia)
    test(kind, async (t) => {
      const { folder, argsFor } = await writeRecipeData(t);
      const args = [...argsFor(defaultRecipe), ...shape];
      const directory = join(folder, 'run');
      const data = args[args.indexOf('--data') + 1]!;
      const spawned = [
        '--spawn',
        '--backend',
        'jit',
        '--workers',
        isLong ? '2' : '1',
        '--checkpoint-every',
        '1',
        '--steps',
        '100000',
      ];
      const killed = await startRun(t, {
        directory,
        args: [...args, '--recipe', defaultRecipe, ...spawned],
      });
      const checkpoints = (): Promise<string[]> =>
        readdir(join(directory, 'checkpoints')).catch(() => []);
      await eventually(killed, 'a checkpoint', async () =>
        (await checkpoints()).some((name) => /^step-0*[1-9]\d*$/.test(name)),
      );
      killed.child.kill('SIGKILL');
      await within(killed, 'its end', killed.exited);
      const steps = ['--steps', String((await killed.losses()).length + (isLong ? 4 : 2))];
      const resumed = await trainHere(t, {
        directory,
        args: ['--resume', '--workers', isLong ? '3' : '2', '--checkpoint-every', '0', ...steps],
        skipsPreviews: true,
      });
      const alone = await trainHere(t, {
        args: [...args, ...steps],
        inherits: true,
        skipsFingerprint: true,
      });

      await t.test(
        'a run that is killed, and resumed with more workers, gives the weights of one worker',
        async () => {
          assert.equal((await alone.completed()).recipe, defaultRecipe);
          assert.deepEqual(
            (await resumed.completed()).weightsSha256,
            (await alone.completed()).weightsSha256,
          );
          assert.deepEqual(await resumed.losses(), await alone.losses());
          assert.deepEqual(await resumed.evaluations(), await alone.evaluations());
        },
      );

      const run = ['--run-dir', alone.directory];
      await t.test(
        "sample writes files of the training data's type, even without the data",
        async () => {
          const to = join(folder, 'samples');
          await rename(data, `${data}-gone`);
          await command(t, ['sample', ...run, '--count', '1', '--to', to]);
          await rename(`${data}-gone`, data);
          const names = await readdir(to);
          for (const name of ['0.png', 'all.png', `all.${previewEnding}`])
            assert.ok(names.includes(name), names.join());
          assert.equal(
            (await describeData(to, { exclude: '*.png,all.*' })).why,
            `1 ${nouns.source}`,
          );
          assert.match(
            await command(t, ['sample', ...run, '--prompt', 'a tune'], 2),
            /--prompt does not apply to the \w+ that the recipe/,
          );
        },
      );

      await t.test("inspect writes the model's inputs as viewable and playable files", async () => {
        const output = await command(t, [
          'inspect',
          ...run,
          '--count',
          '2',
          '--out',
          join(folder, 'seen.png'),
        ]);
        assert.match(output, /\nRead: \d+ [\w ]+ as \d+ samples/);
        assert.ok((await readFile(join(folder, `seen.${previewEnding}`))).length > 0);
      });
    });
});
