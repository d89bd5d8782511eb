/**
 * `--init-from`: weights and state of an earlier run, the same bits for any number of workers, and
 * through deaths and resumes.
 */
import assert from 'node:assert/strict';
import { readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import {
  endless,
  eventually,
  type Finished,
  type Line,
  root,
  type Run,
  startRun,
  startWorker,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { eventsNamed, recipeFile, stepsDone } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';

const recipe = join(root, 'test/fixtures/layers.mjs');
const spawned = ['--workers', '1', '--spawn', '--backend', 'jit'];
const common = ['--recipe', recipe, '--seed', '7', '--shards', '4', '--grid-every', '0'];
const steps = ['--steps', '24'];

async function exported(directory: string): Promise<Float32Array> {
  const bytes = await readFile(join(directory, 'model/generator/weights.bin'));
  return new Float32Array(Uint8Array.from(bytes).buffer);
}

const hashesOf = async (run: Finished): Promise<Line> =>
  Object.fromEntries(
    Object.entries(await run.completed()).filter(([name]) => name.endsWith('Sha256')),
  );

describe('--init-from', { concurrency: false }, () => {
  /**
   * Trains a short run and returns its directory; made anew for each test, since the directory goes
   * with it.
   */
  const source = async (t: TestContext): Promise<string> => {
    const directory = join(await temporaryDirectory(t), 'earlier');
    await trainHere(t, { directory, args: ['--recipe', recipe, '--steps', '3'] });
    return directory;
  };
  let reference: Promise<Line> | undefined;
  const undisturbed = async (t: TestContext): Promise<Line> =>
    (reference ??= (async () =>
      hashesOf(
        await trainHere(t, { args: [...common, ...steps, '--init-from', await source(t)] }),
      ))());

  test("starts from the source's exact weights and buffers, and records the source", async (t) => {
    const from = await source(t);
    // A learning rate so small that no weight moves by more than that.
    const run = await trainHere(t, {
      args: [...common, '--steps', '1', '--learning-rate', '1e-12', '--init-from', from],
    });
    const [before, after] = await Promise.all(
      [from, run.directory].map((directory) => exported(directory)),
    );
    assert.ok(
      after!.length > 1000 &&
        after!.every((value, index) => Math.abs(value - before![index]!) < 1e-9),
    );
    assert.match(
      run.output(),
      /Starting from the weights of \S+earlier \(step 3\): generator takes all 8; discriminator takes all 10\./,
    );
    const { about, initFrom } = JSON.parse(
      await readFile(join(run.directory, 'config.json'), 'utf8'),
    ) as { about: Line; initFrom: string };
    assert.equal(initFrom, from);
    const [taken] = await eventsNamed(run, 'weights-taken');
    assert.match(taken!['sha256'] as string, /^[0-9a-f]{64}$/);
    assert.equal(about['initialSha256'], taken!['sha256']);
  });

  for (const workers of ['2', '3']) {
    test(`gives the same bits with ${workers} workers as with 1`, { skip: longOnly }, async (t) => {
      const args = ['--workers', workers, ...common, ...steps, '--init-from', await source(t)];
      assert.deepEqual(await hashesOf(await trainHere(t, { args })), await undisturbed(t));
    });
  }

  test('a resume needs the source weights only until the first checkpoint', async (t) => {
    const from = await source(t);
    const directory = join(await temporaryDirectory(t), 'run');
    const killed = async (
      args: readonly string[],
      until: (run: Run) => Promise<void>,
    ): Promise<void> => {
      const run = await startRun(t, { directory, args: ['--workers', '1', ...args] });
      const worker = await startWorker(t, run, ['--recipe', recipe]);
      await until(run);
      for (const { child, exited } of [run, worker]) {
        child.kill('SIGKILL');
        await exited;
      }
    };
    await killed([...common, ...endless, '--checkpoint-every', '0', '--init-from', from], (run) =>
      stepsDone(run, 3),
    );
    const moved = `${from}-moved`;
    await rename(from, moved);
    await assert.rejects(trainHere(t, { directory, args: ['--resume'] }), { code: 'init-invalid' });
    const other = ['--resume', '--init-from', `generator=${join(moved, 'model/generator')}`];
    await assert.rejects(trainHere(t, { directory, args: other }), {
      code: 'resume-invalid',
      message: /run cannot be resumed: it began with other weights than those of \S+: restore them/,
    });
    const hasCheckpoint = async (run: Run): Promise<void> =>
      void (await eventually(
        run,
        'a checkpoint',
        async () => (await eventsNamed(run, 'checkpoint')).length > 0,
      ));
    await killed(
      ['--resume', ...steps, '--init-from', moved, '--checkpoint-every', '3'],
      hasCheckpoint,
    );
    await rm(moved, { recursive: true });
    const last = await trainHere(t, { directory, args: ['--resume', '--workers', '2'] });
    assert.deepEqual(await hashesOf(last), await undisturbed(t));
  });
});

test('--init-from rejects weights of another shape before training', async (t) => {
  const earlier = await trainHere(t, { args: ['--steps', '1', '--grid-every', '0'] });
  const wider = await recipeFile(t, (tiny) => {
    assert.match(tiny, /name: 'generator_hidden'[^}]*units: 24/);
    return tiny.replace(/(name: 'generator_hidden'[^}]*units: )24/, '$125');
  });
  const run = await startRun(t, {
    args: [...spawned, '--recipe', wider, '--steps', '1', '--init-from', earlier.directory],
  });
  assert.equal(
    (await within(run, 'its end', run.exited)).code,
    errorTable['init-invalid'].exitCode,
  );
  assert.match(
    run.output(),
    /^coordinator: --init-from \S+ \(step 1\): network 'generator', weight 'generator_hidden\/kernel' has the shape \[16, 24\] in the loaded weights, but \[16, 25\] in the recipe\. Give its layer another name/m,
  );
  assert.doesNotMatch(run.output(), /^ {4}at /m, 'no stack');
  assert.deepEqual(await run.losses(), []);
});
