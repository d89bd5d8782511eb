import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Apply, LayersModel, Recipe, Tensor, Tf } from '@lockstep/shared';
import {
  atOnce,
  cover,
  initialFlat,
  roundFlat,
  sequence,
  shardSizes,
  streams,
  sumInto,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { isLong, scaleRuns } from '../../../../test/support/form.ts';
import type { LocalCompute } from './compute-interface.ts';
import { createCompute } from './compute.ts';
import { type Context, cpu, type Loss, ready, tf, tiny } from './testing.ts';

/** Pixels of the batch's positions, and of the shards of a job. */
const next = sequence(1, 2, 3, 4);
const batch = Uint8Array.from({ length: 10 * 4 }, () => next() & 0xff);
function samplesOf(shards: readonly number[], batchSize: number, shardCount: number): Uint8Array {
  const sizes = shardSizes(batchSize, shardCount);
  const bytes: number[] = [];
  let start = 0;
  sizes.forEach((size, shard) => {
    if (shards.includes(shard)) bytes.push(...batch.subarray(start * 4, (start + size) * 4));
    start += size;
  });
  return Uint8Array.from(bytes);
}

/** The tree again, written differently: whole levels from the leaves up. */
function levelByLevel(leaves: readonly Float32Array[], level: number, index: number): Float32Array {
  let current: Float32Array[] = leaves.map((leaf) => leaf.slice());
  for (let step = 0; step < level; step += 1) {
    const above: Float32Array[] = [];
    for (let left = 0; left < current.length; left += 2) {
      if (left + 1 < current.length) sumInto(current[left]!, [current[left]!, current[left + 1]!]);
      above.push(current[left]!);
    }
    current = above;
  }
  return current[index]!;
}

describe('worker compute', () => {
  test("pre-sums shards into the fewest nodes of the coordinator's summation tree", async () => {
    for (const shardCount of [1, 2, 3, 5, ...(isLong ? [6] : [])]) {
      const compute = await ready({ shardCount });
      const all = Array.from({ length: shardCount }, (_, shard) => shard);
      const alone: Float32Array[] = [];
      for (const shard of all) {
        const { nodes, flats } = await compute.gradient({
          phase: 0,
          round: 3,
          shards: [shard],
          samples: samplesOf([shard], 10, shardCount),
        });
        assert.deepEqual(nodes, cover([shard], shardCount));
        alone.push(flats[0]!);
      }
      for (let mask = 1; mask < 2 ** shardCount; mask += 1) {
        const shards = all.filter((shard) => (mask >> shard) & 1);
        const answer = await compute.gradient({
          phase: 0,
          round: 3,
          shards: shards.toReversed(),
          samples: samplesOf(shards, 10, shardCount),
        });
        assert.deepEqual(answer.nodes, cover(shards, shardCount));
        assert.deepEqual(
          answer.flats,
          answer.nodes.map((node) => levelByLevel(alone, node.level, node.index)),
          `shards ${shards.join(',')} of ${shardCount}`,
        );
        assert.deepEqual(
          answer.outcomes.map(({ shard }) => shard),
          shards,
        );
      }
      compute.dispose();
    }
  });

  for (const [wire, format] of [
    ['bf16', 'bf16'],
    ['fp8-int8', 'fp8'],
    ['int8-both', 'int8'],
  ] as const)
    test(`rounds each shard and each sum with --wire ${wire}`, async () => {
      const exact = await ready();
      const compute = await ready({ wire });
      const of = async (from: LocalCompute, shards: readonly number[]): Promise<Float32Array> =>
        (await from.gradient({ phase: 0, round: 3, shards, samples: samplesOf(shards, 10, 4) }))
          .flats[0]!;
      const rounded = (flat: Float32Array): Float32Array => {
        atOnce(roundFlat(flat, { format, count: flat.length }));
        return flat;
      };
      const leaves = await Promise.all([0, 1, 2, 3].map((shard) => of(exact, [shard])));
      assert.notDeepEqual(rounded(leaves[0]!.slice()), leaves[0]);
      leaves.forEach(rounded);
      assert.deepEqual(await of(compute, [2]), leaves[2]);
      const pair = (left: Float32Array, right: Float32Array): Float32Array =>
        rounded(left.map((value, index) => value + right[index]!));
      assert.deepEqual(
        await of(compute, [0, 1, 2, 3]),
        pair(pair(leaves[0]!, leaves[1]!), pair(leaves[2]!, leaves[3]!)),
      );
      assert.equal(compute.rounded[0]!.count, compute.manifests['discriminator']!.length);
      assert.equal(exact.rounded[0]!.count, 0);
      assert.notEqual(await compute.fingerprint(), await exact.fingerprint());
    });

  test('weights gradients by shard size, but not losses and metrics', async () => {
    const whole = await ready({ batchSize: 10, shardCount: 1 });
    const halves = await ready({ batchSize: 10, shardCount: 2 });
    const answer = await halves.gradient({ phase: 0, round: 0, shards: [0, 1], samples: batch });
    const expected = await whole.gradient({ phase: 0, round: 0, shards: [0], samples: batch });
    const mean = (answer.outcomes[0]!.loss + answer.outcomes[1]!.loss) / 2;
    assert.ok(Math.abs(mean - expected.outcomes[0]!.loss) < 1e-6);
    assert.equal(answer.flats.length, 1);
    answer.flats[0]!.forEach((value, index) =>
      assert.ok(Math.abs(value - expected.flats[0]![index]!) < 1e-6),
    );
    assert.deepEqual(Object.keys(answer.outcomes[0]!.metrics), ['score', 'dice']);
  });

  test('a gradient depends only on weights, samples, round, position and seed', async () => {
    const one = await ready();
    const two = await ready();
    const job = { phase: 0, round: 5, shards: [1], samples: samplesOf([1], 10, 4) };
    const base = await one.gradient(job);
    await two.gradient({ ...job, round: 9 });
    assert.deepEqual(await two.gradient(job), base, 'another process with another history');
    assert.notDeepEqual((await one.gradient({ ...job, round: 6 })).flats, base.flats, 'round');
    assert.notDeepEqual(
      (await one.gradient({ ...job, samples: job.samples.map((pixel) => 255 - pixel) })).flats,
      base.flats,
      'samples',
    );
    const reseeded = await ready();
    const other = await ready({ seed: 8 });
    for (const [network, manifest] of Object.entries(other.manifests))
      other.setWeights(network, 0, initialFlat(manifest, 7, streams.initialWeights));
    assert.deepEqual(await reseeded.gradient(job), base);
    assert.notDeepEqual((await other.gradient(job)).flats, base.flats, 'seed');
    one.setWeights('generator', 1, new Float32Array(one.manifests['generator']!.length).fill(0.1));
    assert.notDeepEqual((await one.gradient(job)).flats, base.flats, 'weights');
  });

  test('precomputed random inputs change no result, whether used or not', async () => {
    const plain = await ready();
    const ahead = await ready();
    for (const [round, shards] of [
      [5, [1]],
      [5, [1, 2]],
      [6, [0, 1]],
    ] as const) {
      for (const phase of [0, 1]) {
        const job = {
          phase,
          round,
          shards,
          samples: phase === 0 ? samplesOf(shards, 10, 4) : new Uint8Array(),
        };
        ahead.workAhead({ round: 5, shards: [1, 2] });
        // The second time they have been used already.
        for (let time = 0; time < 2; time += 1)
          assert.deepEqual(await ahead.gradient(job), await plain.gradient(job));
      }
    }
  });

  test('a phase that reads no samples gets none', async () => {
    const compute = await ready();
    const answer = await compute.gradient({
      phase: 1,
      round: 0,
      shards: [0, 1, 2, 3],
      samples: new Uint8Array(),
    });
    assert.equal(answer.flats[0]!.length, compute.manifests['generator']!.length);
    await assert.rejects(
      compute.gradient({ phase: 0, round: 0, shards: [0], samples: new Uint8Array(5) }),
      /5 bytes of samples for shards 0/,
    );
  });

  test('tracks weight versions, and rejects weights of the wrong length', async () => {
    const compute = await createCompute({
      backend: cpu,
      recipe: tiny,
      run: { seed: 1, batchSize: 4, shardCount: 1 },
    });
    assert.equal(compute.version('generator'), undefined);
    await assert.rejects(
      compute.gradient({ phase: 1, round: 0, shards: [0], samples: new Uint8Array() }),
      /network 'generator' has not received its weights from the coordinator yet/,
    );
    compute.setWeights('generator', 3, new Float32Array(compute.manifests['generator']!.length));
    assert.equal(compute.version('generator'), 3);
    assert.throws(
      () => compute.setWeights('generator', 4, new Float32Array(2)),
      /has 2 elements, but the network has/,
    );
    assert.equal(compute.version('generator'), 3, 'a refused flat changes nothing');
    assert.throws(
      () => compute.setWeights('nobody', 0, new Float32Array(2)),
      /no network 'nobody'/,
    );
  });

  test('generates previews from fixed noise that depends only on the seed', async () => {
    const compute = await ready();
    const images = await compute.generate({ count: 6 });
    assert.equal(images.length, 6 * 4);
    await compute.gradient({ phase: 1, round: 4, shards: [0], samples: new Uint8Array() });
    assert.deepEqual(await compute.generate({ count: 6 }), images);
    assert.deepEqual(await compute.generate({ count: 2 }), images.slice(0, 8));
    const other = await ready({ seed: 8 });
    for (const [network, manifest] of Object.entries(other.manifests))
      other.setWeights(network, 0, initialFlat(manifest, 7, streams.initialWeights));
    assert.notDeepEqual(await other.generate({ count: 6 }), images);
  });

  test('leaks no tensors over many steps, and dispose frees all', async () => {
    const before = tf.memory().numTensors;
    const compute = await ready();
    const [generator, discriminator] = ['generator', 'discriminator'].map((network) =>
      initialFlat(compute.manifests[network]!, 1, 1),
    );
    const counts = new Set<number>();
    for (let step = 0; step < scaleRuns(40); step += 1) {
      await compute.gradient({
        phase: 0,
        round: step * 2,
        shards: [0, 1, 3],
        samples: samplesOf([0, 1, 3], 10, 4),
      });
      compute.setWeights('discriminator', step, discriminator!.slice());
      await compute.gradient({
        phase: 1,
        round: step * 2 + 1,
        shards: [0, 1, 3],
        samples: new Uint8Array(),
      });
      compute.setWeights('generator', step, generator!.slice());
      if (step % 50 === 0) await compute.generate({ count: 3 });
      counts.add(compute.tensorCount());
    }
    assert.equal(counts.size, 1);
    compute.dispose();
    assert.equal(compute.tensorCount(), before);
  });

  test('a phase that updates two networks matches two separate phases', async () => {
    const phase = tiny.phases[0]!;
    const phases = ['discriminator', 'generator'].map((name) => ({
      ...phase,
      name,
      updates: name,
    }));
    const both = { ...phase, updates: ['discriminator', 'generator'] };
    const job = { round: 3, shards: [0, 1, 2], samples: samplesOf([0, 1, 2], 10, 4) };
    const apart = await ready({ recipe: { ...tiny, phases } });
    const together = await ready({ recipe: { ...tiny, phases: [both, phase] } });
    const parts = [
      await apart.gradient({ phase: 0, ...job }),
      await apart.gradient({ phase: 1, ...job }),
    ];
    const whole = await together.gradient({ phase: 0, ...job });
    assert.deepEqual(
      whole.flats.map((flat) => [...flat]),
      parts[0]!.flats.map((flat, node) => [...flat, ...parts[1]!.flats[node]!]),
    );
    assert.deepEqual(whole.outcomes, parts[0]!.outcomes);
    const lengths = Object.values(together.manifests).map(({ length }) => length);
    assert.equal(together.longestGradient, lengths[0]! + lengths[1]!);
    assert.equal(apart.longestGradient, Math.max(...lengths));
  });

  test('a loss can read the step count, which is equal in all repetitions of a step', async () => {
    const loss = ({ networks, z, step }: Context & { readonly step: Tensor }): unknown => {
      const score = networks['discriminator']!(networks['generator']!(z)).mean();
      return { loss: score.mul(step), metrics: { step } };
    };
    const phases = [
      { ...tiny.phases[0]!, repeat: 3 },
      { ...tiny.phases[1]!, inputs: ['z', 'step'], loss: loss as unknown as Loss },
    ];
    const compute = await ready({ recipe: { ...tiny, phases } });
    for (const [round, step] of [
      [3, 0],
      [7, 1],
      [403, 100],
    ] as const) {
      const { outcomes } = await compute.gradient({
        phase: 1,
        round,
        shards: [0, 3],
        samples: new Uint8Array(),
      });
      assert.deepEqual(
        outcomes.map(({ metrics }) => metrics['step']),
        [step, step],
      );
    }
    assert.match(await compute.fingerprint(), /^[0-9a-f]{64}$/);
  });

  test("adds only the updated network's regularizers to the loss, once per batch", async () => {
    const l2 = 0.25;
    const regularized = (network: 'generator' | 'discriminator'): Recipe => {
      const build = (library: Tf): LayersModel => {
        const model = tiny.networks[network]!(library) as LayersModel;
        const config = { kernelRegularizer: library.regularizers.l2({ l2 }) };
        const kept = model.layers.slice(1);
        const first = network === 'generator' ? { units: 5, inputShape: [3] } : { units: 6 };
        const hidden = library.layers.dense({
          ...first,
          activation: network === 'generator' ? 'tanh' : 'sigmoid',
          name: 'hidden',
          ...config,
        });
        return network === 'generator'
          ? library.sequential({ layers: [hidden, ...kept] })
          : library.sequential({ layers: [model.layers[0]!, hidden, model.layers[2]!] });
      };
      return { ...tiny, networks: { ...tiny.networks, [network]: build } };
    };
    const job = { phase: 1, round: 0, shards: [0, 1, 2, 3], samples: new Uint8Array() };
    const plain = await (await ready()).gradient(job);
    const compute = await ready({ recipe: regularized('generator') });
    const found = await compute.gradient(job);
    const kernel = initialFlat(compute.manifests['generator']!, 7, streams.initialWeights).subarray(
      0,
      15,
    );
    const penalty = kernel.reduce((sum, weight) => sum + l2 * weight ** 2, 0);
    found.outcomes.forEach(({ loss }, index) =>
      assert.ok(Math.abs(loss - plain.outcomes[index]!.loss - penalty) < 1e-6),
    );
    found.flats[0]!.forEach((value, index) => {
      const expected = plain.flats[0]![index]! + (index < 15 ? 2 * l2 * kernel[index]! : 0);
      assert.ok(
        Math.abs(value - expected) < 1e-6,
        `element ${index}: ${value}, expected ${expected}`,
      );
    });
    assert.deepEqual(
      await (await ready({ recipe: regularized('discriminator') })).gradient(job),
      plain,
    );
  });

  test('a phase is compiled once per shard size', async () => {
    let compilations = 0;
    const backend: Backend = { ...cpu, compile: (eager) => ((compilations += 1), eager) };
    const compute = await ready({ backend });
    for (let round = 0; round < 3; round += 1) {
      await compute.gradient({ phase: 0, round, shards: [0, 1, 2, 3], samples: batch });
      await compute.gradient({ phase: 1, round, shards: [0, 1, 2, 3], samples: new Uint8Array() });
    }
    assert.deepEqual(new Set(shardSizes(10, 4)).size, 2);
    assert.equal(compilations, 4);
  });

  test('only the gradients that are needed are computed', async () => {
    let asked = 0;
    const spyOn = (loss: Loss): Loss => {
      const spied = (context: Context): unknown => {
        const watched = context.tf.customGrad((x) => ({
          value: (x as Tensor).clone(),
          gradFunc: (dy) => ((asked += 1), dy.clone()),
        }));
        const generator = ((z: Tensor): Tensor =>
          context.networks['generator']!(watched(z))) as Apply;
        return (loss as unknown as (context: Context) => unknown)({
          ...context,
          networks: { ...context.networks, generator },
        });
      };
      return spied as unknown as Loss;
    };
    const spied = await ready({
      recipe: {
        ...tiny,
        phases: tiny.phases.map((phase) => ({ ...phase, loss: spyOn(phase.loss) })),
      },
    });
    const plain = await ready();
    const job = { phase: 0, round: 0, shards: [0], samples: samplesOf([0], 10, 4) };
    assert.deepEqual(await spied.gradient(job), await plain.gradient(job));
    await spied.gradient({ phase: 1, round: 0, shards: [0], samples: new Uint8Array() });
    assert.equal(asked, 0, 'the input of the generator has no gradient in either phase');
  });

  test('generates with averaged weights if given, keeping the training weights', async () => {
    const compute = await ready();
    const other = await ready();
    const average = initialFlat(compute.manifests['generator']!, 99, streams.initialWeights);
    other.setWeights('generator', 1, average);
    const before = await compute.generate({ count: 3 });
    const tensors = compute.tensorCount();
    assert.deepEqual(
      await compute.generate({ count: 3, averages: { generator: average } }),
      await other.generate({ count: 3 }),
    );
    assert.deepEqual(await compute.generate({ count: 3 }), before);
    assert.notDeepEqual(await other.generate({ count: 3 }), before);
    assert.equal(compute.tensorCount(), tensors);
  });

  test("an interpolated grid's rows start and end with the plain grid's images", async () => {
    const compute = await ready();
    const plain = await compute.generate({ count: 64 });
    const led = await compute.generate({ count: 64, interpolates: true });
    for (const image of [0, 7, 8, 63])
      assert.deepEqual(
        led.subarray(image * 4, image * 4 + 4),
        plain.subarray(image * 4, image * 4 + 4),
      );
    assert.notDeepEqual(led.subarray(4, 8), plain.subarray(4, 8));
    compute.dispose();
  });
});
