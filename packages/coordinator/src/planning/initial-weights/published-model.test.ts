/**
 * Models as Hugging Face publishes them: which files, which network, and how a recipe that is a
 * little different takes them.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type Manifest, plainLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { takeWeights } from './initial-weights.ts';
import { readInitFrom } from './testing.ts';
import { float32, writeSafetensors } from '../../../../models/src/formats/testing.ts';

const silent = plainLogger(assert.fail);

/** A network with positions, and attention of two heads. */
function manifestWith(rows: number): Manifest {
  const parameters = [
    {
      name: 'positions/embeddings',
      shape: [rows, 1],
      offset: 0,
      initializer: { kind: 'constant', value: 0 } as const,
    },
  ];
  const layers = [
    { name: 'heads', heads: 2 },
    { name: 'expand', activation: 'linear' },
    { name: 'gelu', activation: 'gelu_new' },
    { name: 'norm', epsilon: 1e-5 },
  ];
  return {
    parameters,
    length: rows,
    topology: { config: { layers: layers.map((config) => ({ config })) } },
  };
}

describe('published models as initial weights', () => {
  test('a folder, its file and its index give the same weights', async (t) => {
    const folder = scratchDirectory(t);
    const positions = float32([3, 1], 1, 2, 3);
    const kernel = float32([1], 4);
    const path = join(folder, 'model.safetensors');
    writeSafetensors(path, {
      'wpe.weight': positions,
      'own.kernel': kernel,
      'lm_head.weight': kernel,
    });
    const whole = [
      await readInitFrom(folder, ['net'], silent),
      await readInitFrom(`net=${path}`, ['other', 'net'], silent),
    ];

    const parts = scratchDirectory(t);
    writeSafetensors(join(parts, 'a.safetensors'), { 'transformer.wpe.weight': positions });
    writeSafetensors(join(parts, 'b.safetensors'), { 'own.kernel': kernel });
    const index = {
      metadata: {},
      weight_map: { 'transformer.wpe.weight': 'a.safetensors', 'own.kernel': 'b.safetensors' },
    };
    writeFileSync(join(parts, 'model.safetensors.index.json'), JSON.stringify(index));
    for (const { networks, sha256 } of [...whole, await readInitFrom(parts, ['net'], silent)]) {
      assert.deepEqual(
        networks.get('net')!.map(({ name, values }) => [name, ...values]),
        [
          ['positions/embeddings', 1, 2, 3],
          ['own/kernel', 4],
        ],
      );
      assert.equal(sha256, whole[0]!.sha256);
    }
    writeFileSync(
      join(parts, 'model.safetensors.index.json'),
      JSON.stringify({ weight_map: { a: '../a.safetensors' } }),
    );
    await assert.rejects(readInitFrom(parts, ['net'], silent), {
      message: /names the file \.\.\/a\.safetensors, which is not in its folder/,
    });
    writeFileSync(join(parts, 'model.safetensors.index.json'), '{}');
    await assert.rejects(readInitFrom(parts, ['net'], silent), {
      code: 'init-invalid',
      message:
        /index\.json cannot be used: it is not a valid index of safetensors files: weight_map: /,
    });
  });

  test('truncates position embeddings for a shorter context, and rejects a longer one', async (t) => {
    const folder = scratchDirectory(t);
    writeSafetensors(join(folder, 'model.safetensors'), { 'wpe.weight': float32([3, 1], 1, 2, 3) });
    const initial = await readInitFrom(folder, ['net'], silent);
    assert.throws(() => takeWeights(initial, { net: manifestWith(4) }), {
      message: /has the shape \[3, 1\] in the loaded weights, but \[4, 1\] in the recipe/,
    });
    const { sentence, fill, release } = takeWeights(initial, { net: manifestWith(2) });
    const weights = new Float32Array(2);
    fill('net', weights, undefined);
    assert.deepEqual([...weights], [1, 2]);
    assert.match(
      sentence,
      /: net takes all 1 \(of positions\/embeddings the first 2 of 3 rows\)\.$/,
    );
    release();
    assert.equal(initial.networks.get('net')![0]!.values.length, 0);
  });

  test('rejects an architecture mismatch that the weight shapes do not reveal', async (t) => {
    const folder = scratchDirectory(t);
    writeSafetensors(join(folder, 'model.safetensors'), { 'wpe.weight': float32([2, 1], 1, 2) });
    const take = async (config: object): Promise<boolean> => {
      writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
      const initial = await readInitFrom(folder, ['net'], silent);
      return takeWeights(initial, { net: manifestWith(2) }).sentence.includes('takes all 1');
    };
    const same = {
      n_head: 2,
      activation_function: 'gelu_new',
      layer_norm_epsilon: 1e-5,
      scale_attn_weights: true,
    };
    for (const config of [
      same,
      { model_type: 'gpt2', n_head: 2 },
      { activation_function: 'gelu_pytorch_tanh' },
      {},
    ])
      assert.equal(await take(config), true, JSON.stringify(config));
    const refused: [object, RegExp][] = [
      [
        { n_head: 12 },
        /number of attention heads is 12 in the loaded model, but 2 in network 'net' of the recipe, .*Give the recipe 12\.$/,
      ],
      [{ model_type: 'gpt2' }, /number of attention heads is 12 in the loaded model/],
      [
        { activation_function: 'gelu' },
        /the activation function is gelu in the loaded model, but gelu_new in .*Give the recipe gelu\.$/,
      ],
      [{ activation_function: 'silu' }, /is swish in the loaded model/],
      [
        { layer_norm_epsilon: 1e-12 },
        /the epsilon of layer normalization is 1e-12 in the loaded model, but 0\.00001 in/,
      ],
    ];
    for (const [config, message] of refused)
      await assert.rejects(take(config), { code: 'init-invalid', message });
  });

  test('folds a different attention scale into the query weights', async (t) => {
    const folder = scratchDirectory(t);
    // Two heads of 4 numbers: queries, keys and values have 8 columns each.
    const ones = float32([24], ...Array<number>(24).fill(1));
    writeSafetensors(join(folder, 'model.safetensors'), {
      'h.0.attn.c_attn.bias': ones,
      'h.1.attn.c_attn.bias': ones,
    });
    const queries = async (config: object): Promise<number[]> => {
      writeFileSync(join(folder, 'config.json'), JSON.stringify({ n_head: 2, ...config }));
      const weights = (await readInitFrom(folder, ['net'], silent)).networks.get('net')!;
      for (const { values } of weights) {
        assert.ok(values.subarray(0, 8).every((value) => value === values[0]));
        assert.ok(values.subarray(8).every((value) => value === 1));
      }
      return weights.map(({ values }) => values[0]!);
    };
    assert.deepEqual(await queries({}), [1, 1]);
    assert.deepEqual(await queries({ scale_attn_weights: false }), [2, 2]);
    assert.deepEqual(await queries({ scale_attn_by_inverse_layer_idx: true }), [1, 0.5]);
  });
});
