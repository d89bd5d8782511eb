/**
 * The gradient of `wgan-gp`'s critic, which holds one of a gradient, agrees with finite differences
 * of its loss on wasm.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { mnistArguments } from '@lockstep/shared';
import { wganGp } from '../../packages/models/src/families/gan/wgan-gp.ts';
import { busyWeights, randomPixels, readyCompute } from '../support/numerics.ts';

const batchSize = 12;
const recipe = wganGp(6)(mnistArguments({}));

test('the gradient of a gradient penalty matches finite differences', async () => {
  const compute = await readyCompute(recipe, batchSize, 1);
  const manifest = compute.manifests['critic']!;
  const weights = busyWeights(manifest, 1);
  const job = { phase: 0, round: 3, shards: [0], samples: randomPixels(batchSize * 784) };
  let version = 0;
  const at = async (
    changed: Float32Array,
  ): Promise<{ loss: number; penalty: number; gradient: Float32Array }> => {
    compute.setWeights('critic', (version += 1), changed);
    const { outcomes, flats } = await compute.gradient(job);
    return {
      loss: outcomes[0]!.loss,
      penalty: outcomes[0]!.metrics['penalty']!,
      gradient: flats[0]!,
    };
  };
  const { gradient, penalty } = await at(weights);
  assert.ok(penalty > 0.01, `the penalty is a part of what is checked: ${penalty}`);
  // Along its own gradient, each kernel at a time: elsewhere the kinks of leaky ReLU, where the
  // slope jumps, drown what is looked for.
  for (const { name, offset, shape } of manifest.parameters.filter(
    ({ shape: { length } }) => length === 2,
  )) {
    const end = offset + shape[0]! * shape[1]!;
    const norm = Math.hypot(...gradient.subarray(offset, end));
    const size = 1e-3;
    const moved = (sign: number): Float32Array =>
      weights.map((weight, index) =>
        index < offset || index >= end ? weight : weight + (sign * size * gradient[index]!) / norm,
      );
    const difference = ((await at(moved(1))).loss - (await at(moved(-1))).loss) / (2 * size);
    assert.ok(
      Math.abs(difference - norm) < 0.02 * norm,
      `${name}: ${difference}, gradient ${norm}`,
    );
  }
  compute.dispose();
});
