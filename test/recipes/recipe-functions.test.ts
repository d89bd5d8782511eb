/**
 * Runs whose recipe is a function of the data: coordinator, workers, resumed runs and commands give
 * it the same.
 */
import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { longOnly } from '../support/form.ts';
import { endless, startRun, startWorker, temporaryDirectory, within } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { stepsDone, writeCaptioned, writeImages } from '../support/scenarios.ts';

const recipe = ['--recipe', 'test/fixtures/any-images.mjs'];

/** Flags for a diffusion model that is small enough for many steps on a processor. */
const small =
  '--recipe pictures --picture-size 16 --set width=8 --set drawingSteps=2 --batch-size 4 --schedule-steps 100'.split(
    ' ',
  );

describe('recipe functions', () => {
  test('give the same weights for any workers, and on a resume without the data', async (t) => {
    const scratch = await temporaryDirectory(t);
    const data = join(scratch, 'photos');
    await writeImages(data);
    const args = [...recipe, '--data', data, '--steps', '6', '--set', 'width=7', '--shards', '4'];
    const one = await trainHere(t, { args });
    const { weightsSha256 } = await one.completed();
    const two = await trainHere(t, { args: [...args, '--workers', '2'] });
    assert.deepEqual((await two.completed()).weightsSha256, weightsSha256);

    const half = join(scratch, 'half');
    await trainHere(t, { args: args.map((word) => (word === '6' ? '3' : word)), directory: half });
    const resumed = await trainHere(t, { args: ['--resume', '--steps', '6'], directory: half });
    assert.deepEqual((await resumed.completed()).weightsSha256, weightsSha256);
    await assert.rejects(
      trainHere(t, { args: ['--resume', '--set', 'width=8'], directory: half }),
      /--set cannot change when a run is resumed/,
    );
    await rm(data, { recursive: true });
  });

  // The test above has several workers and a resume, without the kill.
  for (const [what, write, own, ofWorkers] of [
    ['whose images are changed at random', writeImages, recipe, recipe],
    ['on images with captions', writeCaptioned, small, small.slice(0, 2)],
  ] as const)
    test(
      `a killed worker and a resume leave a run ${what} bit-identical`,
      { skip: longOnly },
      async (t) => {
        const data = join(await temporaryDirectory(t), 'data');
        await write(data);
        const args = [...own, '--data', data, '--shards', '4'];
        const run = await startRun(t, { args: [...args, '--workers', '2', ...endless] });
        const [, killed] = await Promise.all(
          ['a', 'b'].map((name) => startWorker(t, run, [...ofWorkers, '--name', name])),
        );
        await stepsDone(run, 3);
        killed!.child.kill('SIGKILL');
        await within(killed!, 'its end', killed!.exited);
        const steps = (await run.losses()).length + 10;
        await stepsDone(run, steps);
        run.child.kill('SIGTERM');
        await within(run, 'its end', run.exited);
        const directory = join(data, '..', 'alone');
        await trainHere(t, { args: [...args, '--steps', '5'], directory });
        const alone = await trainHere(t, {
          args: ['--resume', '--steps', String(steps)],
          directory,
        });
        assert.deepEqual((await run.losses()).slice(0, steps), await alone.losses());
      },
    );

  test('--set is rejected for a recipe without settings', async (t) => {
    await assert.rejects(
      trainHere(t, { args: ['--steps', '1', '--set', 'width=8'] }),
      /--set changes settings of a recipe, and 'tiny-gan' has none/,
    );
  });

  test('a table model trains, resumes and stores its standardization', async (t) => {
    const scratch = await temporaryDirectory(t);
    const rows = Array.from(
      { length: 64 },
      (_, row) =>
        `${row % 7 === 0 ? '' : row / 4};${row % 3 === 0 ? '?' : row % 2 === 0 ? 'even' : 'odd'};2020-01-02;${row * 3}`,
    );
    const data = join(scratch, 'rows.csv');
    await writeFile(data, `size (cm);kind;sold;price\n${rows.join('\n').replaceAll('.', ',')}\n`);
    const args = ['--recipe', 'numbers', '--data', data, '--shards', '2', '--schedule-steps', '8'];
    const half = join(scratch, 'half');
    await trainHere(t, { args: [...args, '--steps', '4'], directory: half });
    const resumed = await trainHere(t, { args: ['--resume', '--steps', '8'], directory: half });
    const whole = await trainHere(t, {
      args: [...args, '--steps', '8', '--workers', '2'],
      directory: join(scratch, 'whole'),
    });
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await whole.completed()).weightsSha256,
    );
    const model = JSON.parse(
      await readFile(join(scratch, 'whole/model/predictor/model.json'), 'utf8'),
    ) as {
      userDefinedMetadata: { data: object };
    };
    const {
      size_cm: size,
      kind,
      price,
    } = model.userDefinedMetadata.data as Record<string, Record<string, unknown>>;
    assert.deepEqual([kind, price!['mean']], [{ names: ['even', 'odd'] }, 94.5]);
    assert.ok(Number(size!['deviation']) > 4);
    await assert.rejects(
      trainHere(t, { args: [...args, '--set', 'predict=weight'] }),
      /has no column 'weight' to predict\. Its columns are .*price/,
    );
    await assert.rejects(
      trainHere(t, { args: [...args, '--set', 'predict=sold'] }),
      /the column 'sold' cannot be predicted: it holds dates \('2020-01-02'\)/,
    );
    const ofSize = await trainHere(t, {
      args: [...args, '--steps', '1', '--set', 'predict=size (cm)'],
    });
    assert.match(ofSize.output(), /the target is missing in 10 rows, first in line 2/);
  });
});
