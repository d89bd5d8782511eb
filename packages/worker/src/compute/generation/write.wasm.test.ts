import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  initialFlat,
  LockstepError,
  type Recipe,
  type TextSpec,
  type TextGenerationRequest,
} from '@lockstep/shared';
import { loadRecipe } from '@lockstep/models';
import { fileURLToPath } from 'node:url';
import { loadWasm } from '../../../../tensorflow/src/wasm/wasm.ts';
import { createCompute } from '../compute.ts';
import type { GenerateJob } from '../compute-interface.ts';

const backend = await loadWasm();
const { recipe } = await loadRecipe(
  fileURLToPath(new URL('../../../../../test/fixtures/tiny-text.mjs', import.meta.url)),
);
const spec = recipe.generate as TextSpec;
const writing: TextGenerationRequest = { prompt: [10], length: 40, temperature: 1 };

async function ready(from: Recipe, seed = 7) {
  const compute = await createCompute({
    backend,
    recipe: from,
    run: { seed, batchSize: 16, shardCount: 4 },
  });
  compute.setWeights('writer', 0, initialFlat(compute.manifests['writer']!, 7, 1));
  const write = async (
    job: Partial<GenerateJob> & { readonly count: number },
  ): Promise<string[]> => {
    const tokens = await compute.generate({ writing, ...job });
    const { length } = job.writing ?? writing;
    assert.equal(tokens.length, job.count * length);
    return Array.from({ length: job.count }, (_, text) =>
      tokens.subarray(text * length, (text + 1) * length).join(),
    );
  };
  return { compute, write };
}

describe('text generation on a worker', () => {
  test('a text depends only on seed, sample set and index', async () => {
    const { compute, write } = await ready(recipe);
    // More than are written at a time, and longer than the model sees.
    const ten = await write({ count: 10 });
    assert.equal(new Set(ten).size, 10);
    const tensors = compute.tensorCount();
    assert.deepEqual(await write({ count: 1 }), ten.slice(0, 1));
    assert.deepEqual(await write({ count: 9 }), ten.slice(0, 9));
    const [short] = await write({ count: 1, writing: { ...writing, length: 7 } });
    assert.ok(ten[0]!.startsWith(`${short!},`));
    assert.equal(compute.tensorCount(), tensors);
    assert.notDeepEqual(await write({ count: 1, sampleSeed: 1 }), ten.slice(0, 1));
    const other = await ready(recipe, 8);
    assert.notDeepEqual(await other.write({ count: 1 }), ten.slice(0, 1));
    for (const each of [compute, other.compute]) each.dispose();
  });

  test('greedy decoding matches the argmax of a full forward pass', async () => {
    const seen: number[] = [];
    const watching: TextSpec = {
      ...spec,
      logits(context) {
        seen.push((context as unknown as { tokens: { shape: number[] } }).tokens.shape[1]!);
        return spec.logits(context);
      },
    };
    const { compute, write } = await ready({ ...recipe, generate: watching });
    const prompt = [...Buffer.from('Row')];
    const [text] = await write({ count: 1, writing: { prompt, length: 50, temperature: 0 } });
    assert.deepEqual([...new Set(seen)], [16, 32], 'few lengths');
    const written = text!.split(',').map(Number);
    const weights = initialFlat(compute.manifests['writer']!, 7, 1);
    const of = (name: string): Float32Array => {
      const { offset, shape } = compute.manifests['writer']!.parameters.find(
        (parameter) => parameter.name === name,
      )!;
      return weights.subarray(offset, offset + shape.reduce((a, b) => a * b, 1));
    };
    const bytes = of('bytes/embeddings');
    const last = of('hidden/kernel');
    const next = of('next/kernel');
    // The first tokens, computed by hand: position 3 sees four bytes.
    const all = [...prompt, ...written];
    const hidden = Array.from({ length: 48 }, (_, filter) => {
      let sum = 0;
      for (let at = 0; at < 4; at += 1)
        for (let channel = 0; channel < 16; channel += 1)
          sum += bytes[all[at]! * 16 + channel]! * last[(at * 16 + channel) * 48 + filter]!;
      return Math.max(0, sum);
    });
    const logits = Array.from({ length: 256 }, (_, token) =>
      hidden.reduce((sum, value, index) => sum + value * next[index * 256 + token]!, 0),
    );
    assert.equal(all[4], logits.indexOf(Math.max(...logits)));
    compute.dispose();
  });

  test('pads a finished text with its end token', async () => {
    const { compute, write } = await ready(recipe);
    const [whole] = await write({ count: 1 });
    const end = Number(whole!.split(',')[5]);
    const [ended, other] = await write({ count: 2, writing: { ...writing, end } });
    const first = whole!.split(',').indexOf(String(end));
    assert.deepEqual(ended!.split(','), [
      ...whole!.split(',').slice(0, first),
      ...Array<string>(40 - first).fill(String(end)),
    ]);
    assert.notEqual(other, ended);
    compute.dispose();
  });

  test('rejects non-causal or misshapen logits when building the networks', async () => {
    const refusal = async (logits: TextSpec['logits']): Promise<string> => {
      const { compute } = await ready({ ...recipe, generate: { ...spec, logits } });
      try {
        await compute.fingerprint();
        return '';
      } catch (error) {
        assert.ok(error instanceof LockstepError && error.code === 'recipe-invalid');
        return error.message;
      } finally {
        compute.dispose();
      }
    };
    assert.equal(await refusal(spec.logits), '');
    assert.match(
      await refusal((context) => context.tf.reverse(spec.logits(context), 1)),
      /logits of a token depend on the tokens after it/,
    );
    assert.match(
      await refusal((context) => context.tf.mean(spec.logits(context), 1)),
      /^Recipe 'tiny-text', generate: logits must be float32 \[1, 16, 256\], not float32 \[1, 256\]\.$/,
    );
  });
});
