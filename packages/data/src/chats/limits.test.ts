import assert from 'node:assert/strict';
import { readdir, readFile, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { cacheFolder, LockstepError } from '@lockstep/shared';
import fc from 'fast-check';
import { chatMlTemplate, tinyTokenizer } from '../../../models/src/families/llama/testing.ts';
import { scaleRuns } from '../../../../test/support/form.ts';
import { createFolders } from '../loading/testing.ts';
import { refused } from '../testing.ts';
import { inferFormats } from '../text/infer-text.ts';
import { textsOf } from '../text/texts-of-files.ts';
import { jsonText, parseExactly } from './exact-json.ts';
import { cutToFit } from './packing.ts';
import { type Examples, readExamples } from './read-examples.ts';

const place = await createFolders();

const modelWith = (template: string, more = ''): Promise<string> =>
  place({
    'tokenizer.json': JSON.stringify(tinyTokenizer()),
    'tokenizer_config.json': `{${more}"eos_token": "<|im_end|>"}`,
    'chat_template.jinja': template,
  });
const model = await modelWith(chatMlTemplate);

const fileOf = async (content: string | Uint8Array, name = 'a.jsonl'): Promise<string> =>
  join(await place({ [name]: content }), name);
const turns = (count: number): object[] =>
  Array.from({ length: 2 * count }, (_, turn) => ({
    role: turn % 2 === 0 ? 'user' : 'assistant',
    content: `turn ${turn}`,
  }));
const chat = JSON.stringify({ messages: turns(1) });
const withoutFormat = (examples: Examples): object => ({ ...examples, format: undefined });

describe('limits of chats', () => {
  const deep = '['.repeat(5000) + ']'.repeat(5000);

  test('JSON that is nested too deeply is refused with its place', async () => {
    for (const line of [
      `{"meta": ${deep}, ${chat.slice(1)}`,
      `{"meta": [1.0, ${deep}], ${chat.slice(1)}`,
      JSON.stringify({ messages: deep }),
      JSON.stringify({ messages: turns(1), tools: deep }),
    ])
      await assert.rejects(
        readExamples([{ path: await fileOf(`${chat}\n${line}\n`) }], model, {}),
        refused(/a\.jsonl: line 2 .*nested more than 100 deep/),
      );
    await assert.rejects(
      readExamples([{ path: await fileOf(chat) }], await modelWith('', `"a": ${deep},`), {}),
      refused(/tokenizer_config\.json .*nested more than 100 deep/),
    );
  });

  test('a template that takes too much memory is refused', async () => {
    const doubled = (start: string): string =>
      `{% set all = namespace(it=${start}) %}{% for _ in range(40) %}{% set all.it = all.it + all.it %}{% endfor %}`;
    for (const [template, says] of [
      ['{% for _ in range(1000000000) %}{% endfor %}', /a range of more than 100000 numbers/],
      [doubled('[1]'), /a list of more than 100000 items/],
      [doubled('"a"'), /a text of more than 134217728 characters/],
    ] as const)
      await assert.rejects(
        readExamples([{ path: await fileOf(chat) }], await modelWith(template), {}),
        refused(says),
      );
  });

  test('a long chat is read only as far as a row holds it, and gives the same row', async () => {
    const files = [{ path: await fileOf(JSON.stringify({ messages: turns(60) })) }];
    const [whole, short] = [
      await readExamples(files, model, {}),
      await readExamples(files, model, { rowLength: 256 }),
    ].map(({ chats }) => chats[0]!.sequences[0]!);
    assert.ok(short!.hasMore && short!.tokens.length < 0.6 * whole!.tokens.length);
    const size = { length: 256, predictions: 256 };
    assert.deepEqual(cutToFit(short!, size), cutToFit(whole!, size));
  });
});

describe('the cache of chats', () => {
  test('gives what tokenizing gives, unless it is damaged or the reading differs', async () => {
    const line = JSON.stringify({ messages: turns(1), note: 'x'.repeat(2 ** 16) });
    const content = `${line}\n{"text": "the end"}\n`;
    const path = await fileOf(content);
    const write = async (text: string): Promise<void> => {
      await writeFile(path, text);
      await utimes(path, 1000, 1000);
    };
    const read = async (reading = {}, recompute = false): Promise<object> => {
      // Two other files push this one out of memory.
      for (const _ of [0, 1]) await readExamples([{ path: await fileOf(chat) }], model, {});
      return withoutFormat(await readExamples([{ path }], model, reading, { recompute }));
    };
    await write(content);
    const first = await read();
    assert.deepEqual(await read({ isPrivate: true }), first);
    const [name, ...others] = await readdir(cacheFolder('tokens'));
    assert.deepEqual(others, []);
    const cached = join(cacheFolder('tokens'), name!);
    /** An entry that is computed again is a new file. */
    const isServed = async (recompute = false): Promise<boolean> => {
      const { ino } = await stat(cached);
      assert.deepEqual(await read({}, recompute), first);
      return (await stat(cached)).ino === ino;
    };
    assert.deepEqual([await isServed(), await isServed(true)], [true, false]);
    const whole = await readFile(cached);
    for (const damaged of [whole.subarray(0, -1), whole.with(100, ~whole[100]!), '']) {
      await writeFile(cached, damaged);
      assert.equal(await isServed(), false);
    }
    await write(content.replace('turn 1', 'turn 7'));
    assert.notDeepEqual(await read(), first, 'a change that keeps the size and the time');
  });
});

describe('mutated files of chats and texts', () => {
  const call = { id: 'a', type: 'function', function: { name: 'f', arguments: '{"x": 20.0}' } };
  const records = [
    { messages: [{ role: 'system', content: 'Grüße' }, ...turns(2)], id: 1.5 },
    {
      messages: [
        { role: 'user', content: [{ type: 'text', text: 'q' }] },
        { role: 'assistant', content: null, tool_calls: [call] },
        { role: 'tool', content: 'r' },
        { role: 'assistant', content: '<think>t</think>a', weight: 1 },
      ],
      tools: [{ name: 'f' }],
    },
    {
      conversations: [
        { from: 'human', value: 'q' },
        { from: 'gpt', value: 'a' },
      ],
    },
    { instruction: 'q', input: '', output: 'a', history: [['q', 'a']] },
    { prompt: 'q', chosen: 'a', rejected: 'b' },
  ];
  const files = {
    'a.jsonl': records.map((record) => JSON.stringify(record)).join('\n'),
    'a.json': JSON.stringify(records),
    'a.csv': `id,messages\n1,"[{'role': 'user', 'content': 'q\\xe9'} {'role': 'assistant', 'content': 'a', 'weight': True}]"\n`,
  };
  const pieces = ['', '"', '\\', '[', ']', '{', '}', ',', ':', '\n', '\0', '\xff', '1e999', "'"];
  const values = ['null', '0', '1.0', 'true', '""', '[]', '{}', '[null]', '[[]]', '[{}]', '"user"'];
  /** Replaces some bytes, or a string of JSON by another value, which leaves the syntax right. */
  const mutations = fc.array(
    fc.tuple(fc.nat(), fc.nat(3), fc.constantFrom(...pieces, ...values, ...values)),
    { minLength: 1, maxLength: 2 },
  );
  function mutated(text: string, [at, length, piece]: [number, number, string]): string {
    const strings = values.includes(piece) ? [...text.matchAll(/(?<=:)"(\\.|[^"\\])*"/g)] : [];
    const found = strings[at % strings.length];
    const start = found?.index ?? at % text.length;
    return text.slice(0, start) + piece + text.slice(start + (found?.[0].length ?? length));
  }

  async function textsIn(file: { path: string }): Promise<string[]> {
    const texts: string[] = [];
    for await (const text of textsOf({ files: [file], field: 'text' }))
      for await (const piece of text) texts.push(piece);
    return texts;
  }

  for (const [name, content] of Object.entries(files))
    test(`${name} is refused by its name, or is the same on every read`, async () => {
      const path = await fileOf('', name);
      let time = 0;
      const outcomesOf = async (bytes: Buffer): Promise<unknown[]> => {
        await writeFile(path, bytes);
        await utimes(path, (time += 1), time);
        const readers = [
          async (file: { path: string }) => withoutFormat(await readExamples([file], model, {})),
          async (file: { path: string }) =>
            withoutFormat(await readExamples([file], model, { hasPairs: true })),
          textsIn,
        ];
        const outcomes: unknown[] = [];
        for (const read of readers)
          try {
            outcomes.push(await read({ path, ...(await inferFormats([path], undefined))[0] }));
          } catch (error) {
            if (!(error instanceof LockstepError && error.message.includes(name))) throw error;
            outcomes.push(error.message);
          }
        return outcomes;
      };
      assert.equal(typeof (await outcomesOf(Buffer.from(content)))[0], 'object');
      const property = fc.asyncProperty(mutations, async (changes) => {
        const valid = Buffer.from(content).toString('latin1');
        const bytes = Buffer.from(changes.reduce(mutated, valid), 'latin1');
        assert.deepEqual(await outcomesOf(bytes), await outcomesOf(bytes));
      });
      await fc.assert(property, { numRuns: scaleRuns(40) });
    });

  test('exact JSON accepts what JSON.parse does, and keeps its values', () => {
    const property = fc.property(mutations, (changes) => {
      const json = changes.reduce(mutated, files['a.json']);
      let wanted: unknown;
      try {
        wanted = JSON.parse(json);
      } catch {
        return assert.throws(() => parseExactly(json), SyntaxError);
      }
      return assert.deepEqual(JSON.parse(jsonText(parseExactly(json))), wanted);
    });
    fc.assert(property, { numRuns: scaleRuns(500) });
  });
});
