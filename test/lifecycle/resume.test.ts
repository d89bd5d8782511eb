/**
 * `--resume` wherever a run may have been interrupted: before it began, or after the last step;
 * moved, or with lost files.
 */
import assert from 'node:assert/strict';
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join, relative } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  eventually,
  type Program,
  pauseVariable,
  root,
  type Run,
  start,
  startRun,
  startWorker,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import {
  eventsNamed,
  quick,
  spawnOne,
  steps,
  stepsDone,
  undisturbed,
} from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';

const length = ['--steps', String(steps)];
/** For a run that must be stopped before its end. */
const paced = { [pauseVariable]: '15' };
const alone = ['--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];

describe('resuming a finished run', { concurrency: 2 }, () => {
  test('repeats a failed export once, without workers or ports', async (t) => {
    const run = await startRun(t, { args: [...quick, ...length] });
    await run.endpoint();
    const model = join(run.directory, 'model');
    await rm(model, { recursive: true });
    await writeFile(model, 'a file where the export should go');
    await startWorker(t, run);
    assert.equal(await exitOf(run), 10, run.output());
    await rm(model);

    const port = await takenPort(t);
    const taken = ['--bind', `tcp://127.0.0.1:${port}`, '--metrics-port', String(port)];
    const resume = (): Program =>
      start(t, 'coordinator', ['--resume', '--run-dir', run.directory, ...taken]);
    const second = resume();
    assert.equal(await exitOf(second), 0, second.output());
    const expected = await undisturbed(t);
    const summary = await run.summary();
    assert.deepEqual(summary.weightsSha256, expected.weightsSha256);
    assert.deepEqual([summary.steps, summary.images], [steps, steps * 16]);
    assert.deepEqual(
      [summary.seconds, summary.imagesPerSecond, summary.workers],
      [null, null, null],
      'what is no longer known',
    );
    for (const name of ['generator', 'discriminator'])
      assert.deepEqual(await readdir(join(model, name)), ['model.json', 'weights.bin'], name);
    assert.deepEqual(
      (await eventsNamed(run, 'coordinator-started')).map((line) => line['term']),
      [1, 2],
    );

    const before = await contents(run.directory);
    const third = resume();
    assert.equal(await exitOf(third), 0, third.output());
    assert.match(
      third.output(),
      new RegExp(`All ${steps} steps are done, and nothing is missing\\.`),
    );
    assert.deepEqual(await contents(run.directory), before);
  });

  test('restores a lost export and keeps the summary', async (t) => {
    const run = await startRun(t, { args: [...quick, ...length, ...spawnOne] });
    const summary = await run.completed();
    const weights = join(run.directory, 'model/generator/weights.bin');
    const before = await readFile(weights);
    await rm(weights);
    const resumed = start(t, 'coordinator', ['--resume', '--run-dir', run.directory]);
    assert.equal(await exitOf(resumed), 0, resumed.output());
    assert.deepEqual(await readFile(weights), before);
    assert.deepEqual(await run.summary(), summary);
    assert.ok(summary.seconds !== null);
  });
});

describe('--resume --step', () => {
  test('rolls back to that step, sets later checkpoints aside and ends with the same weights', async (t) => {
    const shape = [...quick, ...spawnOne, '--checkpoint-every', '20', '--keep', '9'];
    const run = await trainHere(t, { args: [...shape, ...length] });
    const checkpoints = (): Promise<string[]> => readdir(join(run.directory, 'checkpoints'));
    // On a busy disk, a checkpoint comes later or not at all while the one before is being written.
    const before = await checkpoints();
    assert.match(before.join(), /^step-000020,(step-0000[45]\d,)?step-000060$/);
    const missing = start(t, 'coordinator', [
      '--resume',
      '--step',
      '30',
      '--run-dir',
      run.directory,
      ...alone,
    ]);
    assert.equal(await exitOf(missing), 9, missing.output());
    assert.match(missing.output(), new RegExp(`no checkpoint of step 30: .* ${before.join(', ')}`));

    const losses = await run.losses();
    const noWorkers = [
      '--no-spawn',
      '--join-timeout',
      '1',
      '--bind',
      'tcp://127.0.0.1:0',
      '--metrics-port',
      '0',
    ];
    const failed = start(t, 'coordinator', [
      '--resume',
      '--step',
      '20',
      '--run-dir',
      run.directory,
      ...noWorkers,
    ]);
    assert.notEqual(await exitOf(failed), 0, failed.output());
    assert.match(failed.output(), /--join-timeout/);
    assert.match(
      failed.output(),
      /Went back to step 20\. .* from step 60 after all: .*1-step-000060/,
    );
    assert.deepEqual(await checkpoints(), before.slice(0, 1));
    const aside = await trainHere(t, {
      directory: join(run.directory, 'set-aside', '1-step-000060'),
      args: ['--resume'],
    });
    assert.match(aside.output(), /nothing is missing/);
    assert.deepEqual(await aside.losses(), losses);

    const back = start(t, 'coordinator', [
      '--resume',
      '--spawn',
      '--join-timeout',
      '600',
      '--step',
      '20',
      '--checkpoint-every',
      '25',
      '--run-dir',
      run.directory,
      ...alone,
    ]);
    assert.equal(await exitOf(back), 0, back.output());
    assert.match(back.output(), /has carried out this --step 20 already/);
    assert.match(
      (await checkpoints()).join(),
      /^step-000020,step-000025,(step-00005\d,)?step-000060$/,
    );
    const expected = await undisturbed(t);
    assert.deepEqual((await run.summary()).weightsSha256, expected.weightsSha256);
    assert.deepEqual(await run.losses(), expected.losses);
  });
});

describe('--resume without an existing run', { concurrency: 2 }, () => {
  test(
    'starts a new run in the given directory, with any options',
    { skip: longOnly },
    async (t) => {
      const directory = join(await temporaryDirectory(t), 'mine');
      const run = await startRun(t, {
        directory,
        args: ['--resume', ...quick, ...length, ...spawnOne, '--recipe', tinyRecipe],
      });
      assert.deepEqual((await run.completed()).weightsSha256, (await undisturbed(t)).weightsSha256);
      assert.match(run.output(), /WARN .*mine holds no run yet: starting a new one, which trains/);
    },
  );

  test('starts a run in runs/ and continues it the next time', async (t) => {
    const scratch = await temporaryDirectory(t);
    const args = ['--resume', ...quick, ...length, ...spawnOne, ...alone, '--recipe', tinyRecipe];
    const first = start(t, 'coordinator', args, {}, scratch);
    assert.equal(await exitOf(first), 0, first.output());
    assert.match(
      first.output(),
      /WARN .*runs\/ holds no run yet: starting a new one, which trains/,
    );
    const second = start(t, 'coordinator', args, {}, scratch);
    assert.equal(await exitOf(second), 0, second.output());
    assert.match(second.output(), /nothing is missing/);
    assert.equal((await readdir(join(scratch, 'runs'))).length, 1);
  });
});

describe('a stopped run', { concurrency: 2 }, () => {
  test('prints a working resume command, and keeps its options if a resume is refused', async (t) => {
    const directory = join(await temporaryDirectory(t), 'my run');
    const run = await stopped(t, directory);
    assert.ok(
      run.output().includes(`coordinator --resume --run-dir '${directory}'\n`),
      run.output(),
    );
    const before = await contents(directory);
    const port = String(await takenPort(t));
    const refused = start(t, 'coordinator', [
      '--resume',
      '--run-dir',
      directory,
      '--metrics-port',
      port,
      '--steps',
      '9999',
    ]);
    assert.equal(await exitOf(refused), 6, refused.output());
    const config = join(directory, 'config.json');
    assert.equal((await contents(directory))[config], before[config]);
  });

  test('accepts its recipe and data at a new relative path, and remembers the path', async (t) => {
    const run = await stopped(t);
    const scratch = await temporaryDirectory(t);
    await cp(tinyRecipe, join(scratch, 'moved.mjs'));
    const args = ['--resume', ...spawnOne, '--recipe', relative(root, join(scratch, 'moved.mjs'))];
    const resumed = await trainHere(t, { directory: run.directory, args });
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await undisturbed(t)).weightsSha256,
    );
    const config = JSON.parse(await readFile(join(run.directory, 'config.json'), 'utf8')) as {
      recipe: string;
    };
    assert.equal(config.recipe, join(scratch, 'moved.mjs'));
  });

  test('starts a new losses.jsonl if lines were lost, keeping the old file', async (t) => {
    const run = await stopped(t);
    const path = join(run.directory, 'losses.jsonl');
    const lines = (await readFile(path, 'utf8')).split('\n');
    const at = lines.length - 1;
    const damaged = [lines[0], '{"step":2,"ima', ...lines.slice(2)].join('\n');
    await writeFile(path, damaged);
    const again = await startRun(t, {
      directory: run.directory,
      args: ['--resume', ...spawnOne],
      environment: paced,
    });
    await eventually(again, 'a line of the next step', async () =>
      (await readFile(path, 'utf8').catch(() => '')).startsWith(`{"step":${at + 1},`),
    );
    await stop(again);
    const aside = join(
      run.directory,
      `losses.before-step-${String(at + 1).padStart(6, '0')}.jsonl`,
    );
    assert.equal(
      again
        .output()
        .match(
          /WARN .*losses\.jsonl is damaged in line 2, but the checkpoint is of step \d+\. It begins again/g,
        )?.length,
      1,
    );
    assert.ok(again.output().includes(aside), again.output());
    assert.equal(await readFile(aside, 'utf8'), damaged);

    const last = await trainHere(t, { directory: run.directory, args: ['--resume', ...spawnOne] });
    const expected = await undisturbed(t);
    assert.deepEqual((await last.completed()).weightsSha256, expected.weightsSha256);
    assert.deepEqual(await last.losses(), expected.losses.slice(at));
    assert.doesNotMatch(last.output(), /losses\.jsonl/);
  });
});

/** Starts a run and stops it before its end, at a checkpoint. */
async function stopped(t: TestContext, directory?: string): Promise<Run> {
  const run = await startRun(t, {
    args: [...quick, ...length, ...spawnOne],
    environment: paced,
    ...(directory === undefined ? {} : { directory }),
  });
  await stepsDone(run, 3);
  await stop(run);
  return run;
}

async function stop(run: Run): Promise<void> {
  run.child.kill('SIGINT');
  assert.equal(await exitOf(run), 0, run.output());
  assert.match(run.output(), /Stopped after step/, 'before its end');
}

async function exitOf(program: Program): Promise<number | null> {
  return (await within(program, 'its end', program.exited)).code;
}

/** Contents of every file in a run directory except the log, which every process appends to. */
async function contents(directory: string): Promise<Record<string, string>> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile() && !entry.name.endsWith('.log'))
    .map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(
    await Promise.all(files.map(async (path) => [path, await readFile(path, 'hex')])),
  );
}

async function takenPort(t: TestContext): Promise<number> {
  const server = createServer();
  t.after(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as { port: number }).port;
}
