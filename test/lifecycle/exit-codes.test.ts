/**
 * Exit codes that only a run under way, or a wait for one, can produce. With `bad-input.isolated.test.ts`
 * and `faults.test.ts`, every code of the error table.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { Packr } from 'msgpackr';
import { Router } from 'zeromq';
import type { faultCodes, lateCodes } from '../support/exit-codes.ts';
import { endless, type Program, start, startRun, startWorker, within } from '../support/harness.ts';
import { quick, recipeFile, stepsDone } from '../support/scenarios.ts';

interface Ending {
  readonly program: Program;
  readonly says: RegExp;
}

const cases: Readonly<
  Record<
    Exclude<(typeof lateCodes)[number], (typeof faultCodes)[number]> | 'recipe-invalid',
    Readonly<Record<string, (t: TestContext) => Promise<Ending>>>
  >
> = {
  'workers-missing': {
    'no worker joined': async (t) => ({
      program: await startRun(t, {
        args: [...quick, '--workers', '2', '--join-timeout', '0.5', '--steps', '3'],
      }),
      says: /^coordinator: Waited for 2 of 2 workers \(ready: none\) for 1 s \(--join-timeout\)\.$/m,
    }),
  },
  'recipe-invalid': {
    'an invalid network that only a worker can detect': async (t) => {
      const recipe = await twinsRecipe(t);
      const run = await startRun(t, { args: [...quick, '--recipe', recipe] });
      return {
        program: await startWorker(t, run, ['--recipe', recipe]),
        says: /^worker: .*generator.*two parameters named 'generator_hidden/m,
      };
    },
    "a recipe error in spawned workers ends the coordinator with the workers' message": async (
      t,
    ) => ({
      program: await startRun(t, {
        args: [
          ...quick,
          '--workers',
          '2',
          '--spawn',
          '--backend',
          'jit',
          '--recipe',
          await twinsRecipe(t),
        ],
      }),
      says: /^coordinator: Recipe 'tiny-gan', network 'generator'.*two parameters named 'generator_hidden/m,
    }),
  },
  'coordinator-unreachable': {
    'no coordinator within --reconnect-timeout': async (t) => ({
      program: start(t, 'worker', [
        '--connect',
        'ipc:///nowhere/lockstep.sock',
        '--backend',
        'jit',
        '--reconnect-timeout',
        '1',
      ]),
      says: /^worker: No coordinator answered at ipc:\/\/\/nowhere\/lockstep\.sock within 1 s \(--reconnect-timeout\)\. (Start one, or check --connect\.$|Nothing listens at)/m,
    }),
  },
  'version-mismatch': {
    'a coordinator of another protocol': async (t) => {
      const endpoint = await coordinatorOfVersion(t, 99);
      return {
        program: start(t, 'worker', ['--connect', endpoint, '--backend', 'jit']),
        says: /^worker: The coordinator has a Lockstep with protocol version 99, and this worker has Lockstep [\d.]+\. Install the same release on both\.$/m,
      };
    },
    'the refusal of a coordinator of another protocol': async (t) => {
      const refusal = { type: 'refuse', reason: 'Install Lockstep 9.9.9.' };
      const endpoint = await coordinatorOfVersion(t, 99, refusal);
      return {
        program: start(t, 'worker', ['--connect', endpoint, '--backend', 'jit', '--persistent']),
        says: /^worker: The coordinator refused this worker, which has Lockstep [\d.]+: Install Lockstep 9\.9\.9\.$/m,
      };
    },
  },
  'recipe-mismatch': {
    'no recipe for a run whose recipe is not built in': async (t) => {
      const run = await startRun(t, { args: quick });
      return {
        program: start(t, 'worker', ['--connect', await run.endpoint(), '--backend', 'jit']),
        says: /^worker: The run uses the recipe 'tiny-gan', which is not built in: start the worker with --recipe FILE\.$/m,
      };
    },
  },
  'numerics-mismatch': {
    'a loss with randomness of its own': async (t) => {
      const loss = 'clip(tf, tf.neg(networks.discriminator(networks.generator(paced(tf, z)))))';
      const recipe = await recipeFile(t, (tiny) =>
        replaced(tiny, `loss: ${loss}`, `loss: tf.mul(tf.randomUniform([]), ${loss})`),
      );
      const run = await startRun(t, { args: [...quick, '--recipe', recipe] });
      const flags = ['--connect', await run.endpoint(), '--backend', 'jit', '--recipe', recipe];
      return {
        // Such a loss cannot be compiled.
        program: start(t, 'worker', flags, { LOCKSTEP_REQUIRE_COMPILING: '' }),
        says: /^worker: Recipe 'tiny-gan', phase 'generator' gave two different results for the same inputs/m,
      };
    },
  },
  stopped: {
    'a coordinator that is preempted': async (t) => {
      const run = await startRun(t, {
        args: [...quick, '--workers', '1', '--spawn', '--backend', 'jit', ...endless],
      });
      await stepsDone(run, 3);
      run.child.kill('SIGUSR2');
      run.child.kill('SIGTERM');
      return {
        program: run,
        says: /Stopped after step \d+: stopped by SIG(USR2|TERM)\. Resume with: .*--resume/,
      };
    },
    'a worker that is preempted': async (t) => {
      const run = await startRun(t, { args: [...quick, ...endless] });
      const worker = await startWorker(t, run);
      await stepsDone(run, 3);
      worker.child.kill('SIGUSR2');
      return { program: worker, says: /Stopped by SIGUSR2\. Exiting\./ };
    },
  },
  'compute-failed': {
    'a backend that breaks down after it was checked': async (t) => {
      // What `generate` computes is checked twice before a worker joins. It would refuse a counter in the file.
      const breakdown =
        "if ((globalThis.calls += 1) > 2) throw Object.assign(new Error('the device is gone'), { name: 'RuntimeError' }); return networks.generator(z);";
      const change = (tiny: string): string =>
        replaced(tiny, '=> networks.generator(z),\n', `=> { ${breakdown} },\n`);
      const recipe = await recipeFile(t, (tiny) => `globalThis.calls = 0;\n${change(tiny)}`);
      const run = await startRun(t, { args: [...quick, '--recipe', recipe, '--grid-every', '1'] });
      return {
        program: await startWorker(t, run, ['--recipe', recipe]),
        says: /^worker: The backend failed in generate: the device is gone/m,
      };
    },
  },
};

for (const [code, byName] of Object.entries(cases) as [
  keyof typeof cases,
  (typeof cases)[keyof typeof cases],
][]) {
  describe(
    `a run ends with ${code} (exit code ${errorTable[code].exitCode})`,
    { concurrency: 2 },
    () => {
      for (const [name, begin] of Object.entries(byName)) {
        test(name, async (t) => {
          const { program, says } = await begin(t);
          const { code: found } = await within(program, 'its end', program.exited);
          assert.equal(found, errorTable[code].exitCode, program.output());
          assert.match(program.output(), says);
          assert.doesNotMatch(program.output(), /^ {4}at /m, 'no stack');
        });
      }
    },
  );
}

/**
 * Writes a recipe with two layers of one name, which only a worker can find, since it builds the
 * networks.
 */
function twinsRecipe(t: TestContext): Promise<string> {
  return recipeFile(t, (tiny) =>
    replaced(
      tiny,
      "tf.layers.dense({ name: 'generator_pixels'",
      "tf.layers.dense({ name: 'generator_hidden', units: 24 }), tf.layers.dense({ name: 'generator_pixels'",
    ),
  );
}

/** Starts a false coordinator that answers every message in another protocol version. */
async function coordinatorOfVersion(t: TestContext, version: number, answer = {}): Promise<string> {
  const router = new Router({ linger: 0 });
  t.after(() => router.close());
  await router.bind('tcp://127.0.0.1:*');
  void (async () => {
    for await (const [peer] of router)
      await router.send([peer!, new Packr({ useRecords: false }).pack([version, answer])]);
  })();
  return router.lastEndpoint!;
}

function replaced(text: string, from: string, to: string): string {
  assert.ok(text.includes(from), `no '${from}' in the tiny recipe`);
  return text.replace(from, to);
}
