import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  type Apply,
  initialFlat,
  type LayersModel,
  type Recipe,
  type Tensor,
  type TextSpec,
  type Tf,
} from '@lockstep/shared';
import { gpt } from '../index.ts';
import { loadWasm } from '../../../tensorflow/src/wasm/wasm.ts';
import { buildNetworks } from '../../../worker/src/networks/networks.ts';
import { inferencePass } from '../../../worker/src/networks/pass.ts';
import { createGrowingTexts } from './growing-texts.ts';
import { logitsOf } from './recipe-logits.ts';

const { tf } = await loadWasm();
const context = 20;
const vocabulary = 30;
const optimizer = { kind: 'adam', learningRate: 1e-3 } as const;
const sizes = { layers: 2, heads: 2, width: 16, context, vocabulary, batchSize: 4, epochs: 1 };
const small = gpt({ name: 'small', ...sizes, optimizer });
const spec = small.generate as TextSpec;

/**
 * How many positions the network computes for each token of two texts, which must get the logits of
 * whole texts, to the last bit.
 */
async function positionsOf(recipe: Recipe): Promise<number[]> {
  const networks = await buildNetworks(tf, recipe);
  const { manifest, split, withWeights } = networks['transformer']!;
  const weights = split(
    initialFlat(manifest, 1, 1).map((value, index) => value + 0.1 * Math.sin(index)),
  );
  const apply = withWeights(weights, inferencePass);
  let positions = 0;
  const counting = (...inputs: Tensor[]): Tensor | Tensor[] => {
    positions += inputs[0]!.shape[1]!;
    return apply(...inputs);
  };
  const watched = Object.defineProperty(counting, 'weights', {
    value: apply.weights,
  }) as unknown as Apply;
  const tensors = tf.memory().numTensors;
  const texts = createGrowingTexts(tf, recipe, () => ({ transformer: watched }));
  const counts: number[] = [];
  for (let written = 3; written < context + 3; written += 1) {
    const seen = Math.min(written, context);
    const tokens = Int32Array.from(
      { length: 2 * context },
      (_, index) => ((index % context) + written - seen) ** 2 % (index < context ? 29 : 23),
    );
    positions = 0;
    const found = await texts.next(tokens, 2, seen - 1);
    counts.push(positions);
    const wanted = tf.tidy(() => {
      const all = logitsOf(
        tf,
        recipe,
        { transformer: apply },
        tf.tensor2d(tokens, [2, context], 'int32'),
      );
      return tf.slice(all, [0, seen - 1], [-1, 1]).dataSync();
    });
    assert.deepEqual(found, wanted, `${recipe.name}, ${seen} tokens`);
  }
  texts.dispose();
  assert.equal(tf.memory().numTensors, tensors);
  for (const tensor of weights) tensor.dispose();
  for (const network of Object.values(networks)) network.dispose();
  return counts;
}

describe('KV cache', () => {
  test('computes one position per new token until the context is full', async () => {
    const [first, ...others] = await positionsOf(small);
    // The trial, and the text so far.
    assert.ok(first! > 3);
    assert.deepEqual(others, [...Array<number>(context - 3).fill(1), context, context]);
  });

  test("is used, and leaves no tensor, if the recipe's errors are wrapped", async () => {
    const logits: TextSpec['logits'] = (given) => {
      try {
        return spec.logits(given);
      } catch (cause) {
        throw new Error('failed to generate', { cause });
      }
    };
    assert.equal((await positionsOf({ ...small, generate: { ...spec, logits } }))[1], 1);
  });

  test('falls back to whole sequences if a recipe looks back outside attention', async () => {
    const withLogits = (name: string, change: (tf: Tf, logits: Tensor) => Tensor): Recipe => {
      const logits: TextSpec['logits'] = (context) => change(context.tf, spec.logits(context));
      return { ...small, name, generate: { ...spec, logits } };
    };
    const withLayer = (name: string, add: (tf: Tf, features: unknown) => unknown): Recipe => {
      const transformer = async (library: Tf): Promise<LayersModel> => {
        const model = await small.networks['transformer']!(library);
        return library.model({
          inputs: model.inputs,
          outputs: add(library, model.outputs[0]) as never,
        });
      };
      return { ...small, name, networks: { transformer } };
    };
    const recipes = [
      withLogits('sums', (library, logits) => library.cumsum(logits, 1)),
      withLogits('places', (library, logits) =>
        library.add(logits, library.reshape(library.range(0, logits.shape[1]!), [1, -1, 1])),
      ),
      withLayer('recurrence', (library, features) =>
        library.layers
          .simpleRNN({ name: 'last', units: 16, returnSequences: true })
          .apply(features as never),
      ),
    ];
    for (const recipe of recipes)
      assert.deepEqual(
        (await positionsOf(recipe)).slice(1),
        Array<number>(context - 1).fill(context),
        recipe.name,
      );
  });
});
