/**
 * Today's code resumes the runs of releases to their weights. Bits on `wasm` are the same everywhere,
 * so those runs are stored. Native bits depend on the processor, so the last release trains here.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { unzipSync } from 'fflate';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { standIn, withoutCuda } from '../gpu/stand-in/stand-in.ts';
import { fewDigits } from '../support/few-digits.ts';
import { longOnly } from '../support/form.ts';
import {
  filesOf,
  root,
  type RunArguments,
  startRun,
  temporaryDirectory,
} from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { tinyTranslation, writeImagePairs } from '../support/image-pairs.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { nativeStore, requireBuild } from '../support/tensorflow.ts';
import { tinyStylegan } from '../support/tiny-stylegan.ts';
import { buildLastRelease, lastRelease, releases } from './releases.ts';

const stored = join(root, 'test/fixtures/stored-runs');
const timeoutMs = 600_000;
const words = (line: string): string[] => line.split(' ');
const threeSteps = words(
  '--spawn --workers 1 --steps 3 --checkpoint-every 2 --grid-every 0 --worker-timeout 600',
);

/** Has today's code compute the last step of a finished run again, and compares the results. */
async function assertResumes(
  t: TestContext,
  train: typeof trainHere,
  options: RunArguments & { readonly directory: string },
): Promise<void> {
  const files = filesOf(options.directory);
  const { weightsSha256 } = await files.summary();
  const losses = await files.losses();
  const run = await train(t, { ...options, args: ['--resume', '--step', '2', ...options.args] });
  assert.deepEqual((await run.completed()).weightsSha256, weightsSha256);
  assert.deepEqual(await run.losses(), losses);
  assert.equal((await eventsNamed(run, 'went-back')).length, 1);
}

interface NativeRun {
  readonly recipe: string;
  readonly flags: (t: TestContext) => Promise<string[]>;
  /** The backends of the short form. The long one has both. */
  readonly backends: readonly string[];
}

const nativeRuns: readonly NativeRun[] = [
  {
    recipe: 'conv-gan',
    flags: async () => [...fewDigits, ...words('--batch-size 6 --shards 3')],
    backends: ['tensorflow', 'cuda'],
  },
  {
    recipe: 'pix2pix',
    flags: async (t) => [...tinyTranslation, '--data', join(await writeImagePairs(t), 'halves')],
    backends: ['tensorflow'],
  },
  { recipe: 'stylegan', flags: tinyStylegan, backends: [] },
];

describe('runs of releases', () => {
  for (const { version } of releases)
    test(`the stored run of ${version} resumes to its weights`, async (t) => {
      const scratch = await temporaryDirectory(t);
      cacheIn(t, scratch);
      await writeFiles(scratch, unzipSync(await readFile(join(stored, 'sample-files/data.zip'))));
      const recipe = join(stored, 'sample-files/images.mjs');
      const args = ['--recipe', recipe, '--data', join(scratch, 'images')];
      const fixture = join(stored, 'releases', version);
      if (process.env['UPDATE_GOLDEN'] === '1' && !existsSync(fixture)) {
        assert.equal(version, lastRelease.version);
        const bin = await buildLastRelease(t);
        if (bin === undefined) return;
        const run = await startRun(t, { bin, args: [...args, ...threeSteps, '--backend', 'wasm'] });
        await run.completed();
        await rm(join(run.directory, 'coordinator.log'));
        await cp(run.directory, fixture, { recursive: true });
      }
      const directory = join(scratch, 'run');
      await cp(fixture, directory, { recursive: true });
      await assertResumes(t, trainHere, { directory, args });
    });

  test('native runs of the last release resume to its weights', async (suite) => {
    const bin = requireBuild(suite) ? await buildLastRelease(suite) : undefined;
    if (bin === undefined) return;
    for (const { recipe, flags, backends } of nativeRuns)
      for (const backend of ['tensorflow', 'cuda']) {
        const isOnGpu = backend === 'cuda';
        const skip = (!backends.includes(backend) && longOnly) || (isOnGpu && withoutCuda);
        await suite.test(`${recipe} on ${backend}`, { skip }, async (t) => {
          const environment = {
            LOCKSTEP_NATIVE_DIR: nativeStore,
            ...(isOnGpu && (await standIn(await temporaryDirectory(t), { computes: true }))),
          };
          const args = [
            ...(await flags(t)),
            ...threeSteps,
            '--recipe',
            recipe,
            '--backend',
            backend,
          ];
          const run = await startRun(t, { bin, args, environment, timeoutMs });
          await run.completed();
          const { directory } = run;
          await assertResumes(t, startRun, { directory, args: [], environment, timeoutMs });
        });
      }
  });
});
