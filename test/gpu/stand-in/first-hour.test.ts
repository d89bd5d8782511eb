/** What a real machine has that a new one lacks: other jobs, another cuDNN, too little memory. */
import assert from 'node:assert/strict';
import { copyFile, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { launch, root, startRun, temporaryDirectory } from '../../support/harness.ts';
import { countsIn, type Machine, standIn, withoutCuda } from './stand-in.ts';
import { fewDigits } from '../../support/few-digits.ts';
import { longOnly } from '../../support/form.ts';

const timeoutMs = 600_000;
const sources = join(root, 'packages/tensorflow/src');

const driverOf = (machine: Record<string, string>): string =>
  join(machine['LD_LIBRARY_PATH']!.split(delimiter)[0]!, 'libcuda.so.1');

/** Runs Node, and returns what it printed. */
async function runNode(t: TestContext, args: readonly string[], environment: NodeJS.ProcessEnv) {
  const program = launch(t, [process.execPath, ...args], environment);
  assert.equal((await program.exited).code, 0, program.output());
  return program.output();
}

/** Installs TensorFlow once more. Returns what the installer said, and the GPUs that it opened. */
async function install(t: TestContext, differences: Partial<Machine>) {
  const directory = await temporaryDirectory(t);
  const machine = await standIn(directory, { ...differences, computes: true });
  // --libtensorflow saves the download. Such a TensorFlow finds CUDA on the search path.
  const nvidia = join(storeDirectory(), 'cuda/nvidia');
  const folders = (await readdir(nvidia)).map((name) => join(nvidia, name, 'lib'));
  // Loaded that way, the real cuSOLVER misses functions of the real cuBLAS.
  await symlink(driverOf(machine), join(directory, 'libcusolver.so.11'));
  const installer = join(root, 'packages/tensorflow/bin/lockstep-native.js');
  const args = [installer, '--cuda', '--libtensorflow', join(storeDirectory(), 'cuda/tensorflow')];
  const output = await runNode(t, args, {
    ...machine,
    LOCKSTEP_NATIVE_DIR: join(directory, 'native'),
    LD_LIBRARY_PATH: [directory, machine['LD_LIBRARY_PATH'], ...folders].join(delimiter),
    XLA_FLAGS: `${machine['XLA_FLAGS']} --xla_gpu_cuda_data_dir=${nvidia}/cuda_nvcc`,
  });
  const opened = (await countsIn(directory)).reduce((all, each) => all | each.openedGpus, 0);
  return { output, opened };
}

describe('first use of a GPU on the stand-in', { skip: withoutCuda }, () => {
  test('the installer tests only one GPU, and picks a free one', async (t) => {
    const { output, opened } = await install(t, { gpus: 4, busyGpus: [0, 1, 3] });
    assert.doesNotMatch(output, /No GPU was usable/);
    assert.equal(opened, 0b0100);
  });

  test('the installer succeeds when all GPUs are busy, and says so', async (t) => {
    const { output } = await install(t, { gpus: 2, busyGpus: [0, 1] });
    assert.match(
      output,
      /No GPU was usable just now \(on GPU 0 the test step ended with .* other processes/,
    );
  });

  test("the installer tests a convolution and quotes cuDNN's error", async (t) => {
    const { output } = await install(t, { broken: 'cudnn' });
    assert.match(output, /No GPU was usable just now \(on GPU 0 .*CUDNN_STATUS_EXECUTION_FAILED/);
  });

  test("the installed cuDNN loads none of the system's cuDNN libraries", async (t) => {
    const directory = await temporaryDirectory(t);
    const machine = await standIn(directory);
    const build = join(storeDirectory(), 'cuda');
    const system = join(directory, 'system');
    const driver = driverOf(machine);
    await mkdir(system);
    await symlink(driver, join(system, 'libcuda.so.1'));
    const names = (await readdir(join(build, 'nvidia/cudnn/lib'))).flatMap((name) =>
      ['', '.28', '.28.0'].map((version) => name + version),
    );
    // Any library will do: it shows in the process's maps once it is loaded.
    for (const name of names) await copyFile(driver, join(system, name));
    const parts = names.filter((name) => name.startsWith('libcudnn_'));
    const program = join(directory, 'load.mjs');
    await writeFile(
      program,
      `import { readFileSync } from 'node:fs';
       import { useCudaLibraries } from '${sources}/cuda/cuda-libraries.ts';
       import { loadLibrary } from '${sources}/native/binding/load-library.ts';
       useCudaLibraries('${build}');
       for (const name of ${JSON.stringify(parts)}) loadLibrary(name);
       console.log('version', loadLibrary('libcudnn.so.9').func('size_t cudnnGetVersion()')());
       console.log(readFileSync('/proc/self/maps', 'utf8'));`,
    );
    const environment = { ...machine, LD_PRELOAD: '', LD_LIBRARY_PATH: system };
    const maps = await runNode(t, ['--conditions=source', '--import', 'tsx', program], environment);
    assert.match(maps, /^version 92800$/m);
    assert.doesNotMatch(maps, /system\/libcudnn/);
  });

  test(
    'a model that fits only without its optimizer trains, with a warning',
    { skip: longOnly },
    async (t) => {
      const directory = await temporaryDirectory(t);
      const recipe = join(directory, 'wide.mjs');
      // The replica of these 38 MB can be created, but then its first round lacks memory.
      await writeFile(
        recipe,
        `export default {
        name: 'wide', batchSize: 256, epochs: 1, inputs: {},
        data: { image: { shape: [784], range: [0, 1] } },
        networks: {
          wide: (tf) => tf.sequential({
            layers: [tf.layers.dense({ name: 'wide', units: 12_000, inputShape: [784] })],
          }),
        },
        phases: [{
          name: 'shrink', updates: 'wide', inputs: ['image'],
          loss: ({ tf, networks, image }) => ({ loss: tf.mean(tf.square(networks.wide(image))) }),
        }],
        optimizers: { wide: { kind: 'adam', learningRate: 1e-3 } },
      };`,
      );
      const run = await startRun(t, {
        args: ['--recipe', recipe, '--spawn', '--steps', '3'],
        environment: await standIn(directory, { memoryMebibytes: 570 }),
        timeoutMs,
      });
      await run.completed();
      const log = await readFile(join(run.directory, 'workers/local-0.log'), 'utf8');
      assert.equal(log.match(/WARN .*the CPU updates the weights/g)?.length, 1, log);
    },
  );

  test(
    "a recipe's defaults give no warning, although its shards are small",
    { skip: longOnly },
    async (t) => {
      const run = await startRun(t, {
        args: ['--recipe', 'digits', ...fewDigits, '--spawn', '--steps', '2'],
        environment: await standIn(await temporaryDirectory(t), { computes: true }),
        timeoutMs,
      });
      await run.completed();
      const log = await readFile(join(run.directory, 'workers/local-0.log'), 'utf8');
      assert.match(run.output(), /joined: cuda/);
      assert.doesNotMatch(run.output() + log, /WARN/);
    },
  );
});
