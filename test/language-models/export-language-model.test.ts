/**
 * `coordinator export` after fine-tuning a tiny language model. test/language-models/export-peers.test.ts has other
 * tools compute with the files.
 */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

const exported = (directory: string, to: string, ...args: string[]): Promise<number> =>
  exportModel(['--run-dir', directory, '--to', to, '--log-level', 'error', ...args]);

describe('language model export formats', () => {
  test('a run with LoRA is exported as an adapter unless another format is named', async (t) => {
    const folder = await temporaryDirectory(t);
    cacheIn(t, folder);
    const model = await writeTinyLlama(join(folder, 'model'));
    const data = join(folder, 'chats.jsonl');
    await writeFile(
      data,
      `${JSON.stringify({ system: 'Name it', prompt: 'sky', completion: 'blue' })}\n`.repeat(8),
    );
    const args = [
      '--recipe',
      'llama',
      '--init-from',
      model,
      '--data',
      data,
      '--set',
      'context=48',
      '--steps',
      '1',
      '--grid-every',
      '0',
    ];
    const { directory } = await trainHere(t, { backendOf: wasm, args });
    const namesAfter = async (name: string, ...flags: string[]): Promise<string[]> => {
      await exported(directory, join(folder, name), ...flags);
      return (await readdir(join(folder, name))).toSorted();
    };
    const tokenizer = ['tokenizer.json', 'tokenizer_config.json'];
    assert.deepEqual(await namesAfter('adapter'), [
      'adapter_config.json',
      'adapter_model.safetensors',
      ...tokenizer,
    ]);
    const merged = ['config.json', 'generation_config.json', 'model.safetensors', ...tokenizer];
    assert.deepEqual(await namesAfter('merged', '--format', 'safetensors'), merged);

    // What an interrupted export left does not stand in the way.
    await mkdir(join(folder, 'bot', '.tmp-export'), { recursive: true });
    await writeFile(join(folder, 'bot', '.tmp-export', 'config.json'), '{');
    assert.deepEqual(await namesAfter('bot', '--format', 'gguf', '--dtype', 'q8_0'), [
      'Modelfile',
      'model.gguf',
    ]);
    assert.match(
      await readFile(join(folder, 'bot', 'Modelfile'), 'utf8'),
      /\nSYSTEM """Name it"""\nPARAMETER stop "<\|im_end\|>"\n/,
    );

    await assert.rejects(namesAfter('page', '--format', 'tfjs'), {
      code: 'usage',
      message: /Use --format peft, or gguf/,
    });
    await assert.rejects(namesAfter('small', '--dtype', 'q8_0'), {
      code: 'usage',
      message: /add --format gguf/,
    });
  });

  test('are refused for models that are not language models', async (t) => {
    const { directory } = await trainHere(t, {
      backendOf: wasm,
      args: ['--recipe', 'dense-gan', '--steps', '1', '--grid-every', '0'],
    });
    const to = join(await temporaryDirectory(t), 'export');
    await assert.rejects(exported(directory, to, '--format', 'gguf'), {
      code: 'usage',
      message: /recipe 'dense-gan'\. Leave out --format\.$/,
    });
    await assert.rejects(exported(directory, to, '--dtype', 'float16'), {
      code: 'usage',
      message: /leave out --dtype/,
    });
  });
});
