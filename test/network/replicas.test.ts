/**
 * Every built-in recipe has the weights and losses of a star as replicas, through every kind of
 * fault.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { copyOf, recipeNames } from '@lockstep/models';
import { eventually, type Run, start, startRun, temporaryDirectory } from '../support/harness.ts';
import { gpt2s, writeRecipeData } from '../support/recipe-data.ts';
import { assertLent, resultOf } from '../support/replicas.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';
import { requireBuild } from '../support/tensorflow.ts';

const timeoutMs = 900_000;
const shape =
  '--batch-size 4 --shards 4 --grid-every 0 --checkpoint-every 0 --join-timeout 900'.split(' ');

/**
 * A copy of a GPT-2 with a context of 8 tokens: with all 128, one test on `wasm` takes most of an
 * hour.
 */
async function withShortContext(t: TestContext, name: string): Promise<string> {
  const file = join(await temporaryDirectory(t), `${name}.ts`);
  const source = copyOf(name).replace('"context": 128', '"context": 8');
  assert.notEqual(source, copyOf(name));
  await writeFile(file, source);
  return file;
}

async function spawned(
  t: TestContext,
  backend: string,
  args: readonly string[],
  directory?: string,
) {
  const run = await startRun(t, {
    args: [...args, '--spawn', '--backend', backend],
    timeoutMs,
    ...(directory && { directory }),
  });
  return { run, result: await resultOf(run) };
}

/**
 * Trains without end through one fault after the other, and returns the run with the number of
 * steps that it has reported.
 */
async function disturbed(
  t: TestContext,
  backend: string,
  args: readonly string[],
  ofWorkers: readonly string[],
): Promise<{ run: Run; steps: number }> {
  const bind = `ipc://${await temporaryDirectory(t)}/socket`;
  const flags = [
    ...args,
    '--topology',
    'mesh',
    '--steps',
    '1000000',
    '--workers',
    '3',
    '--checkpoint-every',
    '5',
  ];
  const run = await startRun(t, { args: flags, bind, timeoutMs });
  const worker = (name: string) =>
    start(t, 'worker', ['--connect', bind, '--backend', backend, '--name', name, ...ofWorkers])
      .child;
  const steps = async () => (await run.losses()).length;
  const goesOn = async (what: string) => {
    const before = await steps();
    await eventually(run, `steps ${what}`, async () => (await steps()) >= before + 3, timeoutMs);
  };
  const workers = ['killed', 'frozen', 'stays'].map(worker);
  await goesOn('of three replicas');
  workers[0]!.kill('SIGKILL');
  await goesOn('after a death');
  workers[1]!.kill('SIGSTOP');
  workers.push(worker('late'));
  await eventually(
    run,
    'a join',
    async () => (await eventsNamed(run, 'worker-joined')).length > 3,
    timeoutMs,
  );
  await goesOn('without a frozen worker, and with a new one');
  for (const each of workers) each.kill('SIGKILL');
  const last = worker('last');
  await goesOn('after the death of all');
  for (const each of [run.child, last]) each.kill('SIGKILL');
  await run.exited;
  return { run, steps: await steps() };
}

/**
 * From step 100 on, the default interval of evaluations depends on the `--steps` that a run began
 * with. So of those evaluations only the last is compared.
 */
function comparable(result: Awaited<ReturnType<typeof resultOf>>) {
  const evaluations = result.evaluations.filter(
    (line, index, all) => Number(line['step']) < 100 || index === all.length - 1,
  );
  return { ...result, evaluations };
}

/** `gpt2` is `distilgpt2` with twice the layers. */
const distinctRecipes = recipeNames.filter((name) => name !== 'gpt2');

for (const backend of ['tensorflow', 'wasm'])
  // Replicas on the host share their code, so wasm repeats only a GAN with buffers, and a GPT.
  for (const name of backend === 'wasm' ? ['dcgan', 'gpt'] : distinctRecipes)
    test(
      `replicas of ${name} on ${backend} match the parameter server`,
      { skip: longOnly },
      async (t) => {
        if (backend === 'tensorflow' && !requireBuild(t)) return;
        const recipe = gpt2s.includes(name) ? await withShortContext(t, name) : name;
        const args = [
          '--recipe',
          recipe,
          ...(await writeRecipeData(t)).argsFor(name),
          ...shape,
          '--schedule-steps',
          '1000',
        ];
        if (gpt2s.includes(name)) args.push('--tokenizer', 'hf:openai-community/gpt2');
        const { run, steps } = await disturbed(
          t,
          backend,
          args,
          recipe === name ? [] : ['--recipe', recipe],
        );
        const toEnd = (topology: string, workers: number, count: number) =>
          `--topology ${topology} --workers ${workers} --steps ${count}`.split(' ');
        const star = await spawned(t, backend, [...args, ...toEnd('star', 1, steps + 1)]);
        const resumed = await spawned(
          t,
          backend,
          ['--recipe', recipe, '--resume', ...toEnd('star', 1, steps + 1)],
          run.directory,
        );
        assert.deepEqual(
          comparable(resumed.result),
          comparable(star.result),
          'through faults, and resumed as a star',
        );

        const short = await spawned(t, backend, [...args, ...toEnd('star', 1, 3)]);
        for (const workers of [1, 2, 3]) {
          const replicas = await spawned(t, backend, [...args, ...toEnd('mesh', workers, 3)]);
          assert.deepEqual(replicas.result, short.result, `${workers} replicas`);
          await assertLent(replicas.run);
        }
      },
    );
