/** Takes every setting of `setting-table.ts` through a second value, both topologies and a resume. */
import assert from 'node:assert/strict';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { flagOf, type SettingName, settingNames, settingTable, sha256 } from '@lockstep/shared';
import { type Finished, root, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { assertLent, resultOf } from '../support/replicas.ts';

interface Trial {
  readonly value: string | number | readonly string[];
  /** Why this value gives the usual weights here. Any other value must change them. */
  readonly hasNoEffect?: string;
}

const trials: Readonly<Record<SettingName, Trial>> = {
  batchSize: { value: 6 },
  shardCount: { value: 3 },
  seed: { value: 2 },
  execution: { value: 'eager', hasNoEffect: 'wasm runs the same kernels either way' },
  onNonfinite: { value: 'skip', hasNoEffect: 'all gradients are finite' },
  wire: { value: 'bf16-both' },
  precision: { value: 'tf32', hasNoEffect: 'only GPUs have TF32' },
  scheduleSteps: { value: 5 },
  evaluateEvery: { value: 1 },
  arithmeticWithout: { value: 'sumsShardsOnGpu', hasNoEffect: 'it is for GPUs' },
};

const usual = {
  recipe: join(root, 'test/fixtures/every-setting.mjs'),
  data: join(root, 'test/fixtures/stored-runs/data'),
  holdOut: 0.25,
  steps: 3,
  scheduleSteps: 3,
  evaluateEvery: 2,
  topology: 'star',
};

const imagesName = 'train-images-idx3-ubyte';

/** The usual images, behind the 16 bytes of their header. Only a thread calls a data module. */
const dataModule = `import { readFileSync } from 'node:fs';
const file = readFileSync(${JSON.stringify(join(usual.data, imagesName))});
const imageOf = (id) => [...file.subarray(16 * (id + 1), 16 * (id + 2))];
export default {
  fields: { image: { shape: [4, 4, 1], dtype: 'uint8' } },
  splits: { train: { length: 96, read: (ids) => ({ image: Uint8Array.from([...ids].flatMap(imageOf)) }) } },
};`;

function train(t: TestContext, options: object, directory?: string): Promise<Finished> {
  const args = Object.entries(options).map(([name, value]) => `${flagOf(name)}=${String(value)}`);
  // On jit, each of these many tiny runs would spend a third of its time on compiling.
  return trainBare(t, { backendOf: wasm, args, inherits: true, ...(directory && { directory }) });
}

const weightsOf = async (run: Finished): Promise<object> => (await run.completed()).weightsSha256;

/** A hash of all the numbers of a run. `wasm` has the same on every machine. */
async function numbersOf(run: Finished): Promise<string> {
  const { averageSha256 } = await run.completed();
  return sha256(JSON.stringify([await resultOf(run), averageSha256]));
}

async function readJson(...path: string[]): Promise<Record<string, object>> {
  return JSON.parse(await readFile(join(...path), 'utf8')) as Record<string, object>;
}

/** The option that gives a setting, with its second value. */
function trialOf(name: SettingName): [string, Trial['value']] {
  const { value } = trials[name] ?? assert.fail(`Add ${name} to the trials.`);
  const { option } = settingTable[name];
  return [typeof option === 'string' ? option : name, value];
}

const withTrials = (names: readonly SettingName[]) => Object.fromEntries(names.map(trialOf));
const hasEffect = (name: SettingName): boolean => trials[name]?.hasNoEffect === undefined;

/** Of the run with all second values. A new trial changes this. */
const storedNumbers = '7043bccdc9c26b4c9b6b69b58d8ff08dc2e886e72078f462e533eceb68a2047d';

describe('run settings', { concurrency: false }, () => {
  let reference: { weights: object; config: Record<string, object> } | undefined;
  async function trainUsually(t: TestContext): Promise<NonNullable<typeof reference>> {
    const run = await train(t, usual);
    return { weights: await weightsOf(run), config: await readJson(run.directory, 'config.json') };
  }

  for (const name of settingNames.filter(hasEffect))
    test(`${name} has its effect in a star`, async (t) => {
      reference ??= await trainUsually(t);
      const run = await train(t, { ...usual, ...withTrials([name]) });
      assert.notDeepEqual(await weightsOf(run), reference.weights);
    });

  test('the others leave the weights as they are', async (t) => {
    const others = settingNames.filter((name) => !hasEffect(name));
    reference ??= await trainUsually(t);
    const run = await train(t, { ...usual, ...withTrials(others) });
    const reasons = others.map((name) => `${name}: ${trials[name].hasNoEffect}`);
    assert.deepEqual(await weightsOf(run), reference.weights, reasons.join('\n'));
  });

  test('all give the stored numbers, also in replicas and after a resume', async (t) => {
    const changed = withTrials(settingNames);
    const options = { ...usual, ...changed };
    const star = await train(t, options);
    assert.equal(await numbersOf(star), storedNumbers);
    const { directory } = await train(t, { ...options, topology: 'mesh', workers: 2, steps: 1 });
    const resumed = await train(t, { resume: true, steps: usual.steps }, directory);
    await assertLent(resumed);
    assert.equal(await numbersOf(resumed), storedNumbers, 'Resumed replicas differ from a star.');

    // The checkpoint knows each value too, and refuses a config.json that has another.
    reference ??= await trainUsually(t);
    const config = await readJson(directory, 'config.json');
    for (const key of Object.keys(changed)) {
      const edited = { ...config, [key]: reference.config[key] };
      await writeFile(join(directory, 'config.json'), JSON.stringify(edited));
      await assert.rejects(train(t, { resume: true }, directory), {
        code: 'resume-invalid',
        message: new RegExp(`cannot be resumed: .*(${flagOf(key)}|${key})`),
      });
    }
  });

  test('a resume refuses other data and another recipe', async (t) => {
    const { directory } = await train(t, { ...usual, steps: 1 });
    const copies = await temporaryDirectory(t);
    const [data, recipe] = [join(copies, 'data'), join(copies, 'every-setting.mjs')];
    await cp(usual.data, data, { recursive: true });
    const images = await readFile(join(data, imagesName));
    await writeFile(
      join(data, imagesName),
      images.map((byte, at) => (at < 16 ? byte : byte ^ 1)),
    );
    await writeFile(recipe, (await readFile(usual.recipe, 'utf8')).replace('0.05', '0.06'));
    await assert.rejects(train(t, { resume: true, data }, directory), /data set is not the one/);
    await assert.rejects(train(t, { resume: true, recipe }, directory), /recipe is not the one/);
  });

  test('data that a thread reads ahead gives the stored numbers of data in memory', async (t) => {
    const data = join(await temporaryDirectory(t), 'images.mjs');
    await writeFile(data, dataModule);
    const run = await train(t, { ...usual, ...withTrials(settingNames), data });
    assert.equal(await numbersOf(run), storedNumbers);
  });

  test("keep their released order, which salts a private run's key", async (t) => {
    const { directory } = await train(t, { ...usual, onNonfinite: 'skip', wire: 'bf16' });
    const { run } = await readJson(directory, 'checkpoints/step-000003/checkpoint.json');
    assert.equal(
      Object.keys(run!).join(' '),
      'recipe batchSize shardCount seed execution onNonfinite wire precision scheduleSteps evaluateEvery',
    );
  });
});
