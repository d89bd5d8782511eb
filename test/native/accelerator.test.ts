/**
 * What `cuda` does with a device of its own (packages/tensorflow/src/cuda), on
 * TensorFlow's CPU device, where it computes numbers: uploads, graphs as functions, sums and
 * downloads. Like a GPU, that device takes denormals for zero.
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  dataInputsOf,
  defineRecipe,
  elementCount,
  initialFlat,
  sampleBlocks,
  sampleBytes,
  streams,
  sumInto,
  textGenerator,
  updatedNetworks,
} from '@lockstep/shared';
import { openAccelerator } from '../../packages/tensorflow/src/cuda/accelerator.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { backendFor } from '../../packages/tensorflow/src/backend/execution.ts';
import { loadNativePackage } from '../../packages/tensorflow/src/native/native-library.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { checkedSums } from '../../packages/worker/src/compute/checks/check-sums.ts';
import { fixedSamples } from '../../packages/worker/src/compute/inputs/fixed-rows.ts';
import { busyWeights, relativeDistance } from '../support/numerics.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { isLong, longOnly } from '../support/form.ts';
import type { Recipe, RunSettings, Tensor } from '@lockstep/shared';
import type { Backend, Terms } from '../../packages/tensorflow/src/backend/backend.ts';
import type { LocalCompute } from '../../packages/worker/src/compute/compute-interface.ts';

const run = { seed: 5, batchSize: 8, shardCount: 4 };
const all = [0, 1, 2, 3];

/** The CPU with the kernels of `cuda`: as a backend without memory of its own, and with it. */
async function load(t: TestContext) {
  if (!requireBuild(t)) return undefined;
  const tf = await loadNativePackage(
    'tensorflow',
    '@tensorflow/tfjs-node',
    { CUDA_VISIBLE_DEVICES: '-1' },
    'cuda',
  );
  // New memory for each upload, since this device shares it.
  const accelerator = openAccelerator(tf, (length) => new Float32Array(length));
  assert.ok(accelerator, 'tfjs-node runs on its own addon: run npm run native');
  return {
    tf,
    accelerator,
    host: tfjsNodeBackend('cuda', '', tf),
    device: tfjsNodeBackend('cuda', '', tf, { accelerator }),
  };
}

function setWeights(compute: LocalCompute, network: string, version: number) {
  const manifest = compute.manifests[network]!;
  const state = manifest.state && initialFlat(manifest.state, version, streams.initialState);
  compute.setWeights(network, version, busyWeights(manifest, version), state);
}

async function ready(backend: Backend, recipe: Recipe, settings: Partial<RunSettings> = {}) {
  const compute = await createCompute({ backend, recipe, run: { ...run, ...settings } });
  for (const network of Object.keys(compute.manifests)) setWeights(compute, network, 0);
  return compute;
}

function samplesFor(recipe: Recipe, reader: Pick<Recipe['phases'][number], 'inputs'>) {
  const blocks = sampleBlocks(dataInputsOf(recipe, reader), run.batchSize);
  const samples = new Uint8Array(sampleBytes(blocks));
  for (const { input, start } of blocks) samples.set(fixedSamples(input, run.batchSize), start);
  return samples;
}

const gradientOf = (
  compute: LocalCompute,
  recipe: Recipe,
  phase: number,
  round = 0,
  shards = all,
) =>
  compute.gradient({
    phase,
    round,
    shards,
    sampled: all,
    samples: samplesFor(recipe, recipe.phases[phase]!),
  });

const ways: [string, Pick<RunSettings, 'execution' | 'precision' | 'wire'>][] = [
  ['gan', { execution: 'graph' }],
  ['dcgan', { execution: 'graph', wire: 'bf16' }],
  ['dcgan', { execution: 'graph', wire: 'fp8-int8' }],
  ['classifier', { execution: 'graph', wire: 'int8-both' }],
  ['gpt', { execution: 'graph' }],
  ['gan', { execution: 'xla' }],
  ['gan', { execution: 'graph', precision: 'bf16' }],
];

describe('accelerator', () => {
  for (const [name, way] of ways)
    test(
      `${name}, ${Object.values(way).join(', ')}: device sums are bit-identical to host sums`,
      { skip: way.execution === 'xla' && longOnly },
      async (t) => {
        const loaded = await load(t);
        if (loaded === undefined) return;
        const recipe = builtInRecipe(name);
        const host = await ready(backendFor(way, loaded.host), recipe, way);
        const device = await ready(backendFor(way, loaded.device), recipe, way);
        for (const version of [1, 2])
          for (const [index, phase] of recipe.phases.entries()) {
            device.workAhead({ round: version, shards: [1, 2] });
            const together = await gradientOf(device, recipe, index, version);
            // As the coordinator adds what two workers send, one with three shards.
            const three = await gradientOf(device, recipe, index, version, [0, 1, 2]);
            const one = await gradientOf(device, recipe, index, version, [3]);
            const [left, third, fourth] = [...three.flats, ...one.flats];
            sumInto(third!, [third!, fourth!], device.rounded[index]);
            sumInto(left!, [left!, third!], device.rounded[index]);
            assert.deepEqual(together.outcomes, [...three.outcomes, ...one.outcomes]);
            assert.equal(
              together.flats[0]!.findIndex((sum, at) => !Object.is(sum, left![at])),
              -1,
            );
            const { flats } = await gradientOf(host, recipe, index, version);
            const distance = relativeDistance(left!, flats[0]!);
            assert.ok(distance < (way.wire === undefined ? 1e-5 : 1e-3), String(distance));
            for (const network of updatedNetworks(phase))
              for (const compute of [host, device]) setWeights(compute, network, version);
          }
        for (const compute of [host, device]) compute.dispose();
      },
    );

  test('device sums match host sums for very large gradients and images', async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const length = 1_100_000;
    const recipe = defineRecipe({
      name: 'wide',
      batchSize: 8,
      epochs: 1,
      real: { shape: [length], range: [-1, 1] },
      inputs: {},
      networks: {
        line: (tf) =>
          tf.sequential({
            layers: [tf.layers.dense({ name: 'line', units: 5, inputShape: [length] })],
          }),
      },
      phases: [
        {
          name: 'fit',
          updates: 'line',
          inputs: ['real'],
          loss: ({ tf, networks, real }) => ({ loss: tf.mean(tf.square(networks.line(real))) }),
        },
      ],
      optimizers: { line: { kind: 'sgd', learningRate: 1 } },
    });
    const device = await ready(loaded.device, recipe);
    const job = {
      phase: 0,
      round: 0,
      sampled: all,
      samples: samplesFor(recipe, recipe.phases[0]!),
    };
    const shards: Float32Array[] = [];
    for (const shard of all)
      shards.push(...(await device.gradient({ ...job, shards: [shard] })).flats);
    for (const [left, right] of [
      [0, 1],
      [2, 3],
      [0, 2],
    ] as const)
      sumInto(shards[left]!, [shards[left]!, shards[right]!]);
    const [total] = (await device.gradient({ ...job, shards: all })).flats;
    assert.equal(
      total!.findIndex((number, index) => !Object.is(number, shards[0]![index])),
      -1,
    );
    device.dispose();
  });

  test('the summation self-check passes, and fails if denormals reach the addition', async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const { tf, accelerator } = loaded;
    for (const format of ['bf16', 'fp8', 'int8'] as const)
      assert.ok(checkedSums(tf, accelerator, format).includes(2));
    const asSums = (terms: Terms): Terms =>
      'left' in terms
        ? { left: asSums(terms.left), right: asSums(terms.right) }
        : 'sum' in terms
          ? terms
          : { sum: terms.gradient };
    const unflushed: typeof accelerator = {
      ...accelerator,
      sum: (terms, rounded) => accelerator.sum(asSums(terms), rounded),
    };
    assert.throws(() => checkedSums(tf, unflushed), {
      code: 'numerics-mismatch',
      message: /--arithmetic-without sumsShardsOnGpu,/,
    });
  });

  test('without sumsShardsOnGpu, the host adds the gradients', async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const recipe = builtInRecipe('vae');
    const job = { phase: 0, round: 0, shards: all, samples: samplesFor(recipe, recipe.phases[0]!) };
    const sum = t.mock.method(loaded.accelerator, 'sum');
    async function computeWith(settings: Partial<RunSettings>) {
      sum.mock.resetCalls();
      const compute = await ready(loaded!.device, recipe, settings);
      const { flats } = await compute.gradient(job);
      compute.dispose();
      return { gradient: flats[0]!, isOnGpu: sum.mock.callCount() > 0 };
    }
    const usual = await computeWith({});
    const without = await computeWith({ arithmeticWithout: 'sumsShardsOnGpu' });
    assert.deepEqual([usual.isOnGpu, without.isOnGpu], [true, false]);
    assert.ok(relativeDistance(without.gradient, usual.gradient) < 1e-5);
  });

  for (const name of ['conditional-gan', 'gpt', 'classifier', ...(isLong ? ['pictures'] : [])])
    test(`${name}: evaluations and samples as graphs match eager execution`, async (t) => {
      const loaded = await load(t);
      if (loaded === undefined) return;
      const recipe = builtInRecipe(name);
      const results = [];
      for (const backend of [loaded.host, loaded.device]) {
        const compute = await ready(backend, recipe);
        const found: number[] = [];
        for (const [evaluation, spec] of (recipe.evaluations ?? []).entries()) {
          const job = {
            evaluation,
            rows: { start: 0, count: run.batchSize },
            shards: all,
            samples: samplesFor(recipe, spec),
          };
          found.push(
            ...(await compute.evaluate(job)).flatMap(({ metrics }) => Object.values(metrics)),
          );
        }
        const writing = textGenerator(recipe) && {
          writing: { prompt: [1, 2, 3], length: 16, temperature: 1 },
        };
        if (recipe.generate !== undefined)
          found.push(...(await compute.generate({ count: 2, ...writing })));
        if (recipe.describe !== undefined)
          found.push(
            ...(await compute.generate({
              count: 2,
              input: { call: 'describe', samples: new Uint8Array(2 * 784).fill(99) },
            })),
          );
        results.push(found);
        compute.dispose();
      }
      const distance = relativeDistance(results[1]!, results[0]!);
      assert.ok(distance < 1e-4, String(distance));
    });

  test("a fully masked shard adds nothing, and large noise matches the host's", async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    for (const hasWeight of [true, false]) {
      const recipe = defineRecipe({
        name: 'masked',
        batchSize: 8,
        epochs: 1,
        data: { mask: { shape: [], dtype: 'float32' } },
        inputs: { noise: { shape: [1024], distribution: 'normal' } },
        networks: {
          line: (tf) =>
            tf.sequential({
              layers: [tf.layers.dense({ name: 'line', units: 1, inputShape: [3] })],
            }),
        },
        phases: [
          {
            name: 'fit',
            updates: 'line',
            inputs: ['mask', 'noise'],
            loss({ tf, networks, mask, noise }) {
              const outputs: Tensor = networks.line(tf.slice(noise, [0, 1021], [-1, 3]));
              const errors = tf.mul(tf.square(outputs).flatten(), mask);
              return {
                loss: tf.div(tf.sum(errors), tf.sum(mask)),
                ...(hasWeight && { weight: tf.sum(mask) }),
              };
            },
          },
        ],
        optimizers: { line: { kind: 'sgd', learningRate: 1 } },
      });
      const job = {
        phase: 0,
        round: 0,
        shards: all,
        samples: new Uint8Array(Float32Array.of(1, 1, 0, 0, 1, 0, 1, 1).buffer),
      };
      const host: LocalCompute = await ready(loaded.host, recipe);
      const device: LocalCompute = await ready(loaded.device, recipe);
      const { flats, outcomes } = await device.gradient(job);
      assert.ok(relativeDistance(flats[0]!, (await host.gradient(job)).flats[0]!) < 1e-5);
      const empty = hasWeight
        ? { weight: 0 }
        : { lossDivisor: { count: 2 ** -50 }, metricDivisors: {} };
      assert.deepEqual(outcomes[1], { shard: 1, loss: 0, metrics: {}, ...empty });
      // The last two shards, by themselves, need no second try on the host.
      const halves = [
        await device.gradient({ ...job, sampled: all, shards: [0, 1] }),
        await device.gradient({ ...job, sampled: all, shards: [2, 3] }),
      ];
      const [left, right] = halves.map((each) => each.flats[0]!);
      sumInto(left!, [left!, right!]);
      assert.deepEqual(flats, [left]);
      for (const compute of [host, device]) compute.dispose();
    }
  });

  test("a script's predictions come back from shards of unequal sizes", async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const line = defineRecipe({
      name: 'line',
      batchSize: 6,
      epochs: 1,
      data: { x: { shape: [1], dtype: 'float32' } },
      inputs: {},
      networks: {
        line: (tf) =>
          tf.sequential({ layers: [tf.layers.dense({ name: 'line', units: 1, inputShape: [1] })] }),
      },
      phases: [
        {
          name: 'fit',
          updates: 'line',
          inputs: ['x'],
          loss: ({ tf, networks, x }) => ({
            loss: tf.mean(tf.square(networks.line(x))),
            predictions: tf.concat([tf.tensor1d([0]), tf.reshape(x, [-1])]),
          }),
        },
      ],
      optimizers: { line: { kind: 'sgd', learningRate: 1 } },
    });
    const samples = new Uint8Array(Float32Array.of(1, 2, 3, 4, 5, 6).buffer);
    const way = { execution: 'graph', batchSize: 6 } as const;
    for (const backend of [loaded.host, loaded.device]) {
      const compute = await ready(backendFor(way, backend), { ...line, isFromScript: true }, way);
      for (const round of [0, 1, 2]) {
        const { outcomes } = await compute.gradient({ phase: 0, round, shards: all, samples });
        assert.equal(
          outcomes.map(({ predictions }) => predictions).join(' '),
          '0,1,2 0,3,4 0,5 0,6',
        );
      }
      compute.dispose();
    }
  });

  test('four shards upload only changed weights and byte pixels, and download one gradient', async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const recipe = builtInRecipe('gan');
    const compute = await ready(loaded.device, recipe);
    const bytesOf = (network: string) => 4 * compute.manifests[network]!.length;
    const inputBytes =
      run.batchSize *
      (elementCount(recipe.real!.shape) + 4 * elementCount(recipe.inputs['z']!.shape));
    const metrics = Object.keys((await gradientOf(compute, recipe, 0)).outcomes[0]!.metrics).length;
    const fromDevice = bytesOf('discriminator') + all.length * 4 * (1 + metrics);
    for (const networks of [[], ['discriminator'], ['generator'], ['discriminator', 'generator']]) {
      for (const network of networks) setWeights(compute, network, 1);
      const toDevice = networks.reduce((sum, network) => sum + bytesOf(network), inputBytes);
      assert.deepEqual(
        (await gradientOf(compute, recipe, 0, 2)).copied,
        { toDevice, fromDevice },
        networks.join(),
      );
    }
    compute.dispose();
  });

  test('eight weight versions leak no tensors', async (t) => {
    const loaded = await load(t);
    if (loaded === undefined) return;
    const { tf } = loaded;
    const addon = (tf.backend() as unknown as { binding: { getNumOfTensors(): number } }).binding;
    const counts = () => [tf.memory().numTensors, addon.getNumOfTensors()];
    const before = counts();
    const recipe = builtInRecipe('gan');
    const compute = await ready(loaded.device, recipe);
    const seen = new Set<string>();
    for (let version = 1; version <= 8; version += 1) {
      for (const network of Object.keys(compute.manifests)) setWeights(compute, network, version);
      for (const phase of recipe.phases.keys()) await gradientOf(compute, recipe, phase, version);
      await compute.generate({ count: 8 });
      seen.add(counts().join());
    }
    assert.equal(seen.size, 1, [...seen].join('; '));
    compute.dispose();
    assert.deepEqual(counts(), before);
  });
});
