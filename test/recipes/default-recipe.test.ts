/**
 * Runs without `--recipe`: their size on each kind of device, and the commands that were written
 * when `gan` was the default.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { type DeviceKind, silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import {
  type Base,
  resolveOptions,
} from '../../packages/coordinator/src/options/resolve-options.ts';
import { buildConfigFile } from '../../packages/coordinator/src/planning/config-file.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import { readRunMetadata } from '../../packages/coordinator/src/planning/run-metadata.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { fewDigits } from '../support/few-digits.ts';

/** Plans a new run. Returns its size, and its config.json. */
async function plan(args: string[], devices: DeviceKind, base?: Base) {
  const options = resolveOptions(await parseCommandLine(args), base);
  const prepared = await planRun(options, { devices, log: silentLogger });
  await prepared.close();
  JSON.stringify(prepared.plan, (key, value: unknown) => {
    const isPlain =
      Object(value) !== value || Array.isArray(value) || value!.constructor === Object;
    assert.ok(isPlain, `${key} of the plan is plain data`);
    return value;
  });
  const file = JSON.parse(
    JSON.stringify(buildConfigFile(options, prepared, { runId: 'run', initialSha256: undefined })),
  ) as Base['file'];
  const { recipe, batchSize } = prepared.plan.run;
  return {
    size: { recipe: recipe.name, batchSize, ...recipe.given!.settings },
    config: { path: 'config.json', file },
  };
}

const small = {
  recipe: 'conv-gan',
  batchSize: 128,
  width: 16,
  depth: 1,
  decay: true,
  classes: true,
};
const large = { ...small, batchSize: 8192, width: 32 };

const train = (t: TestContext, ...args: string[]): Promise<Finished> =>
  trainHere(t, {
    args: [...args, '--steps', '1', '--batch-size', '8', '--shards', '2'],
    inherits: true,
  });

describe('default recipe', () => {
  test('uses a larger model and batch on GPUs unless flags override them', async () => {
    assert.deepEqual((await plan([], 'cpu')).size, small);
    assert.deepEqual((await plan([], 'gpu')).size, large);
    assert.deepEqual((await plan(['--set', 'width=8'], 'gpu')).size, { ...large, width: 8 });
    assert.deepEqual((await plan(['--batch-size', '128'], 'gpu')).size, {
      ...large,
      batchSize: 128,
    });
  });

  test('--config keeps the model size on any device, and the first command resumes it', async () => {
    const { size, config } = await plan(['--set', 'depth=2'], 'gpu');
    assert.deepEqual((await plan([], 'cpu', config)).size, size);
    const resumed = async (setting: string) =>
      resolveOptions(await parseCommandLine(['--resume', '--set', setting]), config).set;
    assert.deepEqual(await resumed('depth=2'), ['width=32', 'depth=2']);
    await assert.rejects(resumed('depth=3'), /--set cannot change/);
  });

  test('--init-from selects the recipe that trained the weights, gan or conv-gan', async (t) => {
    for (const recipe of ['gan', 'conv-gan']) {
      const { directory } = await train(t, ...fewDigits, '--recipe', recipe);
      for (const source of [
        directory,
        `generator=${join(directory, 'model/generator/model.json')}`,
      ]) {
        const next = await train(t, ...fewDigits, '--init-from', source);
        assert.equal((await next.summary()).recipe, recipe, source);
      }
    }
  });

  test("the documented flags reproduce the weights of 0.9.0's default", async (t) => {
    const flags = '--set depth=0 decay=false classes=false';
    assert.ok((await readFile(join(root, 'CHANGELOG.md'), 'utf8')).includes(flags));
    const run = await trainHere(t, {
      args: `${flags} --backend wasm --steps 4 --batch-size 8 --shards 2`.split(' '),
      inherits: true,
    });
    // As 0.9.0 wrote them, without --set.
    assert.deepEqual((await run.summary()).weightsSha256, {
      generator: 'ab9eaf6a51124747835b5b251b90cc6ad3a4347cd10cd6a7213e5b5d70ea61d3',
      discriminator: '8484f523af17d5e0178c665cd4a3f32ed9b55ce4a79cb939253a8e6a42337480',
    });
  });

  test('a private run uses gan, whose per-sample clipping is fast', async (t) => {
    const run = await train(t, '--epsilon', '3');
    assert.equal((await run.summary()).recipe, 'gan');
    assert.doesNotMatch(run.output(), /one sample at a time/);
  });

  test('describes floats as images only to recipes that read pixels', async (t) => {
    const directory = await temporaryDirectory(t);
    const pixels = Float32Array.from({ length: 300 * 64 }, (_, index) => index % 17);
    const labels = Int32Array.from({ length: 300 }, (_, index) => index % 3);
    await writeFiles(directory, {
      'x.npy': npy('<f4', [300, 8, 8], pixels),
      'y.npy': npy('<i4', [300], labels),
    });
    const given = async (...args: string[]) => {
      const { size, config } = await plan(['--data', directory, ...args], 'cpu');
      const { data } = readRunMetadata(config.file).given!;
      return [size.recipe, (data['x'] ?? data.image).shape, data.label.classes];
    };
    assert.deepEqual(await given(), ['conv-gan', [8, 8, 1], 3]);
    assert.deepEqual(await given('--recipe', 'vae'), ['vae', [8, 8, 1], 1]);
    assert.deepEqual(await given('--recipe', 'points'), ['points', [8, 8], 1]);
  });

  test('images of 784 pixels train in any shape, and without a warning', async (t) => {
    for (const shape of [[784], [28, 28], [14, 56], [14, 14, 4]]) {
      const directory = await temporaryDirectory(t);
      const pixels = Uint8Array.from({ length: 40 * 784 }, (_, index) => index % 251);
      await writeFiles(directory, { 'image.npy': npy('|u1', [40, ...shape], pixels) });
      const run = await train(t, '--data', directory);
      assert.equal((await run.summary()).recipe, 'conv-gan', shape.join());
      assert.doesNotMatch(await readFile(join(run.directory, 'coordinator.log'), 'utf8'), /WARN/);
    }
  });
});
