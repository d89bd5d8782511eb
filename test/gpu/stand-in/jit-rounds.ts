/** `jit` on a GPU against `jit` on the CPU, with workers in this process. jit.test.ts runs this file on the stand-in. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { listGpus, type Recipe, type Tensor } from '@lockstep/shared';
import { type Backend, backendFor } from '@lockstep/tensorflow';
import { recipeOf } from '../../../bench/tutorial-models.ts';
import { loadJitOnGpu } from '../../../packages/tensorflow/src/cuda/jit-on-gpu.ts';
import { loadJit } from '../../../packages/tensorflow/src/jit/backend.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { openStep, planBuiltIn } from '../../support/built-in-step.ts';
import { fewDigits } from '../../support/few-digits.ts';
import { isLong } from '../../support/form.ts';
import { trainBare, trainHere } from '../../support/here.ts';
import { gpt2s } from '../../support/recipe-files.ts';
import { assertLent, everyUpdateRun, mostlyEmpty, resultOf } from '../../support/replicas.ts';
import { type Counts, countsBetween, countsOf } from './stand-in.ts';

const { gpus } = await listGpus(process.env);
const loadGpu = (): Promise<Backend> => loadJitOnGpu(gpus[0]!);
const [cpu, gpu] = [await loadJit(), await loadGpu()];
const inTf32 = backendFor({ execution: 'graph', precision: 'tf32' }, gpu);
const counts = () => countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid);
const planOf = (recipe: Recipe, batchSize: number, shardCount: number) => ({
  recipe,
  plan: { run: { seed: 3, batchSize, shardCount } },
});

/** From the fourth step on, shards are joined. */
async function assertEqualSteps(
  t: TestContext,
  prepared: Parameters<typeof openStep>[1],
  steps = 1,
) {
  const wanted = await (await openStep(t, prepared, cpu))();
  const step = await openStep(t, prepared, gpu);
  const before = counts();
  for (let count = 0; count < steps; count += 1) assert.deepEqual(await step(), wanted);
  assert.ok(countsBetween(before, counts()).launches > 0);
}

describe('the gradient on a GPU', () => {
  const representative = ['conv-gan', 'wgan-gp', 'gpt', 'numbers', 'resnet-classifier'];
  for (const name of isLong ? recipeNames.filter((each) => !gpt2s.includes(each)) : representative)
    test(`of ${name} is the CPU's`, async (t) =>
      assertEqualSteps(t, await planBuiltIn(t, name, 1)));

  const dense = { kind: 'dense', units: 10 };
  const layers = [{ kind: 'embedding', inputDim: 5000, outputDim: 24 }, { kind: 'flatten' }, dense];
  const ofWords: Recipe = {
    ...recipeOf({ batchSize: 17, shape: [5], layers }),
    data: { x: { shape: [5], dtype: 'int32', classes: 5000 } },
  };
  test('of a large embedding, in unequal shards that are joined', (t) =>
    assertEqualSteps(t, planOf(ofWords, 18, 7), 5));

  const withLoss = (loss: (x: Tensor) => Tensor): Recipe => ({
    ...recipeOf({ batchSize: 4, shape: [12], layers: [dense] }),
    phases: [
      {
        name: 'fit',
        updates: 'model',
        inputs: ['x'],
        loss: ({ tf, networks, x }) => ({
          loss: tf.mean(tf.mul(networks['model']!(x as Tensor), loss(x as Tensor))),
        }),
      },
    ],
  });
  const { tf } = gpu;
  test('with a kernel that the host computes', (t) =>
    assertEqualSteps(
      t,
      planOf(
        withLoss((x) => tf.topk(tf.exp(x), 1).values),
        8,
        4,
      ),
      5,
    ));

  test('names an index that is out of range', async (t) => {
    const recipe = withLoss((x) =>
      tf.gather(tf.ones([3, 1]), tf.add(tf.argMax(x, 1), tf.scalar(3, 'int32'))),
    );
    const step = await openStep(t, planOf(recipe, 4, 2), gpu);
    await assert.rejects(step, {
      code: 'recipe-invalid',
      message: /index value \d+ is not in \[0, 2\]/,
    });
  });

  test('is refused for a phase that cannot be compiled', async (t) => {
    const step = await openStep(
      t,
      planOf(
        withLoss((x) => tf.scalar(x.dataSync()[0]!)),
        4,
        1,
      ),
      gpu,
    );
    await assert.rejects(step, {
      code: 'backend-unavailable',
      message: /only compiled steps on a GPU.* --cuda/,
    });
  });

  test('on tensor cores is another, and the same in joined shards', async (t) => {
    const prepared = planOf(
      recipeOf({ batchSize: 32, shape: [24], layers: [dense, dense] }),
      32,
      4,
    );
    const step = await openStep(t, prepared, inTf32);
    const first = await step();
    assert.notDeepEqual(first, await (await openStep(t, prepared, gpu))());
    for (let count = 0; count < 4; count += 1) assert.deepEqual(await step(), first);
  });

  test("has the CPU's fingerprint in float32 alone, and leaves no tensor", async () => {
    const tensors = tf.memory().numTensors;
    const found: string[] = [];
    for (const backend of [cpu, gpu, inTf32]) {
      const compute = await createCompute({
        backend,
        recipe: builtInRecipe('classifier'),
        run: { seed: 1, batchSize: 4, shardCount: 2 },
      });
      found.push(await compute.fingerprint());
      compute.dispose();
    }
    assert.deepEqual([found[1] === found[0], found[2] === found[0]], [true, false]);
    assert.equal(tf.memory().numTensors, tensors);
  });
});

test("a star's round of the default GAN uploads its weights in one piece, and waits once", async (t) => {
  const flags =
    '--recipe conv-gan --set width=2 --batch-size 2 --shards 1 --steps 8 --grid-every 0';
  const afterSteps: Counts[] = [];
  await trainBare(t, {
    args: [...fewDigits, ...`${flags} --quality-images 0 --workers 1 --topology star`.split(' ')],
    backendOf: loadGpu,
    stopsAfter: () => (afterSteps.push(counts()), false),
  });
  // The first steps compile, and the end of a step may race with the worker's next early stage.
  const found = afterSteps.slice(1).map((after, at) => {
    const { launches, uploads, downloads, waits } = countsBetween(afterSteps[at]!, after);
    return `${launches} ${uploads} ${downloads} ${waits}`;
  });
  // Each of two rounds launches noise, a copy into the weights' tensors and two graphs, uploads weights,
  // and downloads a gradient and losses. The one with samples also gathers and decodes them, uploads
  // ids and labels, and downloads the reports of bad indices.
  assert.ok(found.includes('10 4 5 2'), found.join());
});

describe("a run on GPUs has the CPU's weights, losses and evaluations", () => {
  const ways = [
    ['--workers 1 --topology star', 'float32'],
    ['--workers 1 --topology mesh', 'float32'],
    ['--workers 3 --topology mesh', 'fp8-int8'],
    ...(isLong
      ? [
          ['--workers 3 --topology star', 'bf16-both'],
          ['--workers 2 --topology mesh', 'float32'],
        ]
      : []),
  ] as const;
  for (const [way, wire] of ways)
    test(`with ${way} --wire ${wire}`, async (t) => {
      const args = [...(await everyUpdateRun(t, 7)), '--wire', wire];
      const wanted = await resultOf(await trainHere(t, { args: [...args, '--workers', '1'] }));
      const run = await trainHere(t, { args: [...args, ...way.split(' ')], backendOf: loadGpu });
      assert.deepEqual(await resultOf(run), wanted);
      if (way.endsWith('mesh')) await assertLent(run);
    });

  for (const topology of ['star', 'mesh'])
    test(`with shards whose samples are all masked out, in a ${topology}`, async (t) => {
      const args = [
        ...(await everyUpdateRun(t, 6)).with(1, mostlyEmpty),
        '--workers',
        '1',
        '--topology',
        topology,
      ];
      const wanted = await resultOf(await trainHere(t, { args }));
      assert.deepEqual(await resultOf(await trainHere(t, { args, backendOf: loadGpu })), wanted);
    });
});
