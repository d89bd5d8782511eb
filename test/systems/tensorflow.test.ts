/**
 * `lockstep-native` on each system, with nothing but Node on the PATH, and a run on the TensorFlow
 * that it has installed. It downloads.
 */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  bins,
  root,
  type Summary,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { quick } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';
import { timeoutMs, type PlayedSystem, real, startOn, windows } from './systems.ts';

const systems: Record<string, PlayedSystem> = {
  'Windows, under Wine': windows,
  'this system': { ...real, environment: { PATH: '' } },
};
const free = ['--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];

for (const [name, system] of Object.entries(systems)) {
  test(
    `on ${name}, TensorFlow installs, trains, resumes bit-identically and samples`,
    { skip: longOnly || system.skip },
    async (t) => {
      const cwd = join(await temporaryDirectory(t), 'mon café');
      await mkdir(cwd);
      const variables = { LOCKSTEP_NATIVE_DIR: 'là', XDG_CACHE_HOME: join(cwd, 'cache') };
      const run = async (...args: string[]): Promise<string> => {
        const program = await startOn(t, system, args, { cwd, variables });
        assert.equal(
          (await within(program, 'the end', program.exited, timeoutMs)).code,
          0,
          program.output(),
        );
        return program.output();
      };
      const installer = join(root, 'packages/tensorflow/bin/lockstep-native.js');
      assert.match(await run(installer), /^Done: .+ is TensorFlow 2\.21\.0\.$/m);
      assert.match(await run(installer), /^Nothing to do/);

      const train = async (directory: string, ...flags: string[]): Promise<unknown> => {
        assert.match(
          await run(bins.coordinator, ...free, '--spawn', '--run-dir', directory, ...flags),
          /\(TensorFlow\)/,
        );
        return (JSON.parse(await readFile(join(cwd, directory, 'summary.json'), 'utf8')) as Summary)
          .weightsSha256;
      };
      const tiny = ['--recipe', tinyRecipe, ...quick];
      const whole = await train('whole', ...tiny, '--workers', '1', '--steps', '6');
      await train('parts', ...tiny, '--workers', '2', '--steps', '3');
      assert.deepEqual(await train('parts', '--resume', '--steps', '6'), whole);
      await run(bins.coordinator, 'sample', '--run-dir', 'parts', '--count', '4');
      assert.ok(
        (await readdir(join(cwd, 'parts/samples'), { recursive: true })).some((file) =>
          file.endsWith('all.png'),
        ),
      );
    },
  );
}
