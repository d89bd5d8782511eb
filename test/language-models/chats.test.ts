/**
 * Fine-tuning on chats as a user types it, with a tiny model: the log, the answers during training,
 * `sample`, and what is refused.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { loadGenerator, loadTensorFlow } from '@lockstep/coordinator';
import { copyOf } from '@lockstep/models';
import { tinyConfig, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { start, temporaryDirectory, within } from '../support/harness.ts';
import { cacheIn, trainBare, trainHere } from '../support/here.ts';

const colours = { sky: 'blue', coal: 'black', rose: 'red' };

async function setUp(t: TestContext, config = {}) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const model = await writeTinyLlama(join(folder, 'model'), { config });
  const data = join(folder, 'chats.jsonl');
  const chats = Object.entries(colours).map(
    ([prompt, completion]) => `${JSON.stringify({ system: 'Name it', prompt, completion })}\n`,
  );
  await writeFile(data, chats.join('').repeat(8));
  const coordinator = async (...args: string[]) => {
    const program = start(t, 'coordinator', args, {}, folder);
    const printed: string[] = [];
    program.child.stdout!.on('data', (piece) => printed.push(String(piece)));
    const { code } = await within(program, 'its exit', program.exited);
    return { code, printed: printed.join(''), output: program.output() };
  };
  const train = (...args: string[]) =>
    coordinator(
      '--spawn',
      '--backend',
      'wasm',
      '--workers',
      '1',
      '--metrics-port',
      '0',
      '--bind',
      'tcp://127.0.0.1:0',
      '--data',
      data,
      ...args,
    );
  return { folder, model, data, coordinator, train };
}

describe('chat fine-tuning', () => {
  test('a model learns its chats, is compared with its base, and answers without the data', async (t) => {
    const { folder, model, data, coordinator, train } = await setUp(t, {
      model_type: 'qwen3',
      tie_word_embeddings: false,
    });
    const trained = await train(
      '--init-from',
      model,
      '--set',
      'context=48',
      '--steps',
      '100',
      '--learning-rate',
      '0.02',
      '--run-dir',
      'runs/a',
    );
    assert.equal(trained.code, 0, trained.output);
    assert.match(
      trained.output,
      /using the recipe llama[^]*assistant\\n⟦\w+<\|im_end\|>⟧[^]*Evaluation test after step 100: .* accuracy 1\./,
    );
    const texts = join(folder, 'runs/a/texts');
    const shown = await Promise.all(
      (await readdir(texts)).map((name) => readFile(join(texts, name), 'utf8')),
    );
    assert.match(shown.at(-1)!, /^prompt: +\w+\nbase: [^]*?\ntrained: (\w+)\ndata: +\1\n/);
    assert.equal(
      new Set(shown.map((text) => /base:[^]*?trained:/.exec(text)![0])).size,
      1,
      'the base answers the same at every step',
    );

    await rm(data);
    // The answer depends on the system prompt of the data, which nobody types here.
    const answered = await coordinator('sample', '--prompt', 'coal');
    assert.equal(answered.printed, 'black\n', answered.output);
    const tf = await loadTensorFlow({ backend: 'wasm' });
    const generator = await loadGenerator(tf, join(folder, 'runs/a'));
    let written = '';
    for await (const piece of generator.write({ prompt: 'coal' })) written += piece;
    await generator.dispose();
    assert.equal(written, 'black');
    assert.match((await coordinator('sample')).output, /needs a message: give one, as in --prompt/);
  });

  test('full fine-tuning learns plain text, and a later run continues from its weights', async (t) => {
    const { folder, model } = await setUp(t);
    const data = join(folder, 'book.txt');
    const recipe = join(folder, 'mine.ts');
    await writeFile(data, 'the sky is blue. '.repeat(60));
    await writeFile(recipe, copyOf('llama'));
    const args = [
      '--recipe',
      recipe,
      '--data',
      data,
      '--set',
      'lora=false',
      'context=16',
      '--learning-rate',
      '0.01',
      '--grid-every',
      '0',
    ];
    const first = await trainHere(t, { args: [...args, '--init-from', model, '--steps', '30'] });
    const second = await trainBare(t, {
      args: [...args, '--init-from', first.directory, '--steps', '3'],
    });
    const losses = await Promise.all(
      [first, second].map(
        async (run) => ((await run.losses())[0]!['loss'] as { predict: number }).predict,
      ),
    );
    assert.ok(
      losses[0]! > 4 && losses[1]! < losses[0]! / 2,
      `the first losses are ${losses.join(' and ')}`,
    );
  });

  test('rejects unsupported models from config.json alone, with alternatives', async (t) => {
    const { model, train } = await setUp(t);
    await rm(join(model, 'model.safetensors'));
    const large = {
      vocab_size: 128_256,
      hidden_size: 2048,
      intermediate_size: 8192,
      num_hidden_layers: 16,
      num_attention_heads: 32,
      head_dim: 64,
    };
    for (const [config, set, message] of [
      [
        { model_type: 'gemma2', architectures: ['Gemma2ForCausalLM'] },
        'rank=8',
        /model_type "gemma2"/,
      ],
      [
        large,
        'rank=8',
        /needs about \d\.\d GB of memory, and the backend wasm has 4\.3 GB\..*lockstep-native/,
      ],
      [large, 'lora=false', /lora=false would train \d+ parameters/],
      [{}, 'modules=query', /--set modules names 'query'/],
    ] as const) {
      await writeFile(join(model, 'config.json'), JSON.stringify({ ...tinyConfig, ...config }));
      const { code, output } = await train('--init-from', model, '--set', set);
      assert.match(output, message);
      assert.notEqual(code, 0);
    }
  });
});
