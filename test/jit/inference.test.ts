/**
 * What each built-in recipe computes with its trained networks: compiled, it is the uncompiled result
 * within rounding, and a sample has the same bits alone as in a batch.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { copyOf, recipeNames } from '@lockstep/models';
import { type GenerateRequest, initialFlat, type Tensor, textGenerator } from '@lockstep/shared';
import { loadTensorFlow } from '@lockstep/tensorflow';
import { toStoredRun } from '../../packages/coordinator/src/commands/trained/stored-run.ts';
import { tensorsOf } from '../../packages/outputs/src/common/onnx/inputs.ts';
import type { StoredRun } from '../../packages/outputs/src/common/stored-run.ts';
import { functionsOf } from '../../packages/outputs/src/export/onnx/functions.ts';
import { openNetworks } from '../../packages/outputs/src/predict/load-networks.ts';
import { openSampling } from '../../packages/outputs/src/predict/sampling.ts';
import { loadJit } from '../../packages/tensorflow/src/jit/backend.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { planBuiltIn } from '../support/built-in-step.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { busyWeights, relativeDistance, wasm } from '../support/numerics.ts';
import { gpt2s } from '../support/recipe-files.ts';

const tf = await loadTensorFlow({ backend: 'wasm' });
/** Three samples are padded to four. */
const sizes = { batch: 3, length: 5, length2: 4, length3: 4, length4: 4, height: 2, width: 3 };

/** A copy of a GPT-2 with all its layers and heads, whose weights are few. */
async function narrowed(t: TestContext, name: string): Promise<string> {
  const file = join(await temporaryDirectory(t), `${name}.ts`);
  const source = copyOf(name)
    .replace('"width": 768', '"width": 48')
    .replace('"vocabulary": 50257', '"vocabulary": 256');
  assert.notEqual(source, copyOf(name));
  await writeFile(file, source);
  return file;
}

/** A run with made-up weights. */
async function storedRunOf(t: TestContext, name: string): Promise<StoredRun> {
  const prepared = await planBuiltIn(
    t,
    name,
    1,
    gpt2s.includes(name) ? await narrowed(t, name) : name,
  );
  const { recipe, plan } = prepared;
  const compute = await createCompute({ backend: await wasm(), recipe, run: plan.run });
  compute.dispose();
  const networks = Object.entries(compute.manifests).map(([network, manifest], index) => ({
    name: network,
    manifest,
    weights: busyWeights(manifest, index),
    state: manifest.state && initialFlat(manifest.state, plan.run.seed, index),
    optimizer: { slots: {} },
  }));
  const checkpoint = { runId: name, backend: 'jit', cursor: { step: 0 }, networks };
  return toStoredRun({ path: '', options: {}, prepared, checkpoint } as never);
}

const floatsOf = (tensor: Tensor): Float32Array => Float32Array.from(tensor.dataSync());

describe('compiled inference', () => {
  for (const name of recipeNames)
    test(`${name} computes as it does uncompiled, in any batch`, async (t) => {
      const run = await storedRunOf(t, name);
      const { withNetworks, compile, models, dispose } = openNetworks(tf, run);
      t.after(dispose);
      const functions = await withNetworks((networks) =>
        functionsOf(tf, run, networks, models, (each) => each),
      );
      assert.ok(functions.length > 0);
      for (const { inputs, run: compute } of functions) {
        const eager = (given: Record<string, Tensor>): Tensor[] => Object.values(compute(given));
        const compiled = compile((_, given) => eager(given));
        await withNetworks(() =>
          tf.tidy(() => {
            const given = tensorsOf(tf, inputs, sizes);
            const last = Object.fromEntries(
              Object.entries(given).map(([key, each]) => [key, tf.slice(each, 2, 1)]),
            );
            const wanted = eager(given);
            const alone = compiled(last);
            compiled(given).forEach((found, index) => {
              assert.deepEqual(found.shape, wanted[index]!.shape);
              const distance = relativeDistance(floatsOf(found), floatsOf(wanted[index]!));
              assert.ok(distance < 1e-4, `the result ${index} is off by ${distance}`);
              assert.deepEqual(floatsOf(tf.slice(found, 2, 1)), floatsOf(alone[index]!));
            });
          }),
        );
      }
    });
});

describe('samples in this process', () => {
  async function onWorker({ recipe, settings }: StoredRun, job: GenerateRequest) {
    const compute = await createCompute({ backend: await loadJit(), recipe, run: settings });
    Object.entries(compute.manifests).forEach(([network, manifest], index) => {
      const state = manifest.state && initialFlat(manifest.state, settings.seed, index);
      compute.setWeights(network, 0, busyWeights(manifest, index), state);
    });
    return compute.generate(job).finally(() => compute.dispose());
  }

  for (const [name, job] of [
    ['conv-gan', { pictureClass: 1 }],
    ['stylegan', { styling: { truncation: 0.5 } }],
  ] as const)
    test(`an image of ${name} is a worker's, however many are drawn`, async (t) => {
      const run = await storedRunOf(t, name);
      const { generate, dispose } = openSampling(tf, run);
      t.after(dispose);
      const all = await generate({ ...job, count: 9 });
      assert.ok(relativeDistance(all, await onWorker(run, { ...job, count: 9 })) < 1e-4);
      for (const count of [1, 3])
        assert.deepEqual(await generate({ ...job, count }), all.slice(0, (count * all.length) / 9));
    });

  test("a text that outgrows the context is a worker's, although it is compiled", async (t) => {
    const run = await storedRunOf(t, 'gpt');
    const { generate, dispose } = openSampling(tf, run);
    t.after(dispose);
    const { context } = textGenerator(run.recipe)!;
    const prompt = Array.from({ length: context - 3 }, (_, at) => at % 7);
    const job = { count: 3, writing: { prompt, length: 12, temperature: 1 } };
    const wanted = await onWorker(run, job);
    assert.ok(new Set(wanted).size > 3);
    assert.deepEqual(await generate(job), wanted);
  });
});
