/** Learning rates that change: over the run, as it was begun, and where a run's files say so. */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { silentLogger } from '@lockstep/shared';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { type Finished, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

const steps = (count: number): string[] => [
  '--steps',
  String(count),
  '--grid-every',
  '0',
  '--shards',
  '2',
];

/**
 * Flags for a small classifier whose learning rate is 0.1 at first, and changes as `settings` say.
 */
async function recipeWith(t: TestContext, settings: string): Promise<string[]> {
  const path = join(await temporaryDirectory(t), 'recipe.mjs');
  const source = await readFile(join(root, 'test/fixtures/evaluated.mjs'), 'utf8');
  const changed = source.replace('learningRate: 0.1', `learningRate: 0.1, ${settings}`);
  assert.notEqual(changed, source);
  await writeFile(path, changed);
  return ['--recipe', path];
}

const ratesOf = async (run: Finished): Promise<number[]> =>
  (await run.losses()).map((line) => (line['learningRate'] as { classifier: number }).classifier);

describe('learning rate schedules', () => {
  test('a schedule follows a run that is extended, from that step on', async (t) => {
    const recipe = await recipeWith(t, "schedule: { kind: 'linear', to: 0.1 }");
    const short = await trainHere(t, { args: [...recipe, ...steps(3)] });
    assert.deepEqual(await ratesOf(short), [
      0.1,
      0.1 * (0.1 + 0.9 * (1 - 1 / 3)),
      0.1 * (0.1 + 0.9 * (1 - 2 / 3)),
    ]);
    const losses = await readFile(join(short.directory, 'losses.jsonl'), 'utf8');
    const { weightsSha256 } = await short.completed();

    const longer = await trainHere(t, {
      directory: short.directory,
      args: ['--resume', '--steps', '5', '--checkpoint-every', '1'],
    });
    assert.ok((await readFile(join(short.directory, 'losses.jsonl'), 'utf8')).startsWith(losses));
    const longerRates = [3, 4].map((step) => 0.1 * (0.1 + 0.9 * (1 - step / 5)));
    assert.deepEqual((await ratesOf(longer)).slice(3), longerRates);
    assert.match(longer.output(), /Resuming after step 3\. The learning rate is now 0\.046\./);
    assert.notDeepEqual((await longer.completed()).weightsSha256, weightsSha256, 'it trains on');

    // `--config` repeats the run with its schedule; with other `--steps`, a new run has a schedule of
    // that length.
    const config = join(short.directory, 'config.json');
    const repeated = await trainHere(t, { args: ['--config', config] });
    assert.deepEqual(
      (await repeated.completed()).weightsSha256,
      (await longer.completed()).weightsSha256,
    );
    const other = await trainHere(t, { args: ['--config', config, '--steps', '6'] });
    assert.deepEqual(
      await ratesOf(other),
      [0, 1, 2, 3, 4, 5].map((step) => 0.1 * (0.1 + 0.9 * (1 - step / 6))),
    );

    // So a private run, whose options cannot change, may begin with that file.
    await trainHere(t, { args: ['--config', config, '--steps', '2', '--epsilon', '3'] });

    // Replicas, and a resume behind the change, have the same rates.
    const expected = (await longer.completed()).weightsSha256;
    const lent = await trainHere(t, { args: ['--config', config, '--topology', 'mesh'] });
    assert.deepEqual((await lent.completed()).weightsSha256, expected);
    const again = await trainHere(t, {
      directory: short.directory,
      args: ['--resume', '--step', '4'],
    });
    assert.deepEqual((await again.completed()).weightsSha256, expected);
  });

  test('a schedule with its own length keeps that when the run is extended', async (t) => {
    const recipe = await recipeWith(t, "schedule: { kind: 'linear', to: 0.5, steps: 2 }");
    const { directory } = await trainHere(t, { args: [...recipe, ...steps(2)] });
    const longer = await trainHere(t, { directory, args: ['--resume', '--steps', '4'] });
    assert.deepEqual((await ratesOf(longer)).slice(2), [0.05, 0.05]);
    assert.match(longer.output(), /The learning rate is now 0\.05\./);
  });

  test('warns of a rate that reaches 0 early, and reports the rate everywhere', async (t) => {
    const recipe = await recipeWith(t, "schedule: { kind: 'cosine', steps: 2 }");
    const run = await trainHere(t, { args: [...recipe, ...steps(6), '--tensorboard'] });
    assert.match(
      run.output(),
      /WARN The learning rate of classifier is 0 after 2 steps, and the other 4 train nothing\. Leave schedule\.steps out/,
    );
    assert.match(run.output(), /learning rate 0 /);
    assert.deepEqual((await ratesOf(run)).slice(2), [0, 0, 0, 0]);
    const [events] = await readdir(join(run.directory, 'tensorboard'));
    assert.match(
      await readFile(join(run.directory, 'tensorboard', events!), 'latin1'),
      /learningRate\/classifier/,
    );
  });

  test('reduce-on-plateau requires evaluations, and drops at the same steps in an extended run', async (t) => {
    // The loss falls, so with :max no evaluation is better than the first.
    const recipe = await recipeWith(
      t,
      "reduceOnPlateau: { metric: 'test/loss:max', patience: 1, factor: 0.5 }",
    );
    const evaluating = ['--evaluate-every', '2'];
    const straight = await trainHere(t, { args: [...recipe, ...steps(8), ...evaluating] });
    assert.deepEqual(await ratesOf(straight), [0.1, 0.1, 0.1, 0.1, 0.05, 0.05, 0.025, 0.025]);
    assert.match(
      straight.output(),
      /An evaluation brought no better test\/loss:max: the learning rate of classifier is lowered to 0\.05\./,
    );
    // The evaluation at the end of the shorter run is not one of the longer.
    const { directory } = await trainHere(t, { args: [...recipe, ...steps(5), ...evaluating] });
    await assert.rejects(
      trainHere(t, { directory, args: ['--resume', '--steps', '8', '--evaluate-every', '3'] }),
      {
        code: 'resume-invalid',
        message: /depends on evaluations every 2 steps, not 3/,
      },
    );
    const resumed = await trainHere(t, { directory, args: ['--resume', '--steps', '8'] });
    assert.deepEqual(await resumed.losses(), await straight.losses());
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await straight.completed()).weightsSha256,
    );

    const used = await readTrainedRun(
      { runDir: directory, step: undefined, recipe: undefined },
      silentLogger,
    );
    await used.prepared.close();
    assert.equal(used.checkpoint.cursor.step, 8, 'whoever uses the run evaluates nothing');

    await assert.rejects(trainHere(t, { args: [...recipe, ...steps(2)] }), {
      code: 'usage',
      message: /--evaluate-every STEPS/,
    });
    const misspelt = await recipeWith(t, "reduceOnPlateau: { metric: 'loos:min' }");
    await assert.rejects(trainHere(t, { args: [...misspelt, ...steps(8), ...evaluating] }), {
      code: 'recipe-invalid',
      message:
        /follows the metric loos:min \(reduceOnPlateau\), but no evaluation of the recipe reports/,
    });
  });

  test('a resume with another seed suggests a new run from its weights and optimizers', async (t) => {
    const recipe = await recipeWith(t, 'momentum: 0.5');
    const { directory } = await trainHere(t, { args: [...recipe, ...steps(2)] });
    const refused = trainHere(t, { directory, args: ['--resume', '--seed', '7'] });
    const message = await refused.then(
      () => '',
      (error: Error) => error.message,
    );
    const command = /npx --yes=false coordinator (--config .* --seed 7 .*)'\.$/m.exec(message)?.[1];
    assert.ok(command !== undefined, message);
    const run = await trainHere(t, { args: command.split(' ') });
    await run.completed();
    assert.doesNotMatch(run.output(), /weights will differ/);
    assert.match(
      run.output(),
      /Starting from the weights of \S+run \(step 2\): .* Its optimizers go on/,
    );
  });
});
