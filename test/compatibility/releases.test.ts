/**
 * Today's code beside the real releases, built from their commits. It resumes their native runs, which
 * cannot be stored since their bits depend on the processor. It never computes together with them.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { standIn, withoutCuda } from '../gpu/stand-in/stand-in.ts';
import { writeTinyRun } from '../histories/tiny-run.ts';
import { fewDigits } from '../support/few-digits.ts';
import { isLong, longOnly } from '../support/form.ts';
import {
  bins,
  filesOf,
  launch,
  type Line,
  root,
  type RunArguments,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { tinyTranslation, writeImagePairs } from '../support/image-pairs.ts';
import { usualBackend } from '../support/numerics.ts';
import { startObjectStore } from '../support/object-store.ts';
import { eventsNamed, quick } from '../support/scenarios.ts';
import { nativeStore, requireBuild } from '../support/tensorflow.ts';
import { tinyStylegan } from '../support/tiny-stylegan.ts';
import { buildRelease, previousRelease, type Release, releases } from './releases.ts';
import { assertEqualWithinRounding } from './rounding.ts';
import { runCommand } from './stored-results.ts';
import { copyOf, filesIn } from './stored-runs.ts';

const timeoutMs = 600_000;
const words = (line: string): string[] => line.split(' ');
const threeSteps = words(
  '--spawn --workers 1 --steps 3 --checkpoint-every 2 --grid-every 0 --worker-timeout 600',
);

/** The release whose bits today's code still has, if there is one (reference-runs.test.ts). */
const { sameBitsAs } = JSON.parse(
  readFileSync(join(root, 'test/fixtures/reference-runs.json'), 'utf8'),
) as { sameBitsAs: string | null };

/** Has today's code compute the last step of a finished run again, and compares the results. */
async function assertResumes(
  t: TestContext,
  release: Release,
  options: Omit<RunArguments, 'args'> & { readonly directory: string },
): Promise<void> {
  const files = filesOf(options.directory);
  const { weightsSha256 } = await files.summary();
  const losses = await files.losses();
  const run = await startRun(t, { ...options, args: ['--resume', '--step', '2'] });
  const summary = await run.completed();
  assert.equal((await eventsNamed(run, 'went-back')).length, 1);
  // The later phases follow an update, whose gradient may have been corrected.
  const firstLossesOf = (lines: Line[]) =>
    lines.map(({ loss }) => Object.values(loss as object)[0]);
  assertEqualWithinRounding(firstLossesOf(await run.losses()), firstLossesOf(losses));
  if (release.version !== sameBitsAs) return;
  assert.deepEqual(summary.weightsSha256, weightsSha256);
  assert.deepEqual(await run.losses(), losses);
}

interface NativeRun {
  readonly recipe: string;
  readonly flags: (t: TestContext) => Promise<string[]>;
  /** The backends of the short form. The long one has all. */
  readonly backends: readonly string[];
}

const nativeRuns: readonly NativeRun[] = [
  {
    recipe: 'conv-gan',
    flags: async () => [...fewDigits, ...words('--batch-size 6 --shards 3')],
    backends: ['jit', 'tensorflow', 'cuda'],
  },
  {
    recipe: 'pix2pix',
    flags: async (t) => [...tinyTranslation, '--data', join(await writeImagePairs(t), 'halves')],
    backends: [],
  },
  { recipe: 'stylegan', flags: tinyStylegan, backends: [] },
];

/** The release goes back in a mirrored run. Today's code gets the same command, at home and from the bucket. */
async function assertKeepsRollback(t: TestContext, bin: string): Promise<void> {
  const { environment, objects, close } = await startObjectStore();
  t.after(close);
  const folder = await temporaryDirectory(t);
  const train = async (name: string, args: string[], program?: { bin: string }) => {
    const run = await startRun(t, {
      ...program,
      directory: join(folder, name),
      args,
      environment,
      timeoutMs,
    });
    await run.completed();
    return run;
  };
  const tiny = await writeTinyRun(folder);
  const mirror = '--mirror-to=s3://bucket/run';
  const back = [...tiny, ...words('--resume --step 2 --learning-rate 0.001')];
  await train('run', [...tiny, ...threeSteps, '--backend', 'wasm', mirror], { bin });
  await train('run', [...back, '--steps=4'], { bin });
  for (const name of ['copy', 'untouched'])
    await cp(join(folder, 'run'), join(folder, name), { recursive: true });
  assert.match((await train('copy', back)).output(), /is a copy of/);
  assert.match((await train('run', back)).output(), /goes on from step 4[^]*The run is in s3/);
  const restored = await train('restored', [...back, '--steps=6', mirror]);
  assert.match(restored.output(), /goes on from step 4/);
  assert.ok(objects.has('run/checkpoints/step-000006/checkpoint.json'));
  const expected = await train('untouched', [...tiny, '--resume', '--steps=6'], { bin });
  assertEqualWithinRounding(await restored.losses(), await expected.losses());
}

/** Up to 0.19.0, the generator of `gan-seed` had no moving average of its weights. */
async function assertGainsAverage(t: TestContext, bin: string): Promise<void> {
  const flags = words('--recipe gan-seed --backend wasm --batch-size 4 --shards 1');
  const former = await startRun(t, {
    bin,
    args: [...fewDigits, ...threeSteps, ...flags],
    timeoutMs,
  });
  await former.completed();
  const { directory } = former;
  const to = await temporaryDirectory(t);
  await runCommand(t, bins.coordinator, [
    'sample',
    '--run-dir',
    directory,
    '--to',
    to,
    '--count=2',
  ]);
  const run = await trainHere(t, { directory, args: ['--resume', '--steps=4'] });
  assert.deepEqual(Object.keys((await run.completed()).averageSha256 ?? {}), ['generator']);
}

/** The oldest native runs say nothing of how they compute. 0.13.0 can still write their checkpoints. */
async function assertResumesOldestNativeRun(t: TestContext, bin: string): Promise<void> {
  const environment = { LOCKSTEP_NATIVE_DIR: nativeStore };
  const args = [...threeSteps, ...words('--backend tensorflow --arithmetic 1')];
  const run = await startRun(t, { bin, args, environment, timeoutMs });
  await run.completed();
  const path = join(run.directory, 'config.json');
  const config = JSON.parse(await readFile(path, 'utf8')) as object;
  await writeFile(path, JSON.stringify({ ...config, arithmetic: undefined }));
  await assertResumes(t, releases[0], { directory: run.directory, environment, timeoutMs });
}

/**
 * Starts a run with one coordinator, and the worker of the release of the other. An old worker has
 * no default key, so only without keys does it come as far as the versions.
 */
async function assertWorkerIsRefused(t: TestContext, bin: string, other: string): Promise<void> {
  const run = await startRun(t, { bin, args: [...quick, '--insecure'], timeoutMs });
  const flags = ['--connect', await run.endpoint(), '--backend', 'wasm', '--recipe', tinyRecipe];
  const program = join(other, '../../../worker/bin/worker.js');
  const worker = launch(t, [process.execPath, program, ...flags]);
  assert.equal((await within(worker, 'its end', worker.exited)).code, 16, worker.output());
  assert.match(worker.output(), /The worker has Lockstep .*, and the coordinator has Lockstep/);
  assert.deepEqual(await eventsNamed(run, 'worker-joined'), []);
  assert.equal(run.child.exitCode, null);
}

/**
 * 0.18.0 would take a run without `arithmetic` for one of its oldest, and train it on with every fault
 * of that time. So it must stop at the run, which must then go on with today's code.
 */
async function assertRefusesRun(
  t: TestContext,
  bin: string,
  directory: string,
  inputs: readonly string[],
): Promise<void> {
  const contentOf = async () =>
    [...(await filesIn(directory))].filter(([path]) => path !== 'coordinator.log');
  const before = await contentOf();
  const args = ['--resume', '--steps=6', ...inputs];
  const old = await startRun(t, { bin, directory, args: [...args, '--spawn'] });
  assert.notEqual((await within(old, 'its end', old.exited)).code, 0, old.output());
  assert.match(old.output(), /version of Lockstep|newer/);
  assert.deepEqual(await contentOf(), before);
  assert.equal((await (await trainHere(t, { directory, args })).completed()).steps, 6);
}

async function testRefusedRuns(suite: TestContext, bin: string): Promise<void> {
  await suite.test("it refuses a run of today's code, and leaves it whole", async (t) => {
    const tiny = await writeTinyRun(await temporaryDirectory(t));
    const run = await trainHere(t, { args: [...tiny, ...threeSteps, '--backend', 'wasm'] });
    await assertRefusesRun(t, bin, run.directory, tiny);
  });
  // Checkpoints that it can read are still there, and it must not go back to them.
  await suite.test("it refuses its own run after today's code has resumed it", async (t) => {
    const { directory, recipe, data } = await copyOf(t, 'releases/0.18.0');
    await trainHere(t, { directory, args: ['--resume', '--steps=4', ...recipe, ...data] });
    await assertRefusesRun(t, bin, directory, [...recipe, ...data]);
  });
}

async function testNativeRuns(suite: TestContext, release: Release, bin: string): Promise<void> {
  for (const { recipe, flags, backends } of nativeRuns)
    for (const backend of ['jit', 'tensorflow', 'cuda']) {
      // The stored runs have `jit` within rounding. Here it is for its bits.
      if (backend === 'jit' && (release.version !== sameBitsAs || usualBackend() !== 'jit'))
        continue;
      const isOnGpu = backend === 'cuda';
      const isShort = backends.includes(backend) && release === previousRelease;
      const skip = (!isShort && longOnly) || (isOnGpu && withoutCuda);
      await suite.test(`its run of ${recipe} on ${backend} resumes`, { skip }, async (t) => {
        if (backend !== 'jit' && !requireBuild(t)) return;
        const environment = {
          LOCKSTEP_NATIVE_DIR: nativeStore,
          ...(isOnGpu && (await standIn(await temporaryDirectory(t), { computes: true }))),
        };
        const args = [...(await flags(t)), ...threeSteps, '--recipe', recipe, '--backend', backend];
        const run = await startRun(t, { bin, args, environment, timeoutMs });
        await run.completed();
        await assertResumes(t, release, { directory: run.directory, environment, timeoutMs });
      });
    }
}

describe('releases', () => {
  // The first release recorded rollbacks in another way.
  const lastWithSwitches = releases.find(({ version }) => version === '0.18.0')!;
  for (const release of isLong
    ? releases
    : new Set([releases[0], lastWithSwitches, previousRelease]))
    test(release.version, async (suite) => {
      const bin = await buildRelease(suite, release);
      if (bin === undefined) return;
      if (release === releases[0]) {
        await suite.test('its mirrored run that has gone back resumes', (t) =>
          assertKeepsRollback(t, bin),
        );
        await suite.test('a native run in the oldest form resumes', async (t) => {
          if (requireBuild(t)) await assertResumesOldestNativeRun(t, bin);
        });
      }
      if (release === lastWithSwitches) {
        await testRefusedRuns(suite, bin);
        await suite.test('its gan-seed samples, and resumes with a moving average', (t) =>
          assertGainsAverage(t, bin),
        );
      }
      if (release === previousRelease) {
        await suite.test("today's coordinator refuses its worker", (t) =>
          assertWorkerIsRefused(t, bins.coordinator, bin),
        );
        await suite.test("its coordinator refuses today's worker", (t) =>
          assertWorkerIsRefused(t, bin, bins.coordinator),
        );
      }
      await testNativeRuns(suite, release, bin);
    });
});
