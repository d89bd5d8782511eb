/**
 * Language models with the shapes of published ones, for the stand-in. Their weights are zeros in a
 * sparse file, which takes no disk.
 */
import { truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseLlamaConfig } from '@lockstep/models';
import { elementCount } from '@lockstep/shared';
import { tinyConfig, writeTinyLlama } from '../../../packages/models/src/families/llama/testing.ts';
import { llamaWeights } from '../../../packages/models/src/families/llama/weights.ts';

const llama3 = {
  vocab_size: 128_256,
  num_key_value_heads: 8,
  max_position_embeddings: 131_072,
  rope_theta: 500_000,
};

/** Llama 3.2 1B and 3B, and Llama 3.1 8B. */
export const shapes = {
  '1b': {
    ...llama3,
    num_hidden_layers: 16,
    hidden_size: 2048,
    intermediate_size: 8192,
    num_attention_heads: 32,
    head_dim: 64,
  },
  '3b': {
    ...llama3,
    num_hidden_layers: 28,
    hidden_size: 3072,
    intermediate_size: 8192,
    num_attention_heads: 24,
    head_dim: 128,
  },
  '8b': {
    ...llama3,
    num_hidden_layers: 32,
    hidden_size: 4096,
    intermediate_size: 14_336,
    num_attention_heads: 32,
    head_dim: 128,
    tie_word_embeddings: false,
  },
} as const;

export const t4 = { name: 'Stand-in T4', computeCapability: '7.5', memoryMebibytes: 15_360 };
export const rtx4090 = {
  name: 'Stand-in RTX 4090',
  computeCapability: '8.9',
  memoryMebibytes: 24_564,
};

/**
 * Writes a model's folder, with a tokenizer of single bytes, and returns its path. `shape`: changes
 * to its config.json.
 */
export async function writeEmptyLlama(folder: string, shape: object): Promise<string> {
  await writeTinyLlama(folder);
  const json = { ...tinyConfig, torch_dtype: 'bfloat16', ...shape };
  await writeFile(join(folder, 'config.json'), JSON.stringify(json));
  let end = 0;
  const tensors = llamaWeights(parseLlamaConfig(json, folder)).map((weight) => [
    weight.name,
    {
      dtype: 'BF16',
      shape: weight.shape,
      data_offsets: [end, (end += 2 * elementCount(weight.shape))],
    },
  ]);
  const header = Buffer.from(JSON.stringify(Object.fromEntries(tensors)));
  const path = join(folder, 'model.safetensors');
  await writeFile(
    path,
    Buffer.concat([Buffer.from(BigUint64Array.of(BigInt(header.length)).buffer), header]),
  );
  await truncate(path, 8 + header.length + end);
  return folder;
}

/**
 * Writes chats that each fill a row of 512 tokens of that tokenizer, half of them answers, and
 * returns the file's path.
 */
export async function writeLongChats(file: string, count: number): Promise<string> {
  const chat = (index: number): string =>
    JSON.stringify({ prompt: String(index).padEnd(240, '?'), completion: 'x'.repeat(250) });
  await writeFile(file, Array.from({ length: count }, (_, index) => `${chat(index)}\n`).join(''));
  return file;
}
