/** The ways in which published base models leave the tokens of their chat template untrained. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { type TinyLlama, tinyConfig, writeTinyLlama } from '../families/llama/testing.ts';
import { listTensors } from '../formats/safetensors.ts';
import { untrainedTokens } from './untrained-tokens.ts';

const root = await mkdtemp(join(tmpdir(), 'lockstep-untrained-'));
after(() => rm(root, { recursive: true }));

const width = tinyConfig.hidden_size;
const lastRow = tinyConfig.vocab_size - 1;
const untied = { config: { tie_word_embeddings: false } };
/** The template writes 1 and 2. The others are reserved. */
const tokens = { used: [1, 2], added: [0, 1, 2, 200, 201] };

interface Case {
  readonly model?: TinyLlama;
  /**
   * The rows of the output matrix that get one value, and by how much of it they differ at most.
   */
  readonly rows: readonly number[];
  readonly value?: number;
  readonly spread?: number;
}

async function foundIn({ model, rows, value = 0.2, spread = 0 }: Case): Promise<number[]> {
  const folder = await writeTinyLlama(await mkdtemp(join(root, 'model-')), {
    ...model,
    dtype: 'F32',
  });
  const path = join(folder, 'model.safetensors');
  const bytes = await readFile(path);
  const tensors = await listTensors(path);
  const { start } = tensors.findLast(({ name }) => /(embed_tokens|lm_head)\.weight$/.test(name))!;
  for (const row of rows)
    for (let index = row * width; index < (row + 1) * width; index += 1)
      bytes.writeFloatLE(value * (1 + spread * Math.sin(index * index)), start + 4 * index);
  await writeFile(path, bytes);
  return untrainedTokens(
    JSON.parse(await readFile(join(folder, 'config.json'), 'utf8')),
    [path],
    tokens,
  );
}

const multimodal = { config: { model_type: 'gemma3_text' }, multimodal: { model_type: 'gemma3' } };

describe('untrained token detection', () => {
  for (const [how, input, wanted] of [
    ['have the output row of reserved tokens', { model: untied, rows: [1, 2, 200, 201] }, [1, 2]],
    ['are nearly that, in tied embeddings', { rows: [1, 2, 201], spread: 0.02 }, [1, 2]],
    ['are zeros', { model: untied, rows: [1, 2], value: 0 }, [1, 2]],
    [
      'were added with the mean of all rows, and no other token was',
      { rows: [1, 2], value: 1e-3, spread: 1e-4 },
      [1, 2],
    ],
    [
      'are trained but for the end of a turn, which is like the rows without a token',
      { rows: [2, lastRow] },
      [2],
    ],
    ['belong to a model that reads images', { model: multimodal, rows: [1, 2, 200] }, [1, 2]],
    ['are trained, and only reserved ones are alike', { rows: [200, 201, lastRow] }, []],
    [
      'have been trained a little, as in a model for chats',
      { rows: [1, 2, 200], spread: 0.15 },
      [],
    ],
  ] as const)
    test(`the template's tokens ${how}`, async () =>
      assert.deepEqual(await foundIn(input), wanted));
});
