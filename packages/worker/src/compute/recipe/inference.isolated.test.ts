/**
 * Networks that are replayed outside of training: the bits of eager runs, and nothing is left
 * behind.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineRecipe } from '@lockstep/shared';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import { loadWasm } from '../../../../tensorflow/src/wasm/wasm.ts';
import { type Context, ready, tiny } from '../testing.ts';

/** Draws by several calls of the generator, then follows the discriminator's gradient. */
const guided = defineRecipe({
  ...tiny,
  generate: (context) => {
    const { tf, networks, z } = context as unknown as Context;
    const first = networks['generator']!(z);
    const second = networks['generator']!(tf.neg(z));
    const slope = tf.grad((images) => tf.sum(networks['discriminator']!(images)))(first);
    return tf.add(tf.sub(first, second), slope);
  },
});

test('repeated generation is bit-identical to eager networks, even if it needs gradients', async () => {
  const backend = await loadWasm();
  const replaying = await ready({ recipe: guided, backend });
  const eager = await ready({ recipe: guided, backend: { ...backend, graphs: undefined } });
  const ids = (): number => (backend.tf.backend() as unknown as BackendWasm).numDataIds();
  const counts = [];
  for (let sampleSeed = 0; sampleSeed < 5; sampleSeed += 1) {
    assert.deepEqual(
      await replaying.generate({ count: 3, sampleSeed }),
      await eager.generate({ count: 3, sampleSeed }),
    );
    counts.push(ids());
  }
  assert.equal(counts.at(-1), counts[2], 'data on the backend');
  replaying.dispose();
  eager.dispose();
});
