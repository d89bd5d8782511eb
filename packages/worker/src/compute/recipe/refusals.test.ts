/** What a recipe or a backend does wrong, told by the names of the recipe and the phase. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createCompute } from '../compute.ts';
import { type Context, cpu, type Loss, ready, tiny } from '../testing.ts';

const losses: Record<string, { loss: (context: Context) => unknown; says: RegExp }> = {
  'a loss that is not a scalar': {
    loss: ({ networks, z }) => ({ loss: networks['generator']!(z) }),
    says: /must return a float32 scalar, .* or \{ loss \} with one/,
  },
  'a loss for each sample beside a weight': {
    loss: ({ networks, z }) => ({ loss: networks['generator']!(z).mean([1, 2]), weight: z.sum() }),
    says: /must return a float32 scalar/,
  },
  'an async loss': { loss: async () => ({}), says: /must not be async/ },
  'a loss that returns nothing': { loss: () => undefined, says: /must return a float32 scalar/ },
  'a loss that does not reach the updated network': {
    loss: ({ networks, z, tf: library }) => ({
      loss: networks['discriminator']!(library.zeros([z.shape[0], 2, 2])).mean(),
    }),
    says: /does not depend on every parameter of 'generator'/,
  },
  'a metric that is not a scalar': {
    loss: ({ networks, z }) => ({ loss: networks['generator']!(z).mean(), metrics: { m: z } }),
    says: /metric 'm' must be/,
  },
  'a metric with a bad name': {
    loss: ({ networks, z }) => ({
      loss: networks['generator']!(z).mean(),
      metrics: { 'a b': z.mean() },
    }),
    says: /metric 'a b' needs a name/,
  },
  'a typo': {
    loss: ({ networks, z }) => ({ loss: networks['genrator']!(z).mean() }),
    says: /phase 'generator' failed: .*not a function/,
  },
  'an input that its phase does not list': {
    loss: ({ tf: library, real }) => ({ loss: library.mean(real!) }),
    says: /generator' failed: .*null'\. The function reads 'real', which it is not given: add it to the function's inputs$/,
  },
  'a wrong shape': {
    loss: ({ networks, z }) => ({ loss: networks['discriminator']!(z).mean() }),
    says: /phase 'generator' failed: /,
  },
};

describe('recipe errors on a worker', () => {
  for (const [what, { loss, says }] of Object.entries(losses)) {
    test(`refuses ${what} before training, and leaks nothing`, async () => {
      const phases = [{ ...tiny.phases[1]!, loss: loss as unknown as Loss }];
      const compute = await createCompute({
        backend: cpu,
        recipe: { ...tiny, phases },
        run: { seed: 1, batchSize: 4, shardCount: 2 },
      });
      await assert.rejects(compute.fingerprint(), (error) => {
        assert.ok(error instanceof LockstepError, String(error));
        assert.equal(error.code, 'recipe-invalid');
        assert.match(error.message, /^Recipe 'tiny', phase 'generator'/);
        assert.match(error.message, says);
        return true;
      });
      compute.dispose();
    });
  }

  test('rejects generated images of the wrong shape', async () => {
    const compute = await ready({
      recipe: {
        ...tiny,
        generate: ({ networks, ...rest }) =>
          networks['generator']!((rest as unknown as Context).z).mean(0),
      },
    });
    await assert.rejects(
      compute.generate({ count: 3 }),
      /generate must return float32 images of shape \[3, 2, 2\], not float32 \[2, 2\]/,
    );
  });

  test('a backend failure during training names the phase', async () => {
    let broken = false;
    const backend: Backend = {
      ...cpu,
      compile: (eager) => (inputs) => {
        if (broken) throw new Error('out of memory');
        return eager(inputs);
      },
    };
    const compute = await ready({ backend });
    await compute.fingerprint();
    broken = true;
    await assert.rejects(
      compute.gradient({ phase: 1, round: 0, shards: [0], samples: new Uint8Array() }),
      (error) => {
        assert.ok(error instanceof LockstepError);
        assert.equal(error.code, 'compute-failed');
        assert.match(error.message, /phase 'generator': out of memory/);
        return true;
      },
    );
  });

  test('an uncompilable loss is rejected, naming its recipe and phase', async () => {
    const backend: Backend = {
      ...cpu,
      compile: () => () => {
        throw new LockstepError('recipe-invalid', 'A loss reads a value.');
      },
    };
    const compute = await ready({ backend });
    const refused = compute.gradient({
      phase: 1,
      round: 0,
      shards: [0],
      samples: new Uint8Array(),
    });
    await assert.rejects(refused, {
      code: 'recipe-invalid',
      message: /^Recipe 'tiny', phase '\w+': A loss reads a value\.$/,
    });
  });
});
