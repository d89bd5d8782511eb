/** An option changes only what it names, and the values that the plan says are derived from that. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { recipeNames } from '@lockstep/models';
import { type DeviceKind, flagOf, LockstepError, silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveInitFrom } from '../../packages/coordinator/src/planning/initial-weights/source.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import type { PlanValues } from '../../packages/coordinator/src/planning/plan-values.ts';
import type { RunPlan } from '../../packages/coordinator/src/planning/plan.ts';
import { readRequest, traceOptions } from '../../packages/coordinator/src/planning/request.ts';
import type {
  OpenData,
  OpenDataOptions,
} from '../../packages/coordinator/src/training/data/open-data.ts';
import { readPage } from '../repository/markdown.ts';
import { fewDigits } from '../support/few-digits.ts';
import { isLong } from '../support/form.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { gpt2s, writeRecipeFiles } from '../support/recipe-files.ts';

/** The GPT-2s would download their tokenizer. They get a size of text at which their batch grows. */
async function openMuchText({ batchSizeFor }: OpenDataOptions) {
  const count = 20_000;
  batchSizeFor(count);
  const opened: Partial<OpenData> = { count, fields: [], close: async () => {} };
  return opened as OpenData;
}

async function prepare(devices: DeviceKind, ...args: string[]) {
  const request = await readRequest(await parseCommandLine(args));
  const { options } = request;
  const source = await resolveInitFrom(options, undefined, silentLogger);
  const given = traceOptions(request, options);
  const prepared = await planRun(options, {
    devices,
    source,
    given,
    isDryRun: true,
    open: gpt2s.includes(options.recipe!) ? openMuchText : undefined,
    log: silentLogger,
  });
  await prepared.close();
  return { ...prepared, options };
}

const plan = async (devices: DeviceKind, ...args: string[]) =>
  (await prepare(devices, ...args)).plan;

function dependsOn(values: PlanValues, name: string, changed: string): boolean {
  return (
    name === changed || (values[name]?.from ?? []).some((each) => dependsOn(values, each, changed))
  );
}

/** All that decides the weights and the evaluations. */
function numbersOf({ run, totalSteps, qualityImages, evaluateEvery, values }: RunPlan) {
  return { run, totalSteps, qualityImages, evaluateEvery, rate: values['learningRate']!.value };
}

const changes = fc.record({
  batchSize: fc.integer({ min: 1, max: 300 }),
  other: fc.oneof(
    fc.tuple(fc.constant('shards'), fc.integer({ min: 1, max: 4 })),
    fc.tuple(fc.constantFrom('steps', 'epochs', 'seed'), fc.integer({ min: 50, max: 9000 })),
    fc.tuple(fc.constant('learningRate'), fc.constantFrom(1e-5, 0.02)),
  ),
});

async function sizeOf(devices: DeviceKind, flags: string) {
  const { run, totalSteps, qualityImages } = await plan(
    devices,
    ...flags.split(' ').filter(Boolean),
  );
  return [totalSteps, run.recipe.given!.settings['width'], qualityImages];
}

describe('planned hyperparameters', () => {
  for (const devices of ['cpu', 'gpu'] as const)
    test(`a flag changes only dependent values, for every built-in recipe on ${devices.toUpperCase()}s`, async (t) => {
      const { argsFor } = await writeRecipeFiles(await temporaryDirectory(t));
      const repeats = isLong ? 8 : 1;
      const drawn = fc.sample(changes, repeats * recipeNames.length);
      for (const [index, { batchSize, other }] of drawn.entries()) {
        const recipe = recipeNames[index % recipeNames.length]!;
        const own = argsFor(recipe);
        const data =
          own.includes('--picture-size') || /^(small-)?classifier$/.test(recipe) ? fewDigits : own;
        const planWith = (...args: string[]) => plan(devices, '--recipe', recipe, ...data, ...args);
        // A recipe has no defaults for CPUs alone, so the short form tries only some recipes there.
        if (!isLong && devices === 'cpu' && index % 4 !== 0) continue;
        const prepared = await prepare(devices, '--recipe', recipe, ...data);
        const before = prepared.plan;
        const typed = (name: string) => {
          const { value } = before.values[name]!;
          if (name.startsWith('set.')) return ['--set', `${name.slice(4)}=${value}`];
          return typeof value === 'number' ? [flagOf(name), String(value)] : [];
        };
        const all = Object.keys(before.values).filter(
          (name) => !['samples', 'epochs'].includes(name),
        );
        assert.deepEqual(
          numbersOf(await planWith(...all.flatMap(typed))),
          numbersOf(before),
          recipe,
        );
        for (const name of ['batchSize', 'shards', 'steps']) {
          const options = { ...prepared.options, [name]: before.values[name]!.value };
          assert.deepEqual(
            numbersOf(prepared.planWith(options, false)),
            numbersOf(before),
            `${recipe} with its own ${name}`,
          );
        }

        for (const [changed, value] of [['batchSize', batchSize], other] as const) {
          const subject = `${recipe} with ${flagOf(changed)} ${value}`;
          const after = await planWith(flagOf(changed), String(value)).catch((error: unknown) => {
            assert.ok(
              error instanceof LockstepError && /less than one step/.test(error.message),
              `${subject}: ${String(error)}`,
            );
          });
          if (after === undefined) continue;
          assert.deepEqual(after.values[changed], { value, origin: 'typed' }, subject);
          assert.deepEqual(after.run.recipe, before.run.recipe, `the networks of ${subject}`);
          for (const [name, each] of Object.entries(before.values))
            if (!dependsOn(after.values, name, changed))
              assert.equal(after.values[name]!.value, each.value, `${name} of ${subject}`);
        }
      }
    });

  test('on MNIST, --batch-size keeps the epochs on CPUs and the steps on GPUs', async () => {
    assert.deepEqual(await sizeOf('cpu', ''), [2343, 16, 2048]);
    assert.deepEqual(await sizeOf('cpu', '--batch-size 512'), [585, 16, 2048]);
    assert.deepEqual(await sizeOf('gpu', ''), [7031, 32, 2048]);
    assert.deepEqual(await sizeOf('gpu', '--batch-size 1024 --epochs 20'), [1171, 32, 2048]);
    assert.deepEqual(await sizeOf('cpu', '--evaluate-every 0 --quality-images 0'), [2343, 16, 0]);
  });

  test('every batch size in the GPU guide keeps the networks and the step count', async () => {
    const guide = await readFile(join(root, 'docs/guides/gpus.md'), 'utf8');
    const advised = new Set(guide.match(/(?<=`)--batch-size \d+( --shards \d+)?(?=`)/g));
    assert.ok(advised.size >= 4);
    for (const flags of advised)
      assert.deepEqual(await sizeOf('gpu', flags), [7031, 32, 2048], flags);
  });

  test('the GPU guide gives the sizes of the default run on both kinds of device', async () => {
    const sizesOn = async (device: 'cpu' | 'gpu') => {
      const { values, totalSteps } = await plan(device);
      const [, width] = await sizeOf(device, '');
      return {
        width,
        epochs: Number(values['epochs']!.value),
        steps: totalSteps.toLocaleString('en-US'),
      };
    };
    const cpu = await sizesOn('cpu');
    const gpu = await sizesOn('gpu');
    const guide = readPage('docs/guides/gpus.md');
    for (const phrase of [
      `\`--set width=${gpu.width}\` instead of ${cpu.width} | ${gpu.epochs} epochs`,
      `that is ${gpu.steps} steps, where CPUs train ${cpu.epochs} epochs in ${cpu.steps} steps`,
    ])
      assert.ok(guide.includes(phrase), phrase);
  });

  test('a given width and length replace the defaults on GPUs', async () => {
    const flags = '--set width=16 --epochs 5';
    assert.deepEqual((await sizeOf('gpu', `--batch-size 8192 ${flags}`)).slice(0, 2), [36, 16]);
  });

  test('conv-gan on GPUs trains about as many epochs on small data as on MNIST', async () => {
    const { totalSteps, values } = await plan('gpu', ...fewDigits);
    assert.deepEqual([totalSteps, values['epochs']!.value], [1000, 1000]);
  });
});
