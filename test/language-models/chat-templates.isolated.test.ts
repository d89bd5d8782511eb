/**
 * Random chats must get the prompts and answers that transformers writes, with our templates and
 * with the published ones that TRL ships.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import {
  learnedFrom,
  randomChats,
  type RandomMessage,
  templates,
  tokenizerWith,
} from '../fixtures/chats.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const python = process.env['LOCKSTEP_PYTHON'] ?? 'python3';
const hasPeer = (): boolean =>
  spawnSync(python, ['-c', 'import jinja2, transformers'], { timeout: 120_000 }).status === 0;
const skip =
  longOnly || (!hasPeer() && 'needs transformers and jinja2 in python3 or LOCKSTEP_PYTHON');
const peer = async (...args: string[]): Promise<string> =>
  (
    await promisify(execFile)(
      python,
      [join(root, 'test/language-models/chat-templates.py'), ...args],
      {
        timeout: 600_000,
        maxBuffer: 2 ** 28,
      },
    )
  ).stdout.trim();

/** The names of TRL's files, and the token that ends a turn. */
const published = {
  smollm2: '<|im_end|>',
  qwen2_5: '<|im_end|>',
  qwen3: '<|im_end|>',
  qwen3_instruct_2507: '<|im_end|>',
  qwen3_thinking_2507: '<|im_end|>',
  llama3: '<|eot_id|>',
  llama3_1: '<|eot_id|>',
  llama3_2: '<|eot_id|>',
  qwen3_coder: '<|im_end|>',
  gemma3: '<end_of_turn>',
  phi3_5: '<|endoftext|>',
  phi4: '<|im_end|>',
  phi4_mini: '<|endoftext|>',
  phi4_mini_reasoning: '<|endoftext|>',
  mistral_medium_3_5: '</s>',
  deepseek_r1_distill: '<｜end▁of▁sentence｜>',
};

/** What the check may find: habits of the published templates, which transformers has too. */
const habits = new Set(['indentation lost', 'prompt lost']);

test(
  'chat templates render like transformers, but keep the reasoning that it drops',
  { skip },
  async (t) => {
    const scratch = await temporaryDirectory(t);
    const folder = await peer();
    const models = new Map<string, string>();
    for (const [name, template] of Object.entries(templates))
      models.set(`like ${name}`, await tokenizerWith(scratch, template));
    for (const [name, eos] of Object.entries(published)) {
      const path = join(folder, `${name}.jinja`);
      if (existsSync(path))
        models.set(name, await tokenizerWith(scratch, await readFile(path, 'utf8'), eos));
      else t.diagnostic(`${name} was not tried: pip install trl`);
    }
    const lines = randomChats(2, 300);
    await writeFile(join(scratch, 'chats.jsonl'), `${lines.join('\n')}\n`);
    const written = (await peer(join(scratch, 'chats.jsonl'), ...models.values())).split('\n');
    for (const [index, [name, model]] of [...models].entries())
      await t.test(name, async (each) => {
        const { chats, remarks } = await learnedFrom(model, `${lines.join('\n')}\n`);
        const wanted = JSON.parse(written[index]!) as { prompt: string; whole: string }[][];
        let compared = 0;
        for (const [number, line] of lines.entries()) {
          const { messages } = JSON.parse(line) as { messages: RandomMessage[] };
          // Where transformers drops calls or reasoning, Lockstep writes them as text, and the two
          // must differ.
          const hasCalls = messages.some(({ tool_calls }) => tool_calls !== undefined);
          const hasThoughts = messages.some(
            ({ reasoning_content }) => reasoning_content !== undefined,
          );
          const dropsThoughts = !/qwen3(_thinking|$)|mistral_medium/.test(name);
          assert.equal(chats[number]!.length, wanted[number]!.length);
          if ((hasCalls && remarks.has('tool calls as text')) || (hasThoughts && dropsThoughts))
            continue;
          for (const [turn, { prompt, whole }] of wanted[number]!.entries()) {
            const found = chats[number]![turn]!;
            assert.equal(found.prompt, prompt);
            // Phi's templates end a chat with one more token.
            const answered = whole.replace(/(?<=<\|end\|>)\s*<\|\w+\|>$/, '').trimEnd();
            assert.ok(
              answered.endsWith(found.answer.replace(/^\n<\/think>\n\n/, '')),
              `${found.answer} ends ${whole}`,
            );
            compared += 1;
          }
        }
        each.diagnostic(
          `${compared} answers are equal; remarks: ${[...remarks.keys()].join(', ')}`,
        );
        assert.ok(compared > 30);
        assert.deepEqual(
          [...remarks.keys()].filter((kind) => / (lost|added)$/.test(kind) && !habits.has(kind)),
          [],
        );
      });
  },
);
