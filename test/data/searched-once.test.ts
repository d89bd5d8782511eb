/**
 * Before the first step, each folder of the data is listed once, and the plan that this gives is
 * all that a reader needs. A resume follows the stored spec, and calls no guess.
 */
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import { Session } from 'node:inspector/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join, relative } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { type DataPlan, loadDataset } from '@lockstep/data';
import { silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { buildConfigFile } from '../../packages/coordinator/src/planning/config-file.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import { readRunMetadata } from '../../packages/coordinator/src/planning/run-metadata.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn } from '../support/here.ts';

/** Notes the folders below `root` that this thread lists. */
function watchListings(t: TestContext, root: string): string[] {
  const listed: string[] = [];
  const { readdir } = fs;
  const watched = t.mock.method(fs, 'readdir', (path: string, options: never) => {
    if (path.startsWith(root)) listed.push(relative(root, path));
    return readdir(path, options);
  });
  syncBuiltinESMExports();
  t.after(() => {
    watched.mock.restore();
    syncBuiltinESMExports();
  });
  return listed;
}

const png = PNG.sync.write(new PNG({ width: 16, height: 16 }));
const images = Object.fromEntries(
  ['train/cat/1', 'train/cat/2', 'train/dog/1', 'test/cat/1', 'test/dog/1'].map((name) => [
    `${name}.png`,
    png,
  ]),
);
const captions = Object.fromEntries(
  Object.keys(images).map((name) => [name.replace('.png', '.txt'), 'a small animal']),
);
const table = [
  'area,price',
  ...Array.from({ length: 20 }, (_, row) => `${row * 2.5},${row * 7.5}`),
].join('\n');
const points = npy(
  '<f4',
  [8, 2],
  Float32Array.from({ length: 16 }, (_, index) => index),
);
const story = 'Once upon a time. '.repeat(100);

const kinds: Readonly<
  Record<string, readonly [files: Parameters<typeof writeFiles>[1], ...flags: string[]]>
> = {
  images: [images],
  'images for a classifier': [images, '--recipe', 'small-classifier', '--evaluate-every', '1'],
  'images with captions': [{ ...images, ...captions }],
  tables: [{ 'train/homes.csv': table, 'test/homes.csv': table }, '--evaluate-every', '1'],
  texts: [{ 'train/story.txt': story, 'test/story.txt': story }],
  arrays: [{ 'train/x.npy': points, 'test/x.npy': points }],
  'an archive of arrays': [{ 'all.npz': zipSync({ 'x_train.npy': points, 'x_test.npy': points }) }],
};

/** Runs `work`, and names the functions that it has called to infer, guess or upgrade. */
async function guessesIn<T>(work: () => Promise<T>): Promise<[result: T, guesses: string[]]> {
  const session = new Session();
  session.connect();
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.startPreciseCoverage', { callCount: true });
    // Taking the counts resets them.
    await session.post('Profiler.takePreciseCoverage');
    const result = await work();
    const scripts = (await session.post('Profiler.takePreciseCoverage')).result;
    const called = scripts
      .flatMap(({ functions }) => functions)
      .filter(({ ranges }) => ranges[0]!.count > 0)
      .map(({ functionName }) => functionName);
    return [result, called.filter((name) => /^(infer|guess|upgrade)[A-Z]/.test(name))];
  } finally {
    session.disconnect();
  }
}

describe('data discovery', () => {
  for (const [kind, [files, ...flags]] of Object.entries(kinds))
    test(`${kind}: lists each folder only once`, async (t) => {
      const folder = await temporaryDirectory(t);
      const data = join(folder, 'data');
      cacheIn(t, folder);
      await writeFiles(data, files);
      const listed = watchListings(t, data);
      const options = resolveOptions(
        await parseCommandLine([
          '--data',
          data,
          '--batch-size',
          '2',
          '--shards',
          '1',
          '--steps',
          '1',
          ...flags,
        ]),
        undefined,
      );
      const prepared = await planRun(options, { devices: 'cpu', log: silentLogger });
      await prepared.close();
      assert.ok(listed.includes(''));
      assert.deepEqual(listed, [...new Set(listed)]);

      listed.length = 0;
      const plan = JSON.parse(JSON.stringify(prepared.plan.request)) as DataPlan;
      const training = await loadDataset(plan);
      const heldOut = await loadDataset({ ...plan, split: 'test' });
      assert.deepEqual(
        [training.computeSha256(), heldOut.count > 0, listed],
        [prepared.dataset.sha256, true, []],
      );
      for (const dataset of [training, heldOut]) dataset.close();
    });

  for (const [kind, [files, ...flags]] of Object.entries(kinds))
    test(`${kind}: a resume infers nothing again`, async (t) => {
      const folder = await temporaryDirectory(t);
      const data = join(folder, 'data');
      cacheIn(t, folder);
      await writeFiles(data, files);
      const small = ['--batch-size', '2', '--shards', '1', '--steps', '1'];
      const typed = await parseCommandLine(['--data', data, ...small, ...flags]);
      const options = resolveOptions(typed, undefined);
      const context = { devices: 'cpu', log: silentLogger } as const;
      const [begun, atFirst] = await guessesIn(() => planRun(options, context));
      await begun.close();
      assert.ok(atFirst.includes('inferSpec'), 'a new run is seen to guess');

      const identity = { runId: 'run', initialSha256: undefined };
      const config = JSON.parse(JSON.stringify(buildConfigFile(options, begun, identity)));
      const stored = readRunMetadata(config);
      const [resumed, again] = await guessesIn(() =>
        planRun({ ...options, ...config }, { ...context, stored }),
      );
      await resumed.close();
      assert.deepEqual([again, resumed.dataset.sha256], [[], begun.dataset.sha256]);
    });
});
