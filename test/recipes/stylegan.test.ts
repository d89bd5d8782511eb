/**
 * The promise for `stylegan`, across the end of its warm start; and what `coordinator sample`
 * writes of its styles.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { framesPerLeg } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { refusal, startRun, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { awaitCrash, crashing } from '../support/scenarios.ts';
import { tinyStylegan } from '../support/tiny-stylegan.ts';

describe('StyleGAN runs', () => {
  test('a run killed in the warm start resumes bit-identically with more workers', async (t) => {
    const warmStart = 24;
    const args = [
      ...(await tinyStylegan(t)),
      '--set',
      `warmStart=${warmStart}`,
      '--steps',
      String(warmStart + 2),
    ];
    const directory = join(await temporaryDirectory(t), 'run');
    const killed = await startRun(t, {
      directory,
      args: [...args, '--spawn', '--backend', 'jit', '--workers', '2', '--checkpoint-every', '2'],
      environment: crashing,
    });
    await awaitCrash(killed);

    const resumed = await trainHere(t, {
      directory,
      args: ['--resume', '--workers', '3', '--checkpoint-every', '0'],
      skipsPreviews: true,
    });
    const alone = await trainHere(t, { args });
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await alone.completed()).weightsSha256,
    );
    assert.deepEqual(await resumed.losses(), await alone.losses());
    assert.doesNotMatch(alone.output(), /WARN(?!.*too few training images)/);

    const sample = (...more: string[]) =>
      refusal(t, 'coordinator', ['sample', '--run-dir', directory, '--backend', 'jit', ...more]);
    const made = async (folder: string, name: string): Promise<Buffer> =>
      readFile(join(directory, 'samples', `step-000026-seed-0-${folder}`, name));
    await t.test('sample --path writes an animation of all frames', async () => {
      assert.equal((await sample('--path', '2', '--truncation', '0.5', '--class', 'dog')).code, 0);
      const animation = await made('dog-truncation-0.5-path-2', 'path.png');
      assert.equal(animation.readUInt32BE(animation.indexOf('acTL') + 4), 2 * framesPerLeg);
      assert.deepEqual(
        PNG.sync.read(animation).data,
        PNG.sync.read(await made('dog-truncation-0.5-path-2', '00.png')).data,
      );
    });
    await t.test('sample --mix writes a style-mixing grid and rejects --count', async () => {
      assert.equal((await sample('--mix', '2')).code, 0);
      assert.equal(PNG.sync.read(await made('mix-2', 'mix.png')).width, 3 * (2 * 16 + 2) + 2);
      assert.match(
        (await sample('--mix', '2', '--count', '4')).output,
        /--mix and --count both say which images/,
      );
    });
  });
});
