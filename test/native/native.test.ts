/** Every failure of `npm run native` is one sentence, and leaves what worked before working. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { Machine, Outcome } from './command.ts';
import { addEarlierBuild, addProgram, currentBuild, emptyMachine, runNative } from './command.ts';

/**
 * Checks that `lockstep-native` refused: one line on stderr, with this sentence in it, no stack,
 * and nothing in the store but the earlier build.
 */
function assertRefused(machine: Machine, outcome: Outcome, sentence: RegExp, exitCode = 1): void {
  assert.match(outcome.errors, sentence);
  assert.equal(
    outcome.errors.trim().split('\n').length,
    1,
    `more than one line:\n${outcome.errors}`,
  );
  assert.match(outcome.errors, /^lockstep-native: .+\n$/);
  assert.equal(outcome.status, exitCode);
  assert.equal(currentBuild(machine), 'before');
  const builds = readdirSync(machine.store).filter(
    (name) => !['.gitignore', 'tensorflow.download'].includes(name),
  );
  assert.deepEqual(builds, ['tensorflow']);
}

const playing = (platform: string, arch: string): string =>
  `import { play } from '${new URL('../systems/played.mjs', import.meta.url).href}'; play('${platform}', '${arch}');`;

/** Makes a folder that looks like TensorFlow's C library until it is linked. */
function addFakeLibrary(machine: Machine): string {
  const library = join(machine.directory, 'library');
  mkdirSync(join(library, 'lib'), { recursive: true });
  for (const name of ['libtensorflow.so.2', 'libtensorflow_framework.so.2'])
    writeFileSync(join(library, 'lib', name), '');
  return library;
}

describe('lockstep-native installer', () => {
  test('an unknown flag is refused by name with exit code 2', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    assertRefused(
      machine,
      runNative(machine, ['--cudda']),
      /Unknown argument: cudda\. Did you mean --cuda\?/,
      2,
    );
    assertRefused(machine, runNative(machine, ['--libtensorflow']), /following: libtensorflow/, 2);
  });

  test('names an unsupported platform, such as an Intel Mac or an old glibc', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const glibc = (version: string): string =>
      `process.report.getReport = () => ({ header: { glibcVersionRuntime: ${version} } });`;
    assertRefused(
      machine,
      runNative(machine, [], { preload: playing('darwin', 'x64') }),
      /no library for macOS on x64; .+ Node for arm64/,
    );
    assertRefused(
      machine,
      runNative(machine, [], { preload: playing('linux', 'riscv64') }),
      /no library for Linux on riscv64; use --backend wasm/,
    );
    assertRefused(
      machine,
      runNative(machine, ['--cuda'], { preload: playing('linux', 'arm64') }),
      /only for Linux on x64, and this is Linux on arm64/,
    );
    assertRefused(
      machine,
      runNative(machine, [], { preload: glibc('undefined') }),
      /need glibc and this system has another/,
    );
    assertRefused(
      machine,
      runNative(machine, [], { preload: glibc("'2.26'") }),
      /2\.27 or newer and this system has 2\.26/,
    );
  });

  test('points to the Visual C++ runtime on Windows before downloading', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const preload = playing('win32', 'x64');
    assertRefused(
      machine,
      runNative(machine, [], { preload }),
      /Visual C\+\+ runtime.+vcruntime140\.dll; install https:\S+vc_redist/,
    );
  });

  test('installs an older cuDNN only for GPUs that need it', (context) => {
    const machine = emptyMachine(context);
    const outputFor = (computeCapability: string): string => {
      addProgram(
        machine,
        'nvidia-smi',
        `echo 'GPU-0000, Tesla V100, 575.57.08, 16384, [N/A], ${computeCapability}'`,
      );
      return runNative(machine, ['--cuda']).output;
    };
    assert.match(
      outputFor('7.0'),
      /^Tesla V100 needs an older cuDNN than other GPUs: taking 9\.10\.2\.21$/m,
    );
    assert.doesNotMatch(outputFor('7.5'), /older/);
  });

  test('rejects a wheel whose hash is not the pinned one', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const wheels = join(machine.directory, 'wheels');
    mkdirSync(wheels);
    for (const name of [
      'tensorflow_cpu-2.21.0-cp312-cp312-manylinux_2_27_x86_64.whl',
      'tensorflow-2.21.0-cp312-cp312-manylinux_2_27_aarch64.whl',
    ]) {
      writeFileSync(join(wheels, name), 'not the pinned wheel');
    }
    const environment = { PIP_FIND_LINKS: wheels };
    assertRefused(
      machine,
      runNative(machine, [], { environment }),
      /does not have the expected SHA-/,
    );
  });

  test('fails before downloading if disk space is short, giving the sizes', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const preload = `import fs from 'node:fs'; import { syncBuiltinESMExports } from 'node:module';
    fs.promises.statfs = async () => ({ bavail: 500_000, bsize: 1000 }); syncBuiltinESMExports();`;
    assertRefused(
      machine,
      runNative(machine, [], { preload }),
      /500 MB free and 1\.4 GB are needed/,
    );
  });

  test('rejects a --libtensorflow folder that is missing or has no library', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const library = join(machine.directory, 'library');
    assertRefused(machine, runNative(machine, ['--libtensorflow', library]), /there is no folder/);
    mkdirSync(join(library, 'lib'), { recursive: true });
    assertRefused(
      machine,
      runNative(machine, ['--libtensorflow', library]),
      /libtensorflow\.so\.2 or libtensorflow_cc\.so\.2/,
    );
  });

  test('does not install a library that fails a test training', (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const library = addFakeLibrary(machine);
    assertRefused(
      machine,
      runNative(machine, ['--libtensorflow', library]),
      /could not train one step, so it was not installed: .+/,
    );
  });

  test("refuses to run twice at once, but takes over a dead installer's lock", async (context) => {
    const machine = emptyMachine(context);
    addEarlierBuild(machine);
    const holding = `import { tryLeaseWithLock } from '@lockstep/shared';
      await tryLeaseWithLock(process.argv[1], {});
      console.log('held');
      process.stdin.resume();`;
    const holder = spawn(
      process.execPath,
      ['--input-type=module', '--eval', holding, join(machine.store, 'tensorflow.lock')],
      { cwd: import.meta.dirname },
    );
    context.after(() => holder.kill('SIGKILL'));
    await once(holder.stdout, 'data');
    const outcome = runNative(machine, []);
    assert.match(
      outcome.errors,
      new RegExp(`tensorflow is being installed by process ${holder.pid} on \\S+; wait`),
    );
    assert.equal(outcome.status, 1);
    holder.kill('SIGKILL');
    await once(holder, 'exit');
    mkdirSync(join(machine.store, 'tensorflow.tmp-interrupted'));
    assertRefused(
      machine,
      runNative(machine, []),
      /\.whl was not found at any place of pip's settings/,
    );
  });

  test("keeps the user's own files in the folder of LOCKSTEP_NATIVE_DIR", (context) => {
    const machine = emptyMachine(context);
    const at = (path: string): string => join(machine.store, path);
    writeFileSync(at('.gitignore'), 'mine\n');
    mkdirSync(at('tensorflow-models'));
    assert.match(runNative(machine, []).errors, /\.whl was not found/);
    assert.ok(existsSync(at('tensorflow-models')));
    assert.match(readFileSync(at('.gitignore'), 'utf8'), /^mine\n\/tensorflow\n/);

    mkdirSync(at('tensorflow/source'), { recursive: true });
    assert.match(
      runNative(machine, []).errors,
      /tensorflow would be replaced, but it has no build\.json/,
    );
    assert.ok(existsSync(at('tensorflow/source')));
  });
});
