/**
 * Commands that read a run take the newest one if no `--run-dir` names another, and name those that
 * are near to a mistyped one.
 */
import assert from 'node:assert/strict';
import { cp, mkdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { root, start, temporaryDirectory, tinyRecipe } from '../support/harness.ts';

const alone = ['--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];

test('commands default to the newest checkpointed run, and suggest names for a mistyped one', async (t) => {
  const scratch = await temporaryDirectory(t);
  await cp(join(root, 'test/fixtures/stored-runs/format-2'), join(scratch, 'runs/digits'), {
    recursive: true,
  });
  await utimes(join(scratch, 'runs/digits/config.json'), 1000, 1000);
  await mkdir(join(scratch, 'runs/untrained'));
  await writeFile(join(scratch, 'runs/untrained/config.json'), '{}');
  const ended = async (...args: string[]): Promise<[number | null, string]> => {
    const program = start(t, 'coordinator', args, {}, scratch);
    const { code } = await program.exited;
    return [code, program.output()];
  };

  const [code, exported] = await ended(
    'export',
    '--to',
    'exported',
    '--recipe',
    join(root, 'test/fixtures/stored-runs/recipe.mjs'),
  );
  assert.equal(code, 0, exported);
  assert.match(
    exported,
    /Taking runs\/digits, the newest run with a checkpoint\. runs\/untrained is newer, but has none/,
  );

  const [refused, mistyped] = await ended('export', '--to', 'other', '--run-dir', 'runs/digist');
  assert.deepEqual(
    [refused, /holds no run: .* --run-dir, such as runs\/digits\./.test(mistyped)],
    [2, true],
    mistyped,
  );

  const training = [
    '--recipe',
    tinyRecipe,
    '--steps',
    '1',
    '--spawn',
    '--backend',
    'jit',
    ...alone,
  ];
  const [trained, begun] = await ended('--resume', '--run-dir', 'run/digits', ...training);
  assert.equal(trained, 0, begun);
  assert.match(
    begun,
    /WARN run\/digits holds no run yet: starting a new one, which trains .* Runs with names like it: runs\/digits\./,
  );
});
