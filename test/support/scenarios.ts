/**
 * What the tests of lifecycles and faults share: short runs, their undisturbed result, recipes made
 * on the spot, and holding a run still.
 */
import assert from 'node:assert/strict';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import {
  eventually,
  type Line,
  type Program,
  refusal,
  type Run,
  type RunFiles,
  startRun,
  type Summary,
  temporaryDirectory,
  tinyRecipe,
  within,
} from './harness.ts';
import { freeze } from './processes.ts';
import { fewDigits } from './few-digits.ts';

/**
 * Number of steps of a run that tests disturb: enough to interrupt it in the middle, and few, since
 * many such runs are trained.
 */
export const steps = 60;
export const quick = [...fewDigits, '--shards', '2', '--batch-size', '16', '--grid-every', '0'];
export const spawnOne = ['--workers', '1', '--spawn', '--backend', 'jit'];
export const spawnTwo = ['--workers', '2', '--spawn', '--backend', 'jit'];

/**
 * Flags with which the run waits for a late worker: nobody else can compute its shards where bits
 * may differ.
 */
export const waitForLate = ['--allow-mixed-numerics'];

export interface Outcome {
  readonly weightsSha256: Summary['weightsSha256'];
  readonly losses: readonly Line[];
}

/**
 * Weights and losses of `steps` quick steps that nothing disturbed; computed once per command, and
 * kept where its test files find it.
 */
export function undisturbed(t: TestContext): Promise<Outcome> {
  reference ??= (async () => {
    const file = join(
      process.env['LOCKSTEP_TESTS'] ?? (await temporaryDirectory(t)),
      'undisturbed.json',
    );
    const known = await readFile(file, 'utf8').catch(() => undefined);
    if (known !== undefined) return JSON.parse(known) as Outcome;
    const run = await startRun(t, {
      args: [...quick, ...spawnOne, '--steps', String(steps)],
    });
    const { weightsSha256 } = await run.completed();
    const outcome = { weightsSha256, losses: await run.losses() };
    // Renamed, so that no other test file reads a part of it.
    await writeFile(`${file}.${process.pid}`, JSON.stringify(outcome));
    await rename(`${file}.${process.pid}`, file);
    return outcome;
  })();
  return reference;
}
let reference: Promise<Outcome> | undefined;

/**
 * Checks that a run which went on for longer had the losses of `undisturbed` until then, and so the
 * weights.
 */
export async function assertUndisturbedSteps(t: TestContext, run: Run): Promise<void> {
  assert.deepEqual((await run.losses()).slice(0, steps), (await undisturbed(t)).losses);
}

/** Makes a directory of keys for a run, with those of the named workers. */
export async function makeKeys(t: TestContext, ...workers: string[]): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'keys');
  const { code, output } = await refusal(t, 'coordinator', [
    'keys',
    '--keys',
    directory,
    '--worker',
    ...workers,
  ]);
  assert.equal(code, 0, output);
  return directory;
}

export async function status(run: Run): Promise<{
  state: string;
  reason: string;
  ready: boolean;
  step: number;
  workers: { each: { name: string; shardsCommitted: number }[] };
}> {
  const response = await fetch(`${await run.metricsUrl()}/status`);
  return (await response.json()) as Awaited<ReturnType<typeof status>>;
}

/** Bytes that the coordinator sends and receives in a step, measured after the first steps. */
export async function bytesPerStep(run: Run): Promise<number> {
  const look = async (step: number): Promise<{ readonly bytes: number; readonly step: number }> =>
    eventually(run, `step ${step}`, async () => {
      const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
      const sum = (name: string): number =>
        [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))].reduce(
          (total, [, value]) => total + Number(value),
          0,
        );
      const now = sum('lockstep_run_step');
      return now >= step && { bytes: sum('lockstep_transferred_bytes_total'), step: now };
    });
  const first = await look(2);
  // The bytes may be read between the phases of a step, which must count for little.
  const last = await look(first.step + 20);
  return (last.bytes - first.bytes) / (last.step - first.step);
}

export async function stepsDone(run: Run, count: number): Promise<void> {
  await eventually(run, `${count} steps`, async () => (await run.losses()).length >= count);
}

/** The environment of a coordinator that is killed as soon as it has a checkpoint of a step. */
export const crashing: NodeJS.ProcessEnv = {
  NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${new URL('../fixtures/crash.mjs', import.meta.url).href}`,
};

/** Waits for the end of a coordinator with the environment `crashing`, which must leave its run unfinished. */
export async function awaitCrash(run: Run): Promise<void> {
  const { code } = await within(run, 'its end', run.exited);
  assert.notEqual(code, 0, run.output());
  assert.deepEqual(await eventsNamed(run, 'coordinator-ended'), [], run.output());
}

export async function eventsNamed(run: RunFiles, event: string): Promise<Line[]> {
  return (await run.events()).filter((line) => line['event'] === event);
}

/** Why a run that has ended chose its topologies, one reason on each line. */
export async function topologyReasons(run: RunFiles): Promise<string> {
  return (await eventsNamed(run, 'topology')).map(({ reason }) => String(reason)).join('\n');
}

/**
 * Stops a worker so that the run waits for it in a round of `phase` (of any phase, if undefined),
 * and stays there.
 * The worker's name is needed because the coordinator's status names the workers it waits for.
 */
export async function hold(
  run: Run,
  worker: { readonly pid: number; readonly name: string },
  phase?: string,
): Promise<void> {
  for (;;) {
    await freeze(worker.pid);
    let previous = { reason: '', times: 0 };
    // Its last answer may still be on its way, and others may compute: only a sentence that stays
    // the same counts.
    const reason = await eventually(run, 'a round that stands still', async () => {
      const { reason: now } = await status(run);
      previous = { reason: now, times: now === previous.reason ? previous.times + 1 : 0 };
      return previous.times >= 5 && now;
    });
    // In a mesh others may wait for it as well: then it is tried again at another moment.
    if (
      reason.endsWith(` from ${worker.name}.`) &&
      (phase === undefined || reason.includes(`phase ${phase} `))
    )
      return;
    process.kill(worker.pid, 'SIGCONT');
  }
}

/**
 * Writes a recipe file for one test. `change` gets the text of the tiny recipe and returns the new
 * one.
 */
export async function recipeFile(
  t: TestContext,
  change: (tiny: string) => string,
): Promise<string> {
  const path = join(await temporaryDirectory(t), 'recipe.mjs');
  const original = await readFile(tinyRecipe, 'utf8');
  const changed = change(original);
  assert.notEqual(changed, original, 'the change must find its place in the recipe');
  await writeFile(path, changed);
  return path;
}

export async function lookingForCoordinator(worker: Program): Promise<void> {
  await eventually(worker, 'a worker that looks for a coordinator', () =>
    worker.output().includes('Looking for a coordinator'),
  );
}

/** Writes eight images of two classes, in several sizes. */
export async function writeImages(path: string): Promise<void> {
  const drawn = (index: number) =>
    PNG.sync.write(new PNG({ width: 20 + index, height: 20, fill: true }));
  const names = Array.from(
    { length: 8 },
    (_, index) => `${index % 2 === 0 ? 'cat' : 'dog'}/${index}.png`,
  );
  await writeFiles(path, Object.fromEntries(names.map((name, index) => [name, drawn(index)])));
}

/** Writes eight images of one colour each, with captions that say which. */
export async function writeCaptioned(path: string): Promise<void> {
  const colours = { black: [0, 0, 0], red: [255, 0, 0], green: [0, 255, 0], blue: [0, 0, 255] };
  const images = Object.entries(colours).flatMap(([name, colour]) =>
    ['sky', 'sea'].map((place) => {
      const image = new PNG({ width: 16, height: 16 });
      for (let pixel = 0; pixel < 256; pixel += 1) image.data.set([...colour, 255], 4 * pixel);
      return [`${name}-${place}.png`, PNG.sync.write(image)] as const;
    }),
  );
  await writeFiles(path, Object.fromEntries(images));
}
