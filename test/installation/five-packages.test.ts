/** A run of the main job uses the packages that Lockstep was made for, as V8's coverage shows. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { start, startRun, temporaryDirectory, tinyRecipe } from '../support/harness.ts';
import { standIn, withoutCuda } from '../gpu/stand-in/stand-in.ts';

interface ScriptCoverage {
  readonly url: string;
  readonly functions: readonly {
    readonly functionName: string;
    readonly ranges: readonly { readonly count: number }[];
  }[];
}

/**
 * Reads what NODE_V8_COVERAGE wrote, and returns a function that counts the calls of a function in
 * a package's files.
 */
function readCalls(directory: string): (location: string, name: string) => number {
  const scripts = readdirSync(directory).flatMap(
    (file) =>
      (JSON.parse(readFileSync(join(directory, file), 'utf8')) as { result: ScriptCoverage[] })
        .result,
  );
  return (location, name) =>
    scripts
      .filter(({ url }) => url.includes(`/node_modules/${location}`))
      .flatMap(({ functions }) => functions.filter(({ functionName }) => functionName === name))
      .reduce((sum, { ranges }) => sum + ranges[0]!.count, 0);
}

test('an ordinary run uses all five core dependencies', async (t) => {
  const directory = await temporaryDirectory(t);
  const ofCoordinator = join(directory, 'coordinator');
  const ofWorker = join(directory, 'worker');
  const steps = 3;
  const run = await startRun(t, {
    args: ['--steps', String(steps)],
    timeoutMs: 600_000,
    environment: { NODE_V8_COVERAGE: ofCoordinator },
  });
  const machine = withoutCuda === false ? await standIn(await temporaryDirectory(t), {}) : {};
  const device = withoutCuda === false ? ['--gpu', '0'] : ['--backend', 'wasm'];
  const flags = [...device, '--recipe', tinyRecipe, '--connect', await run.endpoint()];
  const worker = start(t, 'worker', flags, { ...machine, NODE_V8_COVERAGE: ofWorker });
  await run.completed();
  assert.equal((await worker.exited).code, 0);
  const calls = { coordinator: readCalls(ofCoordinator), worker: readCalls(ofWorker) };
  const check = (
    program: keyof typeof calls,
    location: string,
    name: string,
    least: number,
  ): void =>
    assert.ok(
      calls[program](location, name) >= least,
      `the ${program} calls ${name} of ${location} ${calls[program](location, name)} times`,
    );

  await t.test('yargs parses the command lines of coordinator and worker', () => {
    for (const program of ['coordinator', 'worker'] as const)
      check(program, 'yargs/', 'unknownArguments', 1);
  });
  await t.test('zeromq connects coordinator and workers', () => {
    check('coordinator', 'zeromq/', 'Router', 1);
    check('worker', 'zeromq/', 'Dealer', 1);
  });
  await t.test('msgpackr decodes the messages of each step', () => {
    for (const program of ['coordinator', 'worker'] as const)
      check(program, 'msgpackr/', 'unpack', steps);
  });
  await t.test("prom-client's counters, gauges and histograms measure each step", () => {
    check('coordinator', 'prom-client/lib/counter.js', 'incWithoutExemplar', steps);
    check('coordinator', 'prom-client/lib/gauge.js', 'set', steps);
    check('coordinator', 'prom-client/lib/histogram.js', 'observeWithoutExemplar', steps);
  });
  await t.test('@tensorflow/tfjs-node-gpu computes on the GPU', { skip: withoutCuda }, () => {
    check('worker', '@tensorflow/tfjs-node-gpu/', 'NodeJSKernelBackend.executeSingleOutput', 1);
  });
});
