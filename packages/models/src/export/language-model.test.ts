/**
 * The files of tiny models, read back. test/language-models/export-peers.test.ts has PEFT, transformers and
 * llama.cpp compute with them.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { gguf } from '@huggingface/gguf';
import { elementCount, type Manifest, plainLogger, silentLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { type Adapter, adapterWeights } from '../families/llama/adapter.ts';
import { parseLlamaConfig } from '../families/llama/config.ts';
import { tinyWeights, writeTinyLlama } from '../families/llama/testing.ts';
import { float32Of, readSafetensors } from '../formats/safetensors.ts';
import {
  type FineTuned,
  ggufFiles,
  type ModelFiles,
  peftFiles,
  transformersFiles,
} from './language-model.ts';
import { writeTensorFile } from './tensor-file.ts';

const lora: Adapter = { lora: true, rank: 2, alpha: 6, modules: ['q_proj'] };
const query = 'model.layers.1.self_attn.q_proj';

/** A tiny model whose trained weights are all `trained`. */
async function tiny(
  t: TestContext,
  changes: Record<string, unknown> = {},
  adapter = lora,
  trained = 0.5,
) {
  const folder = await writeTinyLlama(scratchDirectory(t), { config: changes });
  const json = JSON.parse(readFileSync(join(folder, 'config.json'), 'utf8')) as Record<
    string,
    unknown
  >;
  const config = parseLlamaConfig(json, folder);
  let length = 0;
  const parameters = adapterWeights(config, adapter).map(({ name, shape }) => {
    length += elementCount(shape);
    return { name: `adapter/${name}`, shape, offset: length - elementCount(shape) };
  });
  const topology = {
    config: {
      layers: [{ class_name: 'LlamaAdapter', config: { adapter: JSON.stringify(adapter) } }],
    },
  };
  const tokenizer = readFileSync(join(folder, 'tokenizer.json'), 'utf8');
  const model: FineTuned = {
    name: 'tiny',
    base: {
      config: json,
      paths: [join(folder, 'model.safetensors')],
      source: `hf:someone/tiny@${'a'.repeat(40)}`,
    },
    adapter: {
      manifest: { parameters, length, topology } as unknown as Manifest,
      weights: new Float32Array(length).fill(trained),
    },
    tokenizer: { json: tokenizer, config: {}, bos: 0, eos: 2, addsBos: false, stops: [2] },
    chat: {
      template: 'jinja',
      callsTools: false,
      thoughtTags: undefined,
      render: (messages) =>
        `<|endoftext|>${messages.map(({ content }) => `${content}\n`).join('')}`,
    },
  };
  return { model, base: tinyWeights(config) };
}

async function write(t: TestContext, { weightsName, weights }: ModelFiles): Promise<string> {
  const path = join(scratchDirectory(t), weightsName);
  await writeTensorFile(path, weights, silentLogger);
  return path;
}

async function tensorsIn(t: TestContext, files: ModelFiles): Promise<Map<string, Float32Array>> {
  return new Map(
    (await readSafetensors(await write(t, files), (name) => name)).map(({ name, values }) => [
      name,
      values,
    ]),
  );
}

/** Reads a GGUF file with Hugging Face's parser. */
async function parsed(t: TestContext, files: ModelFiles) {
  const path = await write(t, files);
  const { metadata, tensorInfos, tensorDataOffset } = await gguf(path, { allowLocalFile: true });
  const infoOf = (name: string) => tensorInfos.find((each) => each.name === name)!;
  const valuesOf = (name: string, length: number): Float32Array => {
    const start = Number(tensorDataOffset + infoOf(name).offset);
    return float32Of('F32', readFileSync(path).subarray(start, start + 4 * length));
  };
  return { metadata: metadata as unknown as Record<string, unknown>, infoOf, valuesOf };
}

describe('language model export', () => {
  test("writes the adapter with PEFT's names and the base model's commit", async (t) => {
    const files = peftFiles((await tiny(t)).model);
    const tensors = await tensorsIn(t, files);
    assert.deepEqual(
      [tensors.size, tensors.get(`base_model.model.${query}.lora_B.weight`)],
      [4, new Float32Array(64).fill(0.5)],
    );
    const config = JSON.parse(files.texts['adapter_config.json']!) as Record<string, unknown>;
    assert.deepEqual(
      ['base_model_name_or_path', 'revision', 'r', 'lora_alpha', 'target_modules'].map(
        (key) => config[key],
      ),
      ['someone/tiny', 'a'.repeat(40), 2, 6, ['q_proj']],
    );
  });

  test('merges LoRA as W + alpha / rank * B A, leaving other weights untouched', async (t) => {
    // The embeddings are read in two pieces.
    const { model, base } = await tiny(t, { vocab_size: 2 ** 13 + 3 });
    const merged = await tensorsIn(t, await transformersFiles(model, 'float32'));
    for (const [name, values] of base)
      assert.deepEqual(
        merged.get(name),
        name.includes('q_proj') ? values.map((value) => value + 3 * 2 * 0.25) : values,
        name,
      );
    const { weights, texts } = await transformersFiles(model);
    assert.deepEqual(
      [weights.tensors[0]!.dtype, /"dtype": "bfloat16"/.test(texts['config.json']!)],
      ['bfloat16', true],
    );
  });

  test('full fine-tuning exports a merged model and no adapter', async (t) => {
    const { model, base } = await tiny(t, {}, { lora: false });
    const merged = await tensorsIn(t, await transformersFiles(model, 'float32'));
    assert.deepEqual(
      merged,
      new Map([...base].map(([name, values]) => [name, values.map((value) => value + 0.5)])),
    );
    assert.throws(() => peftFiles(model), {
      code: 'usage',
      message: /Use --format safetensors or gguf/,
    });
  });

  test('GGUF interleaves the key rows of Llama, but not of Qwen', async (t) => {
    for (const [type, rows] of [
      ['mistral', [0, 4, 1, 5, 2, 6, 3, 7, 8, 12, 9, 13, 10, 14, 11, 15]],
      ['qwen2', Array.from({ length: 16 }, (_, row) => row)],
    ] as const) {
      const { model, base } = await tiny(t, { model_type: type, sliding_window: 64 });
      const { metadata, infoOf, valuesOf } = await parsed(
        t,
        await ggufFiles(model, 'float32', plainLogger(assert.fail)),
      );
      const keys = base.get('model.layers.1.self_attn.k_proj.weight')!;
      const wanted = rows.flatMap((row) => [...keys.subarray(32 * row, 32 * (row + 1))]);
      assert.deepEqual(
        [[...valuesOf('blk.1.attn_k.weight', 512)], infoOf('blk.1.attn_k.weight').shape],
        [wanted, [32n, 16n]],
      );
      const architecture = metadata['general.architecture'] as string;
      assert.deepEqual(
        [architecture, metadata[`${architecture}.context_length`]],
        type === 'qwen2' ? ['qwen2', 512] : ['llama', 64],
      );
    }
  });

  test('8-bit GGUF stores norms in float32 and partial-block rows in float16', async (t) => {
    const { metadata, infoOf } = await parsed(
      t,
      await ggufFiles(
        (await tiny(t, { intermediate_size: 40 })).model,
        'q8_0',
        plainLogger(assert.fail),
      ),
    );
    const types = ['ffn_up', 'ffn_norm', 'ffn_down'].map(
      (name) => infoOf(`blk.0.${name}.weight`).dtype,
    );
    assert.deepEqual(
      [types, metadata['general.file_type'], metadata['tokenizer.chat_template']],
      [[8, 0, 1], 7, 'jinja'],
    );
  });

  test('the BOS token is added by the runtime or the template, never both', async (t) => {
    const { model } = await tiny(t);
    for (const [tokenizer, wanted] of [
      [{ addsBos: true }, [true, false]],
      [{ addsBos: false }, [false, true]],
      // The template does not write the token that a plain text begins with.
      [{ addsBos: true, bos: 1 }, [false, true]],
    ] as const) {
      const files = await ggufFiles(
        { ...model, tokenizer: { ...model.tokenizer, ...tokenizer } },
        undefined,
        plainLogger(assert.fail),
      );
      const { metadata } = await parsed(t, files);
      assert.deepEqual(
        [
          metadata['tokenizer.ggml.add_bos_token'],
          files.texts['Modelfile']!.includes('<|endoftext|>'),
        ],
        wanted,
      );
    }
  });

  test('rejects models that llama.cpp would miscompute, and overflows, leaving no file', async (t) => {
    const unusual = await tiny(t, { rope_scaling: { rope_type: 'yarn', factor: 2, beta_fast: 8 } });
    await assert.rejects(ggufFiles(unusual.model, undefined, plainLogger(assert.fail)), {
      code: 'usage',
      message: /GGUF for YaRN with a beta_fast other than/,
    });
    const folder = scratchDirectory(t);
    for (const [trained, message] of [
      [
        1000,
        /blk\.0\.attn_q\.weight holds \d+(\.\d+)?, which float16 cannot store\. Add --dtype float32/,
      ],
      [NaN, /holds NaN/],
    ] as const) {
      const { weights } = await ggufFiles(
        (await tiny(t, {}, lora, trained)).model,
        undefined,
        plainLogger(assert.fail),
      );
      await assert.rejects(writeTensorFile(join(folder, 'model.gguf'), weights, silentLogger), {
        message,
      });
      assert.deepEqual(readdirSync(folder), []);
    }
  });
});
