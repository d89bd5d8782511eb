/**
 * Steps of the real networks leave the worker's tensors and their bytes as they were.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { isLong } from '../support/form.ts';
import { busyWeights, randomPixels, readyCompute, wasm } from '../support/numerics.ts';

const steps = isLong ? 200 : 20;

test(`${steps} training steps on wasm leak no tensors or bytes`, async () => {
  const { tf } = await wasm();
  const before = tf.memory();
  const compute = await readyCompute(builtInRecipe('gan'), 4, 2);
  const pixels = randomPixels(2 * 784);
  const flats = Object.entries(compute.manifests).map(([network, manifest], index) => ({
    network,
    flat: busyWeights(manifest, index),
  }));
  const seen = new Set<string>();
  for (let step = 0; step < steps; step += 1) {
    await compute.gradient({ phase: 0, round: 2 * step, shards: [1], samples: pixels });
    await compute.gradient({
      phase: 1,
      round: 2 * step + 1,
      shards: [1],
      samples: new Uint8Array(),
    });
    for (const { network, flat } of flats) compute.setWeights(network, step + 1, flat);
    const { numTensors, numBytes } = tf.memory();
    assert.equal(compute.tensorCount(), numTensors);
    seen.add(`${numTensors} tensors, ${numBytes} bytes`);
  }
  assert.equal(seen.size, 1, [...seen].join('; '));
  compute.dispose();
  assert.equal(tf.memory().numTensors, before.numTensors);
  assert.equal(tf.memory().numBytes, before.numBytes);
});
