/**
 * What users have stored opens in every later release: it gives the same samples or predictions
 * within rounding, and trains on.
 *
 * To add a run, put it into `storedRuns`. With UPDATE_GOLDEN=1, the last release then records what it
 * makes of the run. A release that was added to releases.ts also gets its stored run.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { elementCount } from '@lockstep/shared';
import { loadTensorFlow } from '@lockstep/tensorflow';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { predict } from '../../packages/coordinator/src/commands/predicting/predict.ts';
import { stepName } from '../../packages/coordinator/src/storage/checkpoint/name.ts';
import { readCheckpoint } from '../../packages/coordinator/src/storage/checkpoint/read.ts';
import { loadModel } from '../../packages/outputs/src/predict/load-model.ts';
import { bins, filesOf } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { buildRelease, lastRelease } from './releases.ts';
import { assertEqualWithinRounding, isNear } from './rounding.ts';
import { lossesAfter, outputOf, record, results, runCommand } from './stored-results.ts';
import { copyOf, filesIn, prepareResume, stored, storedRuns } from './stored-runs.ts';

/** The values of each weight in a checkpoint, by its network and name. */
async function weightsIn(directory: string, step: number): Promise<Record<string, number[]>> {
  const { networks } = await readCheckpoint(join(directory, 'checkpoints', stepName(step)));
  return Object.fromEntries(
    networks.flatMap(({ name: network, manifest, weights }) =>
      manifest.parameters.map(({ name, shape, offset }) => [
        `${network}/${name}`,
        [...weights.subarray(offset, offset + elementCount(shape))],
      ]),
    ),
  );
}

async function assertGivesOutput(t: TestContext, name: string): Promise<void> {
  const copy = await copyOf(t, name);
  const before = await filesIn(copy.directory);
  const commands = {
    // It takes the signals of its process, and may print samples.
    sample: (argv: string[]) => runCommand(t, bins.coordinator, ['sample', ...argv]),
    predict,
    export: exportModel,
  };
  const output = await outputOf(name, copy, (command, argv) => commands[command](argv));
  assert.notDeepEqual(output, []);
  assertEqualWithinRounding(output, results[name]!.output);
  assert.deepEqual(await filesIn(copy.directory), before);
}

async function assertTrainsOn(t: TestContext, name: string): Promise<void> {
  const { step, differs } = storedRuns[name]!;
  const { directory, args, lastStep, objects } = await prepareResume(t, name);
  const run = await trainHere(t, { directory, args });
  assert.equal((await run.completed()).steps, lastStep);

  const lines = await run.losses();
  const formerLines = await filesOf(join(stored, name)).losses();
  assert.equal(lines.length, lastStep);
  assert.deepEqual(lines.slice(0, step), formerLines.slice(0, step));
  // The second of these losses shows whether the optimizer has kept its state.
  const losses = await lossesAfter(run, step);
  if (differs === undefined) assertEqualWithinRounding(losses, results[name]!.losses);

  const weights = await weightsIn(directory, lastStep);
  assert.ok(Object.values(weights).flat().every(Number.isFinite));
  if (step > 0) assert.notDeepEqual(weights, await weightsIn(join(stored, name), step));
  if (name === 'inner-layer') {
    // Stacked zeros get no gradient, so biases that have moved show that they are gone.
    const inner = Object.keys(weights).filter((weight) => weight.includes('residual'));
    assert.equal(inner.length, 4);
    for (const weight of inner) assert.ok(!weights[weight]!.includes(0), weight);
  }
  if (objects !== undefined)
    assert.ok(objects.has(`run/checkpoints/${stepName(lastStep)}/checkpoint.json`));
}

/** Fine-tunes so slowly that every weight must stay what it was in the stored run. */
async function assertStartsFrom(
  t: TestContext,
  name: string,
  source?: string,
  ...more: string[]
): Promise<void> {
  const { step, fineTuning } = storedRuns[name]!;
  const { directory, recipe, data } = await copyOf(t, name);
  const before = await filesIn(directory);
  const flags = `${fineTuning} --backend wasm --steps 1 --batch-size 8 --shards 1 --grid-every 0 --learning-rate 1e-9`;
  const args = [...recipe, ...data, ...flags.trim().split(' '), '--init-from', source ?? directory];
  const run = await trainHere(t, { args: [...args, ...more] });
  const former = await weightsIn(directory, step);
  const weights = await weightsIn(run.directory, 1);
  for (const [weight, values] of Object.entries(former)) {
    // Others may stand between them: a private run has not noticed the empty cells of a column.
    let found = 0;
    for (const value of weights[weight]!) if (isNear(value, values[found] ?? NaN)) found += 1;
    assert.equal(found, values.length, weight);
  }
  assert.deepEqual(await filesIn(directory), before);
}

describe('stored runs', () => {
  const unrecorded = Object.keys(storedRuns).filter((name) => !(name in results));
  if (process.env['UPDATE_GOLDEN'] === '1' && unrecorded.length > 0)
    test(`${lastRelease.version} records the new ones`, async (t) => {
      const bin = await buildRelease(t, lastRelease);
      if (bin === undefined) return;
      for (const name of unrecorded) await t.test(name, (inner) => record(inner, name, bin));
    });

  test('the table has every run among the fixtures, and each has its results', async () => {
    const folders = (await readdir(stored, { recursive: true }))
      .filter((path) => path.endsWith(`${sep}config.json`) && !path.startsWith(`fit${sep}`))
      .map((path) => dirname(path).replaceAll(sep, '/'));
    assert.deepEqual(Object.keys(storedRuns).toSorted(), folders.toSorted());
    assert.deepEqual(Object.keys(results).toSorted(), folders.toSorted());
  });

  test('a run takes --arithmetic-without until this release has written a checkpoint', async (t) => {
    const { directory, args } = await prepareResume(t, 'numbers');
    const resume = (name: string) =>
      trainHere(t, { directory, args: [...args, '--arithmetic-without', name] });
    await resume('pinsCudnnEngine');
    await assert.rejects(resume('sumsShardsOnGpu'), {
      message: /made with --arithmetic-without pinsCudnnEngine, not sumsShardsOnGpu/,
    });
  });

  for (const [name, { command, fineTuning }] of Object.entries(storedRuns)) {
    if (command !== undefined)
      test(`${command} of ${name} gives what it gave, and writes nothing to the run`, (t) =>
        assertGivesOutput(t, name));
    test(`${name} resumes and trains on`, (t) => assertTrainsOn(t, name));
    if (fineTuning !== undefined)
      test(`--init-from takes all weights of ${name}`, (t) => assertStartsFrom(t, name));
  }
});

describe('stored exports', () => {
  for (const [name, network] of [
    ['conv-gan', 'generator'],
    ['numbers', 'predictor'],
  ] as const)
    test(`that of ${name} loads with the weights of its run`, async () => {
      const folder = join(stored, 'exports', name, 'model', network);
      const model = await loadModel(await loadTensorFlow({ backend: 'wasm' }), folder);
      const former = await weightsIn(join(stored, name), storedRuns[name]!.step);
      for (const weight of model.trainableWeights)
        assert.deepEqual(
          [...weight.read().dataSync()],
          former[`${network}/${weight.originalName}`],
        );
      assert.notEqual(model.trainableWeights.length, 0);
      model.dispose();
    });

  test('--init-from takes all weights of an export', (t) =>
    assertStartsFrom(
      t,
      'numbers',
      join(stored, 'exports/numbers/model/predictor/model.json'),
      '--set',
      'width=4',
      'pieces=0',
    ));
});
