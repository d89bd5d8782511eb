/** GPUs that are small, shared or broken: a run trains, or says what is wrong and what helps. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { defaultRecipes } from '@lockstep/models';
import { writeFiles } from '../../../packages/data/src/testing.ts';
import { start, startRun, temporaryDirectory } from '../../support/harness.ts';
import { longOnly } from '../../support/form.ts';
import { png, writeRecipeFiles } from '../../support/recipe-files.ts';
import { type Card, otherCards, rtx3050 } from './cards.ts';
import { chooseEngines } from './real-cudnn.ts';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { countsOf, type Machine, standIn, withoutCuda } from './stand-in.ts';

const laptop = { computeCapability: '8.6', memoryMebibytes: 4096, takenMebibytes: 906 };
/** The workspace with which the default GAN is seen to fit that card. */
const workspaceMebibytes = 448;

/** The other recipes with convolutions, and their data if that is not MNIST. */
const otherRecipes = {
  dcgan: '',
  classifier: '',
  'small-classifier': '',
  diffusion: '',
  flow: '',
  pictures: 'large',
  stylegan: 'large',
  'resnet-classifier': 'large',
  pix2pix: 'large-pairs',
  cyclegan: 'large-pairs',
  sound: 'tones',
};

/** Writes the data of `otherRecipes`, with images of 256 x 256 pixels. */
async function writeData(directory: string): Promise<void> {
  await writeRecipeFiles(directory);
  const image = png(256);
  const paths = ['large/cat', 'large/dog', 'large-pairs/trainA', 'large-pairs/trainB'].flatMap(
    (folder) => [0, 1, 2, 3].map((index) => `${folder}/${index}.png`),
  );
  await writeFiles(directory, Object.fromEntries(paths.map((path) => [path, image])));
}

/** Trains with `worker --gpu 0`, until that worker has ended. */
async function train(
  t: TestContext,
  machine: Partial<Machine>,
  flags: string,
  recipe: string = defaultRecipes.mnist,
) {
  const directory = await temporaryDirectory(t);
  const environment = await standIn(directory, machine);
  const args = `--recipe ${recipe} --workers 1 --join-timeout 600 --worker-timeout 600 ${flags}`;
  const run = await startRun(t, { args: args.split(' '), environment, timeoutMs: 600_000 });
  const worker = start(t, 'worker', ['--gpu', '0', '--connect', await run.endpoint()], environment);
  const { code } = await worker.exited;
  return { run, code, output: worker.output(), counts: countsOf(directory, worker.child.pid!) };
}

/** Asks the real cuDNN for a deterministic engine for each convolution, whose workspace must fit. */
function assertEnginesFit(
  t: TestContext,
  convolutionsFile: string,
  card: Card,
  minimumCount = 20,
): void {
  const engines = chooseEngines(convolutionsFile, card);
  const largest = Math.max(...engines.map((engine) => engine.workspaceMebibytes));
  const replacing = engines.filter((engine) => engine.replacesNondeterministic);
  const slow = replacing.filter((engine) => !engine.usesTensorCores);
  t.diagnostic(
    `${card.name}: ${engines.length} convolutions, with workspaces of up to ${Math.ceil(largest)} MiB. ${replacing.length} engines replace one that is not deterministic, ${slow.length} of them without tensor cores`,
  );
  assert.ok(engines.length >= minimumCount && largest > 0 && largest <= workspaceMebibytes);
}

describe('GPU failures on the stand-in', { skip: withoutCuda }, () => {
  for (const [machine, sentence] of [
    [{ busyGpus: [0] }, /CUDA_ERROR_OUT_OF_MEMORY\. Other processes fill the GPU's memory/],
    [{ contextError: 46 }, /CUDA_ERROR_DEVICE_UNAVAILABLE\. The GPU is in exclusive/],
    [{ initError: 802 }, /CUDA_ERROR_SYSTEM_NOT_READY\. .*Fabric Manager/],
    [{ initError: 803 }, /CUDA_ERROR_SYSTEM_DRIVER_MISMATCH\. .*different versions/],
    [{ initError: 999 }, /cuInit failed with CUDA_ERROR_UNKNOWN\. Check the GPU/],
    [{ pinnedMebibytes: 0 }, /the driver pins none of the host's memory/],
    [{ broken: 'gpu' }, /CUDA_ERROR_ECC_UNCORRECTABLE\. Check the GPU/],
  ] as const)
    test(`rejects a GPU with ${JSON.stringify(machine)}, quoting the driver`, async (t) => {
      const directory = await temporaryDirectory(t);
      const flags = ['--gpu', '0', '--connect', `ipc://${directory}/nobody`];
      const worker = start(t, 'worker', flags, await standIn(directory, machine));
      assert.equal((await worker.exited).code, 12);
      assert.match(worker.output(), sentence);
    });

  test('a star trains with a gradient that is larger than all pinned memory', async (t) => {
    const flags = '--set width=128 --batch-size 4 --steps 2 --grid-every 0 --topology star';
    const { code, output, counts } = await train(t, { pinnedMebibytes: 2 }, flags);
    assert.equal(code, 0, output);
    assert.ok(counts.pageableBytes > 2 * 2 ** 21);
  });

  for (const topology of ['star', 'mesh'])
    test(
      `the default GAN and the real cuDNN's workspaces fit a 4 GB card (${topology})`,
      { skip: longOnly },
      async (t) => {
        const convolutionsFile = join(await temporaryDirectory(t), 'convolutions.jsonl');
        const machine = { ...laptop, workspaceMebibytes, convolutionsFile, pinsReadOnly: false };
        const { run, code, output, counts } = await train(
          t,
          machine,
          `--steps 4 --evaluate-every 2 --topology ${topology}`,
        );
        assert.deepEqual([code, counts.fallbackConvolutions], [0, 0], output);
        assert.doesNotMatch(output, /WARN/);
        assert.match(run.output(), /batch size 8192 in 4 shards/);
        assertEnginesFit(t, convolutionsFile, rtx3050);
      },
    );

  for (const card of otherCards)
    test(
      `the real cuDNN has engines for the default GAN on the ${card.name}`,
      { skip: longOnly },
      async (t) => {
        const convolutionsFile = join(await temporaryDirectory(t), 'convolutions.jsonl');
        // TensorFlow chooses the layout of tensors by the compute capability.
        const machine = { computeCapability: card.computeCapability, convolutionsFile };
        const { code, output } = await train(t, machine, '--steps 2 --evaluate-every 2');
        assert.equal(code, 0, output);
        assertEnginesFit(t, convolutionsFile, card);
      },
    );

  for (const [recipe, data] of Object.entries(otherRecipes))
    test(
      `${recipe} and the real cuDNN's workspaces fit a 4 GB card, with the advised --shards`,
      { skip: longOnly },
      async (t) => {
        const directory = await temporaryDirectory(t);
        await writeData(directory);
        const convolutionsFile = join(directory, 'convolutions.jsonl');
        const machine = { ...laptop, workspaceMebibytes, convolutionsFile };
        const flags = `--steps 1${data === '' ? '' : ` --data ${join(directory, data)}`}`;
        let trained = await train(t, machine, flags, recipe);
        const advice = /--shards \d+/.exec(trained.output)?.[0];
        if (trained.code === 12 && advice !== undefined) {
          await rm(convolutionsFile);
          trained = await train(t, machine, `${flags} ${advice}`, recipe);
        }
        const { run, code, output, counts } = trained;
        assert.deepEqual([code, counts.fallbackConvolutions], [0, 0], run.output() + output);
        t.diagnostic(`${/Recipe .*/.exec(run.output())![0]} ${advice ?? ''}`);
        assertEnginesFit(t, convolutionsFile, rtx3050, 4);
      },
    );

  for (const [what, machine, sentence] of [
    ['workspace', { ...laptop, workspaceMebibytes: 600 }, /3190 of its 4096 MiB.*workspace/],
    ['shard', { memoryMebibytes: 1000 }, /OOM when allocating/],
  ] as const)
    test(
      `a ${what} that does not fit fails without fallback; the advised --shards works`,
      { skip: longOnly },
      async (t) => {
        const { code, output, counts } = await train(t, machine, '--steps 2');
        assert.deepEqual([code, counts.fallbackConvolutions], [12, 0], output);
        assert.match(output, sentence);
        const advised = await train(t, machine, `--steps 2 ${/--shards \d+/.exec(output)![0]}`);
        assert.equal(advised.code, 0, advised.output);
      },
    );

  // The workspace above fits at first. This one is missing already when cuDNN's engine is chosen.
  const neverFits = { ...laptop, workspaceMebibytes: 3000 };
  const oneSmallStep = '--steps 1 --batch-size 8 --set width=16 depth=0 --grid-every 0';

  test('a cuDNN workspace that never fits ends the run without engine fallback', async (t) => {
    const { code, output, counts } = await train(t, neverFits, oneSmallStep);
    assert.deepEqual([code, counts.fallbackConvolutions], [12, 0], output);
    assert.match(output, /workspace/);
  });

  test(
    'a run without pinsCudnnEngine falls back to a cuDNN engine that fits',
    { skip: longOnly },
    async (t) => {
      const { code, output, counts } = await train(
        t,
        neverFits,
        `${oneSmallStep} --arithmetic-without pinsCudnnEngine`,
      );
      assert.ok(code === 0 && counts.fallbackConvolutions > 0, output);
    },
  );

  test(
    'a failing cuDNN engine suggests an option with which the run trains',
    { skip: longOnly },
    async (t) => {
      const machine = { firstEngineFails: true };
      const failed = await train(t, machine, oneSmallStep);
      const [advice] = /--arithmetic-without \w+/.exec(failed.output) ?? assert.fail(failed.output);
      const { code, output, counts } = await train(t, machine, `${oneSmallStep} ${advice}`);
      assert.ok(code === 0 && counts.fallbackConvolutions > 0, output);
    },
  );

  test('reports cuBLAS, cuDNN and memory errors as GPU failures', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/broken-libraries.ts', { computes: false }));

  test('doctor names a cuDNN that does not work', { skip: longOnly }, async (t) => {
    const environment = await standIn(await temporaryDirectory(t), {
      computes: true,
      broken: 'cudnn',
    });
    const doctor = start(t, 'coordinator', ['doctor'], environment);
    await doctor.exited;
    assert.match(doctor.output(), /cuDNN has failed on this GPU/);
  });

  test('TF32 rounding does not fail the startup checks', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/tf32.ts', { hasTensorCores: true }));
});
