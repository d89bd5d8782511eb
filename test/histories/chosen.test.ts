/** Histories that a draw seldom finds, or whose outcome a repeat cannot judge. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { after, describe, test, type TestContext } from 'node:test';
import { type Finished, refusal, startRun, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { assertFilesAreListed } from '../support/listed-files.ts';
import { wasm } from '../support/numerics.ts';
import { startObjectStore } from '../support/object-store.ts';
import { spawnOne } from '../support/scenarios.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { filesIn, linkFolder, objectsIn, only, readJson, savedSteps } from './stored.ts';
import { type RecipeFeatures, writeTinyRun } from './tiny-run.ts';

const store = await startObjectStore();
Object.assign(process.env, store.environment);
after(store.close);
const mirror = '--mirror-to=s3://bucket/run';

async function setUp(t: TestContext, features?: RecipeFeatures) {
  const folder = await temporaryDirectory(t);
  store.objects.clear();
  cacheIn(t, join(folder, 'cache'));
  const train = (directory: string, args: string[], onStep?: (steps: number) => void) =>
    trainHere(t, {
      backendOf: wasm,
      directory,
      args,
      inherits: true,
      skipsFingerprint: true,
      stopsAfter: (steps) => (onStep?.(steps), false),
    });
  return {
    run: join(folder, 'run'),
    next: join(folder, 'next'),
    tiny: await writeTinyRun(folder, features),
    train,
  };
}

const ratesOf = async (run: Finished) =>
  (await run.losses()).map((line) => Object.values(line['learningRate']!) as number[]);

describe('chosen histories', { concurrency: false }, () => {
  test('a factor keeps the ratio of the rates, and a continuation begins with it', async (t) => {
    const optimizer = "reduceOnPlateau: { metric: 'test/loss', patience: 1, factor: 0.5 }";
    const { run, next, tiny, train } = await setUp(t, { optimizer });
    await train(run, [...tiny, '--steps=1', '--evaluate-every=2']);
    const rates = await ratesOf(
      await train(run, ['--resume', '--steps=14', '--learning-rate-factor=0.5']),
    );
    assert.deepEqual(rates.slice(0, 2), [
      [0.01, 0.04],
      [0.005, 0.02],
    ]);
    assert.ok(rates.at(-1)![1]! < 0.02, 'the plateau has lowered a rate');
    const goOn = ['--config', join(run, 'config.json'), '--init-from', run, '--init-optimizer'];
    await train(next, [...goOn, '--steps=3']);
    const restored = await train(next, ['--resume', '--steps=4', '--learning-rate-factor=1']);
    assert.deepEqual(await ratesOf(restored), [rates[1], rates[1], rates[1], rates[0]]);
  });

  test('a dry run says what would be set aside, and a mirror can be turned off', async (t) => {
    const { run, tiny, train } = await setUp(t);
    await train(run, [...tiny, '--steps=4', '--checkpoint-every=2', mirror]);
    const [files, objects] = [filesIn(run), objectsIn(store)];
    const { output } = await refusal(t, 'coordinator', ['--resume', run, '--step=2', '--dry-run']);
    assert.match(
      output,
      /from step-000002 .* set aside in \S+1-step-000004\. s3:\S+ would go back to step 2/,
    );
    assert.deepEqual(filesIn(run), files);
    await train(run, ['--resume', '--step=2', '--mirror-to=none']);
    await train(run, ['--resume', '--steps=5']);
    const aside = await train(join(run, 'set-aside/1-step-000004'), ['--resume']);
    assert.match(aside.output(), /whose mirror is s3:..bucket.run, so it trains without a mirror/);
    assert.deepEqual(objectsIn(store), objects);
    await train(run, ['--resume', mirror]);
    assert.equal(savedSteps(objectsIn(store)).at(-1), 5);
  });

  test('older checkpoints go for --keep-older in gigabytes, and not for a later --keep', async (t) => {
    const { run, tiny, train } = await setUp(t);
    await train(run, [...tiny, '--steps=2', '--checkpoint-every=1', '--keep-older=0.001']);
    await train(run, ['--resume', '--steps=3', '--keep=1']);
    assert.deepEqual(savedSteps(filesIn(run)), [1, 2, 3]);
    await train(run, ['--resume', '--steps=4', '--keep-older=0']);
    assert.deepEqual(savedSteps(filesIn(run)), [4]);
  });

  test('linked checkpoints stay with a run that moves, and no copy writes to them', async (t) => {
    const { run, next, tiny, train } = await setUp(t);
    await train(run, [...tiny, '--steps=2', '--checkpoint-every=1']);
    const target = linkFolder(run, 'checkpoints');
    const shared = { code: 'run-exists', message: /shares the folder .* which owns it/ };
    fs.cpSync(run, next, { recursive: true });
    await assert.rejects(train(next, ['--resume', '--steps=3']), shared);
    await train(run, ['--resume']);
    // The original takes the name of its copy, and the copy that of the original.
    fs.rmSync(next, { recursive: true });
    fs.renameSync(run, next);
    fs.cpSync(next, run, { recursive: true });
    await assert.rejects(train(run, ['--resume', '--steps=3']), shared);
    // What is left is as after a move to another disk.
    fs.rmSync(next, { recursive: true });
    await assert.rejects(train(run, ['--resume', '--step=1']), /moved or copied.* delete \S+owner/);
    fs.rmSync(join(target, '.owner.json'));
    await train(run, ['--resume', '--step=1']);
    assert.deepEqual(savedSteps(filesIn(run)), [1, 2]);
  });

  test('a checkpoint of a trial, or of another run, is not resumed', async (t) => {
    const { run, next, tiny, train } = await setUp(t);
    await train(run, [...tiny, '--steps=2', '--checkpoint-every=1']);
    const second = 'checkpoints/step-000002';
    const planted = async (args: string[]) => {
      await train(next, args);
      fs.cpSync(join(next, second), join(run, second), { recursive: true });
      fs.rmSync(next, { recursive: true });
      return train(run, ['--resume']);
    };
    fs.cpSync(run, next, { recursive: true });
    await assert.rejects(
      planted(['--resume', '--step=1', '--learning-rate=0.5']),
      /other changes of options \(--learning-rate 0.5 after step 1\) .* with --step/,
    );
    await assert.rejects(planted([...tiny, '--steps=2']), /a checkpoint of another run/);
    await train(run, ['--resume', '--step=1']);
  });

  test('a run is restored, and goes back, with its checkpoints on another disk', async (t) => {
    const disk = await mountSmallDisk(t, 8);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const { run, next, tiny, train } = await setUp(t);
    await train(run, [...tiny, '--steps=2', '--checkpoint-every=1', mirror]);
    fs.mkdirSync(next);
    fs.symlinkSync(disk, join(next, 'checkpoints'));
    await train(next, ['--resume', mirror, '--step=1', '--steps=1']);
    assert.deepEqual(
      [next, join(next, 'set-aside/1-step-000002')].map((path) => savedSteps(filesIn(path))),
      [[1], [2]],
    );
  });

  test('a change of length keeps the interval of scores', async (t) => {
    const { run, next, tiny } = await setUp(t);
    const intervalOf = async (directory: string, args: string[]) => {
      await trainHere(t, {
        backendOf: wasm,
        directory,
        args,
        inherits: true,
        skipsFingerprint: true,
        stopsAfter: () => true,
      });
      return readJson(directory, 'config.json')!.about.plan['evaluateEvery']!.value;
    };
    assert.equal(
      await intervalOf(run, [...tiny, '--batch-size=40', '--quality-images=16', '--steps=7000']),
      700,
    );
    assert.equal(await intervalOf(run, ['--resume', '--steps=9000']), 700);
    assert.equal(await intervalOf(next, ['--config', join(run, 'config.json')]), 700);
  });

  test('a run that ends where it went back to gets its preview, and keeps foreign files', async (t) => {
    const { run: directory, tiny } = await setUp(t);
    await trainHere(t, {
      backendOf: wasm,
      directory,
      args: [...tiny, '--steps=4', '--checkpoint-every=2', '--tensorboard', '--trace'],
    });
    fs.mkdirSync(join(directory, 'model/generator/converted'));
    fs.writeFileSync(join(directory, 'model/generator/converted/mine.onnx'), '');
    await (
      await startRun(t, {
        directory,
        args: ['--resume', '--step=2', '--steps=2', ...spawnOne, '--backend', 'wasm'],
      })
    ).completed();
    assert.deepEqual(
      Object.keys(only(filesIn(directory), /^(grids|tensorboard)|mine/)).toSorted(),
      [
        'grids/step-000002.png',
        'model/generator/converted/mine.onnx',
        'tensorboard/events.out.tfevents.000001',
        'tensorboard/events.out.tfevents.000002',
      ],
    );
    fs.rmSync(join(directory, 'model/generator/converted'), { recursive: true });
    await assertFilesAreListed(directory);
  });

  test("a new run does not replace somebody's model in its directory", async (t) => {
    const { run, tiny, train } = await setUp(t);
    fs.mkdirSync(join(run, 'model/generator'), { recursive: true });
    fs.writeFileSync(join(run, 'model/generator/model.json'), '{}');
    await assert.rejects(train(run, tiny), /model\.json exists, and a run would replace it/);
    assert.deepEqual(Object.keys(filesIn(run)), ['model/generator/model.json']);
  });

  test(
    'a run that is renamed stops, and saves its step under the new name',
    { skip: process.platform === 'win32' && 'Windows renames no directory with open files' },
    async (t) => {
      const { run, next, tiny, train } = await setUp(t);
      const training = train(run, [...tiny, '--steps=100000', '--checkpoint-every=5'], (steps) => {
        if (steps === 2) fs.renameSync(run, next);
      });
      await assert.rejects(training, {
        code: 'disk',
        message: /renamed to .* --resume --run-dir \S+next$/,
      });
      const step = savedSteps(filesIn(next)).at(-1)!;
      const resumed = await train(next, ['--resume', `--steps=${step + 1}`]);
      assert.deepEqual([step >= 5, (await resumed.losses()).length], [true, step + 1]);
    },
  );

  test('the last checkpoint goes to the mirror if the disk is full', async (t) => {
    const disk = await mountSmallDisk(t, 1);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const { next, tiny, train } = await setUp(t);
    const [run, filler] = [join(disk, 'run'), join(disk, 'filler')];
    const training = train(run, [...tiny, '--steps=6', mirror], (steps) => {
      if (steps === 4) assert.throws(() => fs.writeFileSync(filler, Buffer.alloc(2 ** 20)));
    });
    await assert.rejects(training, /the disk is full.* step-000006 is saved in s3:/);
    fs.rmSync(filler);
    const resumed = await train(run, ['--resume']);
    assert.match(resumed.output(), /step-000006 comes from s3:/);
    const undisturbed = await train(next, [...tiny, '--steps=6']);
    assert.deepEqual(
      (await resumed.summary()).weightsSha256,
      (await undisturbed.summary()).weightsSha256,
    );
  });
});
