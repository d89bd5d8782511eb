/**
 * A worker on `jit` begins a star's next round while the coordinator updates, in zero-copy passes, and with
 * thread groups. The plain way computes each shard on tensors, on one thread, once its job has come.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { locateRound, type Recipe, type Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { GradientJob } from '../../packages/worker/src/compute/gradient-job.ts';
import { longOnly } from '../support/form.ts';
import { busyWeights, jit } from '../support/numerics.ts';
import { onTensors, type WatchedPass, watchPasses, withThreads } from '../support/watch-passes.ts';

/** An early stage must fill a fifth of the wait. With images of this side, AVX-512 has a margin to that. */
const side = 56;
const words = 4000;
const sampleCount = 64;

/** Two networks that train in turns, so that each phase has an early stage: the forward pass of the other one. */
function recipeOf(repeat: number): Recipe {
  const network: Recipe['networks'][string] = (tf) => {
    const { layers } = tf;
    const inputs = [tf.input({ shape: [side, side, 1] }), tf.input({ shape: [1] })];
    const convolution = { kernelSize: 3, padding: 'same', activation: 'tanh' } as const;
    const image = [
      layers.conv2d({ name: 'first', filters: 12, ...convolution }),
      layers.batchNormalization({ name: 'norm' }),
      layers.conv2d({ name: 'second', filters: 12, ...convolution }),
      layers.globalAveragePooling2d({}),
      layers.dropout({ rate: 0.25 }),
    ].reduce((x, layer) => layer.apply(x) as never, inputs[0]!);
    const word = layers
      .embedding({ name: 'table', inputDim: words, outputDim: 12 })
      .apply(inputs[1]!);
    const outputs = layers.add().apply([image, layers.flatten().apply(word)] as never);
    return tf.model({ inputs, outputs: outputs as never });
  };
  const phaseOf = (name: string, inputs: string[]): Recipe['phases'][number] => ({
    name,
    updates: name,
    inputs,
    loss({ tf, networks, z, id }) {
      const image = z as Tensor;
      const word = id ?? tf.zeros([image.shape[0], 1], 'int32');
      const [left, right] = [networks['left']!(image, word), networks['right']!(image, word)];
      return { loss: tf.mean(tf.squaredDifference(left, right)), metrics: { size: tf.mean(left) } };
    },
  });
  return {
    name: 'turns',
    batchSize: 16,
    epochs: 1,
    data: { id: { shape: [1], dtype: 'int32', classes: words } },
    inputs: { z: { shape: [side, side, 1], distribution: 'normal' } },
    networks: { left: network, right: network },
    phases: [{ ...phaseOf('left', ['z', 'id']), repeat }, phaseOf('right', ['z'])],
    optimizers: { left: { kind: 'sgd', learningRate: 1 }, right: { kind: 'sgd', learningRate: 1 } },
  };
}

const tableOf = (idOf: (sample: number) => number) => ({
  count: sampleCount,
  rows: new Map([
    ['id', new Uint8Array(Int32Array.from({ length: sampleCount }, (_, at) => idOf(at)).buffer)],
  ]),
});
const table = tableOf((sample) => (sample * 61) % words);

async function openWorker(t: TestContext, backend: Backend, recipe: Recipe, wire?: 'bf16') {
  const run = {
    seed: 5,
    batchSize: 16,
    shardCount: 4,
    ...(wire && { wire }),
  };
  const compute = await createCompute({ backend, recipe, run, warn: assert.fail });
  t.after(compute.dispose);
  /** As the coordinator's shared memory, which an update overwrites. */
  const shared = new Map<string, readonly [Float32Array, Float32Array]>();
  return {
    compute,
    /** Spoils a network's memory, as an update does while it is under way. */
    beginUpdate: (name: string) => shared.get(name)!.forEach((array) => array.fill(NaN)),
    update(name: string, version: number) {
      const manifest = compute.manifests[name]!;
      const [flat, state] = shared.get(name) ?? [
        new Float32Array(manifest.length),
        new Float32Array(manifest.state!.length),
      ];
      flat.set(busyWeights(manifest, version + name.length));
      state.fill(1 + version / 64);
      shared.set(name, [flat, state]);
      compute.setWeights(name, version, flat, state);
    },
  };
}

function jobOf({ phases }: Recipe, round: number, shards: readonly number[]): GradientJob {
  const placeOf = (at: number) => {
    const { step, phase } = locateRound(phases, at);
    return { step, phase, ...(phase === 0 && { samplePosition: 16 * at }) };
  };
  return {
    round,
    shards,
    table,
    samples: new Uint8Array(0),
    ...placeOf(round),
    next: placeOf(round + 1),
  };
}

describe('a round that is begun early on jit', () => {
  const all = [0, 1, 2, 3];
  const cases = [
    { threads: 1, shards: [0, 1], joined: 2 },
    { threads: 2, shards: [1], joined: 1 },
    { threads: 8, shards: all, joined: 4, skip: longOnly },
    { threads: 4, shards: [0, 1, 2], joined: 2, repeat: 2 },
    { threads: 2, shards: [2, 3], joined: 1, wire: 'bf16' as const, skip: longOnly },
  ];
  for (const { threads, shards, joined, repeat = 1, wire, skip } of cases)
    test(
      `has the plain bits with ${threads} threads and the shards ${shards.join()}${wire ? `, in ${wire}` : ''}`,
      { skip },
      async (t) => {
        const [backend, recipe] = [await jit(), recipeOf(repeat)];
        const passes: WatchedPass[] = [];
        const watched = watchPasses(withThreads(backend, threads), (pass) => passes.push(pass));
        const workers = [
          await openWorker(t, watched, recipe, wire),
          await openWorker(t, onTensors(backend), recipe, wire),
        ] as const;
        const [fast, plain] = workers;
        const updateAll = (name: string, version: number) =>
          workers.forEach((each) => each.update(name, version));
        for (const name of ['left', 'right']) updateAll(name, 0);
        // Plans are compiled at their fourth request. After that, jobs differ from those that were
        // announced.
        const usual = 5 * (1 + repeat);
        for (let round = 0; round < usual + 6; round += 1) {
          let job = jobOf(recipe, round, round === usual + 1 ? [3] : shards);
          const { name } = recipe.phases[job.phase]!;
          if (round === usual + 3) for (const other of ['left', 'right']) updateAll(other, 40);
          if (round === usual + 4 || round === usual + 5)
            job = { ...job, table: tableOf((sample) => sample + round) };
          passes.length = 0;
          const [found, wanted] = [
            await fast.compute.gradient(job),
            await plain.compute.gradient(job),
          ];
          assert.deepEqual(
            [found.outcomes, found.flats],
            [wanted.outcomes, wanted.flats],
            `round ${round}`,
          );
          if (round === usual)
            assert.deepEqual(
              [passes[0]!.shardCount, passes[0]!.hadEarlyStage],
              [joined, threads > 1],
            );
          fast.beginUpdate(name);
          fast.compute.workAhead({ round: round + 1, shards });
          updateAll(name, round + 1);
        }
      },
    );

  test('fails for one id outside its table, in whichever thread group and shard it lies', async (t) => {
    const recipe = recipeOf(1);
    const passes: WatchedPass[] = [];
    const watched = watchPasses(withThreads(await jit(), 2), (pass) => passes.push(pass));
    const { compute, update } = await openWorker(t, watched, recipe);
    for (const name of ['left', 'right']) update(name, 0);
    const jobWith = (ids: Int32Array): GradientJob => ({
      phase: 0,
      round: 0,
      shards: all,
      sampled: all,
      samples: new Uint8Array(ids.buffer),
    });
    const ids = Int32Array.from({ length: 16 }, (_, sample) => sample);
    for (let round = 0; round < 5; round += 1) await compute.gradient(jobWith(ids));
    assert.equal(passes.at(-1)!.shardCount, 4);
    for (const sample of [0, 6, 9, 15])
      await assert.rejects(compute.gradient(jobWith(ids.with(sample, words))), /4000/, `${sample}`);
    await compute.gradient(jobWith(ids));
  });

  test('fails for an id outside its table only once the round has come, and in the usual words', async (t) => {
    const recipe = recipeOf(1);
    const { compute, update } = await openWorker(t, withThreads(await jit(), 2), recipe);
    for (const name of ['left', 'right']) update(name, 0);
    for (let round = 0; round < 9; round += 1) await compute.gradient(jobOf(recipe, round, [0]));
    const wrong = tableOf(() => words);
    await compute.gradient({ ...jobOf(recipe, 9, [0]), table: wrong });
    compute.workAhead({ round: 10, shards: [0] });
    await assert.rejects(compute.gradient({ ...jobOf(recipe, 10, [0]), table: wrong }), /4000/);
    await compute.gradient(jobOf(recipe, 10, [0]));
  });
});
