/** Runs on `jit` across systems and processors, and what `--backend auto` does where it cannot run. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { shellWord } from '@lockstep/shared';
import { longOnly } from '../support/form.ts';
import { bins, type Run, startRun, temporaryDirectory, tinyRecipe } from '../support/harness.ts';
import { flags, hashesOf, stored } from '../support/main-job.ts';
import { eventsNamed, quick, waitForLate } from '../support/scenarios.ts';
import {
  arm64,
  haswell,
  macos,
  type PlayedSystem,
  real,
  sandyBridge,
  startOn,
  timeoutMs,
  windows,
} from './systems.ts';

const patient = ['--worker-timeout', '--join-timeout'].flatMap((flag) => [
  flag,
  `${timeoutMs / 1000}`,
]);

/** Starts a worker that has no TensorFlow. */
async function startWorker(t: TestContext, system: PlayedSystem, run: Run, args: string[]) {
  return startOn(t, system, [bins.worker, ...args, '--connect', await run.endpoint()], {
    variables: { LOCKSTEP_NATIVE_DIR: run.directory },
  });
}

const systems = { arm64, haswell, macos, windows };

test(
  'workers on arm64, Haswell, macOS and Windows share a run, which has the hashes of one worker on x64',
  { skip: Object.values(systems).find(({ skip }) => skip)?.skip },
  async (t) => {
    const args = [...flags, '--workers', '4', '--grid-every', '0', ...patient, ...waitForLate];
    // Wine has a home folder of its own, without the run's default key.
    const run = await startRun(t, { args: [...args, '--insecure'], timeoutMs });
    for (const [name, system] of Object.entries(systems)) {
      // `auto` would start nvidia-smi, and qemu for x64 crashes when Node 24 starts a program.
      const backend = system === haswell ? ['--backend', 'jit'] : [];
      const worker = await startWorker(t, system, run, ['--name', name, ...backend]);
      // The run would wait for a worker that has crashed.
      void worker.exited.then(({ code }) => code === 0 || run.child.kill());
    }
    assert.deepEqual(await hashesOf(run), stored);

    const joined = await eventsNamed(run, 'worker-joined');
    const devices = Object.fromEntries(joined.map(({ worker, device }) => [worker, device]));
    assert.deepEqual([devices['arm64'], devices['haswell']], ['CPU (NEON)', 'CPU (AVX2)']);
    const fingerprints = new Set(joined.map(({ fingerprint }) => fingerprint));
    assert.equal(fingerprints.size, 1, 'all would be admitted without --allow-mixed-numerics');
    const [ended] = await eventsNamed(run, 'coordinator-ended');
    const committed = ended!['shardsCommitted'] as Record<string, number>;
    for (const name of Object.keys(systems))
      assert.ok(committed[name]! > 0, `${name} committed nothing`);
  },
);

async function assertTakesWasm(t: TestContext, system: PlayedSystem, reason: RegExp) {
  const args = [...quick, '--workers', '1', '--steps', '1', ...patient];
  const run = await startRun(t, { args, timeoutMs });
  const worker = await startWorker(t, system, run, ['--recipe', tinyRecipe]);
  await run.completed();
  const [joined] = await eventsNamed(run, 'worker-joined');
  assert.equal(joined!['backend'], 'wasm');
  assert.match(worker.output(), reason);
}

test(
  'a worker without AVX2 takes wasm, and says why',
  { skip: sandyBridge.skip || longOnly },
  (t) => assertTakesWasm(t, sandyBridge, /lacks AVX2 or FMA\. A virtual machine may hide/),
);

test(
  'a worker on a macOS that kills generated code takes wasm, and says why',
  { skip: macos.skip },
  async (t) => {
    const killed = join(await temporaryDirectory(t), 'killed');
    // Only the trial is killed. The worker starts Node also for the proof that the loss is a mean.
    const script = `#!/bin/sh\ncase $1 in *trial.js) kill -KILL $$ ;; esac\nexec ${shellWord(process.execPath)} "$@"\n`;
    await writeFile(killed, script, { mode: 0o755 });
    const preload = `data:text/javascript,process.execPath = ${JSON.stringify(killed)}`;
    await assertTakesWasm(
      t,
      { ...macos, first: ['--import', preload] },
      /a trial of generated code failed on macOS \(SIGKILL\)/,
    );
  },
);

test(
  'a coordinator that cannot run generated code says so once, and gives the same weights',
  { skip: macos.skip },
  async (t) => {
    const preload = join(await temporaryDirectory(t), 'failing-trial.mjs');
    await writeFile(preload, "process.execPath = '/bin/false';");
    const options = `${macos.environment!['NODE_OPTIONS']} --import ${preload}`;
    const [usual, refused] = await Promise.all(
      [{}, { NODE_OPTIONS: options }].map(async (environment) => {
        const args = [...quick, '--workers', '1', '--steps', '5', ...patient];
        const run = await startRun(t, { args, environment, timeoutMs });
        await startWorker(t, real, run, ['--recipe', tinyRecipe]);
        const { weightsSha256 } = await run.completed();
        return { weightsSha256, notices: run.output().match(/optimizers run in WebAssembly/g) };
      }),
    );
    assert.deepEqual(refused!.weightsSha256, usual!.weightsSha256);
    assert.deepEqual([usual!.notices, refused!.notices?.length], [null, 1]);
  },
);

describe('whyNoJit on macOS, where a child process tries the generated code', () => {
  /** Prints the reason, or the error's code. `trial` is the command that starts the child's Node. */
  async function ask(t: TestContext, trial: string, variables = {}): Promise<string> {
    const node = join(await temporaryDirectory(t), 'node');
    const played = macos.environment?.['NODE_OPTIONS'];
    await writeFile(node, `#!/bin/sh\nexec ${trial} ${played} "$@"\n`, { mode: 0o755 });
    const program = `
      import { whyNoJit } from '@lockstep/tensorflow';
      process.execPath = ${JSON.stringify(node)};
      try { console.log(whyNoJit()); } catch ({ code, message }) { console.log(code, message); }`;
    const asked = await startOn(t, macos, ['--input-type=module', '-e', program], { variables });
    await asked.exited;
    return asked.output();
  }

  test('names Rosetta and its cure if there is no AVX2', { skip: sandyBridge.skip }, async (t) => {
    const trial = [sandyBridge.node, ...sandyBridge.first!].map(shellWord).join(' ');
    assert.match(await ask(t, trial), /lacks AVX2 or FMA\. .*Rosetta.*install Node for arm64/);
  });

  test('refuses a wrong LOCKSTEP_MAX_CPU_ISA, as on Linux', { skip: macos.skip }, async (t) => {
    const output = await ask(t, shellWord(process.execPath), { LOCKSTEP_MAX_CPU_ISA: 'sse' });
    assert.match(output, /^usage LOCKSTEP_MAX_CPU_ISA must be avx2 or avx512/);
  });
});
