/**
 * An exported model must get the prompts of its training in Ollama, and its thoughts and calls must
 * be recognised there and in llama.cpp.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { learnedFrom, templates, tokenizerWith } from '../fixtures/chats.ts';
import { longOnly } from '../support/form.ts';
import { wasm } from '../support/numerics.ts';
import { type Ask, isOnPath, serveLlamaCpp, serveOllama } from './servers.ts';

const skip =
  longOnly ||
  (!(isOnPath('ollama') && isOnPath('llama-server')) && 'needs ollama and llama-server on PATH');

const toolOf = (name: string, key: string, description: string) => ({
  type: 'function',
  function: {
    name,
    description,
    parameters: { type: 'object', properties: { [key]: { type: 'string' } }, required: [key] },
  },
});
const tools = [toolOf('tide', 'port', 'Says "when", {and}: \\'), toolOf('stock', 'item', 'Zählt.')];
const user = (content: string) => ({ role: 'user', content });
const calling = (name: string, args: object, more = {}) => ({
  role: 'assistant',
  content: '',
  tool_calls: [{ type: 'function', id: 'call00001', function: { name, arguments: args } }],
  ...more,
});
const result = { role: 'tool', tool_call_id: 'call00001', content: '{"at": "6:10"}' };
const system = { role: 'system', content: 'Be brief.' };
const answer = { role: 'assistant', content: 'At six.' };
const tide = calling('tide', { port: 'Leer' });
const linesOf = (chats: readonly object[]): string =>
  chats.map((each) => `${JSON.stringify(each)}\n`).join('');

/**
 * Trains a tiny model with this template, and exports it. Resolves with the folders of the model
 * and of the export.
 */
async function exported(
  t: TestContext,
  template: string,
  eos: string,
  chats: readonly object[],
  steps: number,
) {
  const scratch = await temporaryDirectory(t);
  const base = await tokenizerWith(scratch, template, eos);
  const data = join(scratch, 'chats.jsonl');
  const bot = join(scratch, 'bot');
  const names = ['tokenizer.json', 'tokenizer_config.json'];
  const own = await Promise.all(names.map((name) => readFile(join(base, name))));
  await writeTinyLlama(base, { config: { vocab_size: 320, max_position_embeddings: 4096 } });
  for (const [index, name] of names.entries()) await writeFile(join(base, name), own[index]!);
  await writeFile(data, linesOf(chats));
  const how = [
    '--set',
    'lora=false',
    '--learning-rate',
    '0.01',
    '--batch-size',
    '2',
    '--shards',
    '1',
    '--grid-every',
    '0',
  ];
  const { directory } = await trainHere(t, {
    backendOf: wasm,
    args: ['--recipe', 'llama', '--init-from', base, '--data', data, '--steps', `${steps}`, ...how],
  });
  await exportModel([
    '--run-dir',
    directory,
    '--format',
    'gguf',
    '--dtype',
    'float32',
    '--to',
    bot,
    '--log-level',
    'warn',
  ]);
  return { base, bot };
}

async function allTemplates(
  t: TestContext,
): Promise<(readonly [name: string, template: string, eos: string])[]> {
  const python = process.env['LOCKSTEP_PYTHON'] ?? 'python3';
  const folder =
    spawnSync(python, [join(root, 'test/language-models/chat-templates.py')], {
      encoding: 'utf8',
      timeout: 60_000,
    }).stdout?.trim() ?? '';
  const all = Object.entries(templates).map(([name, template]): [string, string, string] => [
    `like-${name}`,
    template,
    '<|im_end|>',
  ]);
  const published = {
    qwen2_5: '<|im_end|>',
    qwen3: '<|im_end|>',
    llama3_2: '<|eot_id|>',
    gemma3: '<end_of_turn>',
    phi4_mini: '<|endoftext|>',
    mistral_medium_3_5: '</s>',
    deepseek_r1_distill: '<｜end▁of▁sentence｜>',
  };
  for (const [name, eos] of Object.entries(published)) {
    const path = join(folder, `${name}.jinja`);
    if (existsSync(path)) all.push([name, await readFile(path, 'utf8'), eos]);
    else t.diagnostic(`${name} was not tried: pip install trl`);
  }
  return all;
}

const options = { temperature: 0, num_thread: 1, num_ctx: 4096, num_predict: 120 };

async function promptIn(ask: Ask, chat: object): Promise<string> {
  type Rendered = Record<'_debug_info', { rendered_template: string }>;
  return (
    await ask<Rendered>('api/chat', { ...chat, options, stream: false, _debug_render_only: true })
  )['_debug_info'].rendered_template;
}

interface Answered {
  readonly content: string | null;
  readonly thinking?: string;
  readonly reasoning_content?: string;
  readonly tool_calls?: readonly {
    readonly function: { readonly name: string; readonly arguments: unknown };
  }[];
}

describe('served chat models', () => {
  test('Ollama renders the same prompts that the model was trained on', { skip }, async (t) => {
    const ollama = await serveOllama(t);
    const asked = [
      [user('Tide?')],
      [user('Tide?'), tide, result],
      [user('Hi'), answer, user('Tide?'), tide, result, answer, user('And?')],
    ];
    const chats = [...asked, ...asked.map((messages) => [system, ...messages])].flatMap(
      (messages) => [{ messages }, { messages, tools }],
    );
    const answered = chats.map((chat) => ({ ...chat, messages: [...chat.messages, answer] }));
    for (const [name, template, eos] of await allTemplates(t))
      await t.test(name, async (each) => {
        const { base, bot } = await exported(each, template, eos, answered.slice(0, 4), 1);
        await ollama.create(name, join(bot, 'Modelfile'));
        const learned = await learnedFrom(base, linesOf(answered));
        for (const [index, chat] of chats.entries()) {
          // Ollama cannot list tools as Python prints them, and the export says so.
          if (name === 'like-smollm3' && index % 6 !== 0) continue;
          // Ollama adds the first token itself.
          assert.equal(
            await promptIn(ollama.ask, { model: name, ...chat }),
            learned.chats[index]!.at(-1)!.prompt.replace(/^<\|begin\|>/, ''),
          );
        }
      });
  });

  test(
    'a model trained on reasoning and tool calls produces them in Ollama and llama.cpp',
    { skip },
    async (t) => {
      const ollama = await serveOllama(t);
      const offered = [toolOf('tide', 'port', 'Tides.')];
      for (const name of ['qwen3', 'smollm2', 'llama3', 'deepseek-r1', 'gemma3'] as const)
        await t.test(`the served model follows the chat template of ${name}`, async (each) => {
          const thinks = name === 'qwen3' || name === 'deepseek-r1';
          const chats = [
            { messages: [user('Tide?'), tide], tools: offered },
            { messages: [user('Hi'), answer] },
            ...(thinks ? [{ messages: [user('Why'), { ...answer, thinking: 'Moon.' }] }] : []),
          ];
          const { bot } = await exported(each, templates[name], '<|im_end|>', chats, 250);
          await ollama.create(name, join(bot, 'Modelfile'));
          const llamaCpp = await serveLlamaCpp(each, join(bot, 'model.gguf'));
          const servers = {
            Ollama: async (body: object) =>
              (
                await ollama.ask<{ message: Answered }>('api/chat', {
                  model: name,
                  options,
                  stream: false,
                  ...body,
                })
              ).message,
            'llama.cpp': async (body: object) =>
              (
                await llamaCpp<{ choices: { message: Answered }[] }>('v1/chat/completions', {
                  temperature: 0,
                  max_tokens: 120,
                  ...body,
                })
              ).choices[0]!.message,
          };
          for (const [server, ask] of Object.entries(servers)) {
            const called = await ask({ messages: [user('Tide?')], tools: offered });
            const { name: tool, arguments: args } = called.tool_calls?.[0]?.function ?? {};
            assert.deepEqual(
              [tool, typeof args === 'string' ? JSON.parse(args) : args],
              ['tide', { port: 'Leer' }],
              `${server}: ${JSON.stringify(called)}`,
            );
            assert.equal(
              (await ask({ messages: [user('Hi')] })).content?.trim(),
              'At six.',
              server,
            );
            if (!thinks) continue;
            const {
              content,
              thinking,
              reasoning_content: reasoning,
            } = await ask({ messages: [user('Why')] });
            assert.deepEqual(
              [content?.trim(), (thinking ?? reasoning)?.trim()],
              ['At six.', 'Moon.'],
              server,
            );
          }
          if (thinks)
            assert.match(
              await promptIn(ollama.ask, { model: name, messages: [user('Hi')], think: false }),
              /assistant\n<think>\n\n<\/think>\n\n$/,
            );
        });
    },
  );
});
