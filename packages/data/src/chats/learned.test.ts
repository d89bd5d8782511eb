/**
 * What is learned, against what the file holds. test/language-models/chat-templates.isolated.test.ts compares the same
 * chats with transformers.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { Template } from '@huggingface/jinja';
import {
  type Learned,
  learnedFrom,
  randomChats,
  type RandomMessage,
  templates,
  tokenizerWith,
} from '../../../../test/fixtures/chats.ts';
import { readExamples } from './read-examples.ts';
import { decisionsOf, type RemarkKind } from './remarks.ts';
import { marked } from './sequences.ts';
import { callsAsTextInJinja, resultsAsTextInJinja } from './tool-calls.ts';

const root = await mkdtemp(join(tmpdir(), 'lockstep-learned-'));
after(() => rm(root, { recursive: true }));

type Name = keyof typeof templates;
const models = new Map<string, Promise<string>>();
function modelOf(template: string): Promise<string> {
  if (!models.has(template))
    models.set(template, tokenizerWith(root, templates[template as Name] ?? template));
  return models.get(template)!;
}

/** Records as a file. '#20.0#' becomes that number. */
const linesOf = (...records: unknown[]): string =>
  records.map((each) => `${JSON.stringify(each).replaceAll(/"#([^#"]+)#"/g, '$1')}\n`).join('');
const learn = async (template: string, ...records: unknown[]): Promise<Learned> =>
  learnedFrom(await modelOf(template), linesOf(...records));
const answersIn = ({ chats }: Learned): string[] =>
  chats.flat().map(({ answer }) => answer.replace(/<\|im_end\|>$/, ''));
const warningsOf = ({ remarks }: Learned): string[] =>
  decisionsOf(remarks).flatMap(({ topic, isWarning }) => (isWarning ? [topic.slice(7)] : []));
const user = { role: 'user', content: 'Q' };
const chat = (answer: object): object => ({ messages: [user, { role: 'assistant', ...answer }] });

/** The warnings that the habits of a template may cause. */
const expected: Partial<Record<Name, RemarkKind[]>> = {
  smollm2: ['tool calls as text', 'tools left out'],
  'deepseek-r1': ['tool calls as text', 'tools left out'],
  llama3: ['indentation lost'],
  mistral: ['prompt lost'],
  gemma3: ['tool calls as text', 'tools left out', 'indentation lost'],
  phi3: ['tool calls as text', 'tools left out'],
  smollm3: ['tool calls as text'],
};

const call = {
  function: { name: 'refund', arguments: { order: '#1790123456789012345#', amount: '#20.0#' } },
};
const withContent = (written: string): string => templates.smollm2.replace('m.content', written);
const withArguments = (written: string): string =>
  templates['qwen2.5'].replace('c.function | tojson', written);

const text = (words: string): object => ({ type: 'text', text: words });

const corrected = (mark: object): object => ({
  messages: [
    user,
    { role: 'assistant', content: 'wrong', ...mark },
    user,
    { role: 'assistant', content: 'right' },
  ],
});

const values = call.function.arguments;
const schema = {
  type: 'object',
  properties: { order: { type: 'integer' }, amount: { type: 'number' } },
};
const described = { name: 'refund', description: 'Pays back.' };
const flat = { ...described, parameters: schema };
const asText = '{"order": 1790123456789012345, "amount": 20.0}';
const done = { role: 'assistant', content: 'Done.' };
const openAi = {
  tools: [{ type: 'function', function: flat }],
  messages: [
    user,
    {
      role: 'assistant',
      tool_calls: [
        { id: 'call_1', type: 'function', function: { name: 'refund', arguments: asText } },
      ],
    },
    { role: 'tool', tool_call_id: 'call_1', content: '{"paid":20.0}' },
    done,
  ],
};
const paid = { paid: '#20.0#' };

describe('chat loss mask', () => {
  for (const name of Object.keys(templates) as Name[])
    test(`${name}: covers all answer content, but no question or masked answer`, async () => {
      const lines = randomChats(1, 40);
      const learned = await learnedFrom(await modelOf(name), `${lines.join('\n')}\n`);
      for (const [index, line] of lines.entries()) {
        const { messages } = JSON.parse(
          line.replaceAll(/(?<=(?:"one":|"two":)\[?|\d,)(-?\d[\d.e+-]*)/g, '"$1"'),
        ) as {
          messages: RandomMessage[];
        };
        const answers = messages.filter(({ role, weight }) => role === 'assistant' && weight !== 0);
        assert.equal(learned.chats[index]!.length, answers.length, line);
        for (const [
          turn,
          { content, reasoning_content: thought = '', tool_calls: [call] = [] },
        ] of answers.entries()) {
          const { prompt, answer } = learned.chats[index]![turn]!;
          const values = Object.values(call?.function.arguments ?? {}).flat();
          for (const part of [
            content.trim(),
            thought,
            ...values.map((value) => JSON.stringify(value).replaceAll(/^"|"$/g, '')),
          ])
            assert.ok(answer.includes(part), `${part} in ${answer}`);
          if (call === undefined)
            assert.equal(
              answer
                .replace(thought, '')
                .replace(content.trim(), '')
                .replaceAll(/<\/?think>|\[\/?THINK\]|\s/g, ''),
              name === 'phi3' ? '<|end|>' : '<|im_end|>',
            );
          const turnText = prompt.slice(prompt.lastIndexOf('assistant\n')) + answer;
          if (name !== 'mistral')
            assert.equal(turnText.split('<think>').length, turnText.split('</think>').length);
        }
      }
      assert.deepEqual(
        warningsOf(learned).filter((kind) => !expected[name]?.includes(kind as RemarkKind)),
        [],
      );
    });

  test('an answer that ends within an emoji does not have its file refused', async () => {
    assert.deepEqual(warningsOf(await learn('qwen3', chat({ content: 'Well \uD83D' }))), []);
  });

  for (const [fault, template, record, kind] of [
    [
      'shortens answers',
      withContent('m.content[:12]'),
      chat({ content: 'A rather long answer' }),
      'text lost',
    ],
    [
      'changes their case',
      withContent('m.content | lower | replace("q", "Q")'),
      chat({ content: 'An answer' }),
      'text lost',
    ],
    [
      'cuts at a tag that the answer only mentions',
      'deepseek-r1',
      chat({ content: 'Split at </think> first.' }),
      'text lost',
    ],
    ['trims code', 'llama3', chat({ content: '    return 1' }), 'indentation lost'],
    [
      'drops the text beside a call',
      'llama3',
      chat({ content: 'One moment.', tool_calls: [call] }),
      'text beside calls lost',
    ],
    [
      'writes only the first call',
      'llama3',
      chat({ tool_calls: [call, { name: 'mail', arguments: {} }] }),
      'call lost',
    ],
    [
      'leaves out arguments',
      withArguments('c.function.name'),
      chat({ tool_calls: [call] }),
      'call lost',
    ],
    [
      'rounds numbers',
      withArguments(
        "'refund order amount ' ~ c.function.arguments.order ~ ' ' ~ c.function.arguments.amount | int",
      ),
      chat({ tool_calls: [call] }),
      'call lost',
    ],
    [
      'signs answers',
      withContent("m.content + (' Regards' if m.role == 'assistant' else '')"),
      chat({ content: 'A' }),
      'text added',
    ],
    [
      'repeats answers',
      withContent("m.content + ' ' + m.content"),
      chat({ content: 'A' }),
      'text added',
    ],
    [
      'ignores system prompts',
      withContent("m.content if m.role != 'system' else ''"),
      { system: 'Be brief', prompt: 'Q', completion: 'A' },
      'prompt lost',
    ],
  ] as const)
    test(`detects a template that ${fault}, naming the line`, async () => {
      const { remarks } = await learn(template, { messages: [user] }, record, record);
      const { summary, isWarning } = decisionsOf(remarks).find(
        ({ topic }) => topic === `chats: ${kind}`,
      )!;
      assert.match(summary, /\(2 records, first .*a\.jsonl: line 2\)\. [A-Z]/);
      assert.ok(isWarning);
      const isRefused = (records: number): boolean =>
        decisionsOf(remarks, records).some(({ refusal }) => refusal === summary);
      const isChanged = /^(text|call).* lost$/.test(kind);
      assert.deepEqual(
        [isRefused(3), isRefused(1000)],
        [isChanged || kind === 'indentation lost', isChanged],
      );
    });

  for (const [form, record] of Object.entries({
    reasoning_content: chat({ content: 'A', reasoning_content: 'T' }),
    'thinking, as in Ollama and gpt-oss': chat({ content: 'A', thinking: 'T' }),
    'reasoning, as in vLLM': chat({ content: 'A', reasoning: 'T', reasoning_content: null }),
    tags: chat({ content: '<think>T</think>\n\nA' }),
    'a closing tag alone': chat({ content: 'T\n</think>\n\nA' }),
    'a field and tags': chat({ content: '<think>\nT\n</think>\nA', reasoning: 'T' }),
    'a column': { Question: 'Q', Complex_CoT: 'T', Response: 'A' },
    "Anthropic's parts": chat({
      content: [{ type: 'thinking', thinking: 'T', signature: 's' }, text('A')],
    }),
    "Mistral's parts": chat({ content: [{ type: 'thinking', thinking: [text('T')] }, text('A')] }),
    "Bedrock's parts": chat({
      content: [{ reasoningContent: { reasoningText: { text: 'T' } } }, { text: 'A' }],
    }),
    "Gemini's parts": {
      contents: [
        { role: 'user', parts: [{ text: 'Q' }] },
        { role: 'model', parts: [{ text: 'T', thought: true }, { text: 'A' }] },
      ],
    },
    "OpenAI's Responses": {
      input: [user],
      output: [
        { type: 'reasoning', summary: [{ type: 'summary_text', text: 'T' }] },
        { type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'A' }] },
      ],
    },
  }))
    test(`trains once on reasoning in ${form}, with any template`, async () => {
      for (const name of ['qwen3', 'qwen2.5', 'deepseek-r1']) {
        const learned = await learn(name, record);
        const { prompt, answer } = learned.chats[0]![0]!;
        assert.match(
          (prompt + answer).replaceAll('\n', ''),
          /Q<\|im_end\|><\|im_start\|>assistant(<think>)?T<\/think>A<\|im_end\|>$/,
          name,
        );
        assert.deepEqual(
          [answer.includes('T'), warningsOf(learned), learned.unread],
          [true, [], []],
        );
      }
    });

  test('converts foreign reasoning tags only for reasoning models', async () => {
    const content = '<|begin_of_thought|>\n\nT\n\n<|end_of_thought|>\n\nA';
    assert.deepEqual(answersIn(await learn('qwen3', chat({ content }))), [
      '<think>\nT\n</think>\n\nA',
    ]);
    assert.deepEqual(answersIn(await learn('qwen2.5', chat({ content }))), [content]);
  });

  test("closes the prompt's open think tag if an answer has no reasoning", async () => {
    const learned = await learn('deepseek-r1', chat({ content: 'A' }));
    assert.deepEqual(
      [answersIn(learned), [...learned.remarks.keys()]],
      [['\n</think>\n\nA'], ['empty thoughts']],
    );
    assert.deepEqual(answersIn(await learn('qwen3', chat({ content: '\n\tx', thinking: 'T' }))), [
      '<think>\nT\n</think>\n\n\tx',
    ]);
  });

  for (const [way, expression] of Object.entries({
    lstrip: "m.content.lstrip('\\n')",
    'strip, of several characters': "m.content.strip('\\r\\n')",
    'rstrip and lstrip in a row': "m.content.rstrip('\\n').lstrip('\\n')",
    'lstrip, after a split': "m.content.split('</think>')[-1].lstrip('\\n')",
    'the filter trim': "m.content | trim('\\n')",
    'a variable that names the characters': 'm.content.strip(breaks)',
  }))
    test(`keeps code indentation if the template strips newlines by ${way}`, async () => {
      const answers = [
        '    return 1',
        '\tif x {',
        '  - name: a\n    b: 1',
        '\u3000雨が降る',
        '        pass\n\n\ndef f():',
      ];
      const learned = await learn(
        `{% set breaks = '\\n' %}${withContent(expression)}`,
        ...answers.map((each) => chat({ content: `\n${each}` })),
      );
      assert.deepEqual([answersIn(learned), warningsOf(learned)], [answers, []]);
    });

  test('templates print and compare values as Python does', async () => {
    const value = { on: true, none: null, list: ["it's", 'a"\'\n\\\u00a0é', '#20.0#', 0.5] };
    const python = String.raw`{'on': True, 'none': None, 'list': ["it's", 'a"\'\n\\\xa0é', 20.0, 0.5]}`;
    for (const [expression, wanted] of [
      ['m.more', python],
      ['m.more | string', python],
      ["m.more.on ~ m.missing ~ m.more.none ~ ' a '.strip(none)", 'TrueNonea'],
      ['m.more != m.same', 'False'],
    ]) {
      const learned = await learn(
        withContent(`(${expression}) if m.more else 'Q'`),
        chat({ content: 'A', more: value, same: value }),
      );
      assert.deepEqual(answersIn(learned), [wanted]);
    }
  });

  test('excludes the end-of-chat token, so all turns form one sequence', async () => {
    const learned = await learn('phi3', {
      messages: [
        user,
        { role: 'assistant', content: 'A' },
        user,
        { role: 'assistant', content: 'B' },
      ],
    });
    assert.deepEqual(
      [answersIn(learned), [...learned.remarks.keys()]],
      [['A<|end|>', 'B<|end|>'], []],
    );
  });

  test('gives tool results the user role if the template has no tool role', async () => {
    const results = ['a', 'b'].map((content) => ({ role: 'tool', content }));
    const asked = [
      user,
      { role: 'assistant', content: '', tool_calls: [{ function: { name: 'f', arguments: {} } }] },
      ...results,
    ];
    for (const name of ['gemma3', 'phi3'] as const) {
      const { chats, remarks } = await learn(name, {
        messages: [...asked, { role: 'assistant', content: 'A' }],
      });
      const { prompt } = chats[0]![1]!;
      assert.ok(
        prompt.includes(
          'user\n<tool_response>\na\n</tool_response>\n<tool_response>\nb\n</tool_response><|',
        ),
        prompt,
      );
      assert.deepEqual([...remarks.keys()], ['results as text', 'tool calls as text']);
      const exported = new Template(callsAsTextInJinja + resultsAsTextInJinja + templates[name]);
      assert.equal(
        exported.render({ messages: asked, add_generation_prompt: true, bos_token: '<|begin|>' }),
        prompt,
      );
    }
  });

  test("uses the model's own reasoning tags", async () => {
    const records = [
      { content: 'A', thinking: 'T' },
      { content: '<think>T</think>A' },
      { content: '[THINK]T[/THINK]A' },
    ].map(chat);
    const learned = await learn('ministral3', ...records);
    assert.deepEqual(
      [new Set(answersIn(learned)), warningsOf(learned)],
      [new Set(['[THINK]T[/THINK]A']), []],
    );
  });

  test('does not end texts with </s> where that is an ordinary token', async () => {
    const model = await tokenizerWith(root, '', '<eos>');
    const path = join(model, 'tokenizer.json');
    const json = (await readFile(path, 'utf8')).replaceAll('<|endoftext|>', '</s>');
    await writeFile(path, json.replace('"special":true', '"special":false'));
    assert.deepEqual((await learnedFrom(model, linesOf({ text: 'A' }))).texts, ['<|begin|>A<eos>']);
  });

  test('excludes answers marked as masked, and warns of unread fields', async () => {
    const marks = [
      { loss: 0 },
      { train: false },
      { loss_mask: '0' },
      { masked: true },
      { weight: '#0.0#' },
      { weight: false },
      { step_loss_mask: 0 },
    ];
    assert.deepEqual(
      answersIn(await learn('smollm2', ...marks.map(corrected))),
      marks.map(() => 'right'),
    );
    const learned = await learn(
      'smollm2',
      corrected({ masked: false }),
      corrected({ rating: 1, weight: 0.5 }),
      {
        ...corrected({}),
        score: 2,
      },
    );
    assert.equal(answersIn(learned).length, 6);
    assert.match(
      decisionsOf(learned.remarks)[0]!.summary,
      /fields of messages: rating \(.*line 2\)/,
    );
    assert.deepEqual(
      [warningsOf(learned), learned.unread],
      [['unread fields', 'weighted'], ['score']],
    );
  });

  test('counts and excludes blank answers in any format', async () => {
    const good = { instruction: 'Q', output: 'A' };
    const blanks = [
      { ...good, output: null },
      { ...good, output: ' \n' },
      { ...good, output: '#NaN#' },
      { instruction: 'Q' },
      chat({ content: null }),
      chat({ content: '<think>T</think>' }),
    ];
    const learned = await learn('qwen3', good, ...blanks);
    assert.deepEqual(
      [learned.chats.length, learned.remarks.get('blank')?.count],
      [1, blanks.length],
    );
    const table = await learnedFrom(
      await modelOf('smollm2'),
      'prompt,completion,label\nQ,,True\nQ,no,False\nQ,A,True\n',
      'a.csv',
    );
    assert.deepEqual(
      [answersIn(table), warningsOf(table)],
      [['A'], ['blank', 'no answer', 'disliked']],
    );
  });

  for (const [form, record] of Object.entries({
    OpenAI: openAi,
    "OpenAI's Responses": {
      tools: [{ type: 'function', ...flat }],
      messages: [
        user,
        { type: 'function_call', call_id: 'c', name: 'refund', arguments: asText },
        { type: 'function_call_output', call_id: 'c', output: '{"paid":20.0}' },
        done,
      ],
    },
    Anthropic: {
      tools: [{ ...described, input_schema: schema }],
      messages: [
        user,
        {
          role: 'assistant',
          content: [{ type: 'tool_use', id: 'toolu_1', name: 'refund', input: values }],
        },
        {
          role: 'user',
          content: [
            { type: 'tool_result', tool_use_id: 'toolu_1', content: [text('{"paid":20.0}')] },
          ],
        },
        done,
      ],
    },
    Gemini: {
      tools: [{ functionDeclarations: [flat] }],
      contents: [
        { role: 'user', parts: [{ text: 'Q' }] },
        { role: 'model', parts: [{ functionCall: { name: 'refund', args: values } }] },
        { role: 'user', parts: [{ functionResponse: { name: 'refund', response: paid } }] },
        { role: 'model', parts: [{ text: 'Done.' }] },
      ],
    },
    Bedrock: {
      toolConfig: { tools: [{ toolSpec: { ...described, inputSchema: { json: schema } } }] },
      messages: [
        { role: 'user', content: [{ text: 'Q' }] },
        {
          role: 'assistant',
          content: [{ toolUse: { toolUseId: 't', name: 'refund', input: values } }],
        },
        { role: 'user', content: [{ toolResult: { toolUseId: 't', content: [{ json: paid }] } }] },
        done,
      ],
    },
    ShareGPT: {
      tools: JSON.stringify([flat]),
      conversations: [
        { from: 'human', value: 'Q' },
        { from: 'function_call', value: `{"name": "refund", "arguments": ${asText}}` },
        { from: 'observation', value: '{"paid":20.0}' },
        { from: 'gpt', value: 'Done.' },
      ],
    },
    "Arrow, with other rows' fields as null": {
      tools: [
        {
          type: 'function',
          function: {
            ...described,
            parameters: { ...schema, properties: { ...schema.properties, city: null } },
          },
        },
      ],
      messages: openAi.messages
        .with(1, {
          role: 'assistant',
          content: null,
          tool_calls: [{ name: 'refund', arguments: { city: null, ...values } }],
        } as never)
        .with(2, { role: 'tool', content: paid } as never),
    },
    'pandas, as Python prints it': {
      tools:
        "[{'name': 'refund', 'description': 'Pays back.', 'parameters': {'type': 'object', 'properties': {'order': {'type': 'integer'}, 'amount': {'type': 'number'}}}}]",
      messages: `[{'role': 'user', 'content': 'Q'}\n {'role': 'assistant', 'content': None, 'tool_calls': array([{'name': 'refund', 'arguments': ${asText}}], dtype=object)}\n {'role': 'tool', 'content': '{"paid":20.0}'}, {'role': "assistant", 'content': 'Done\\x2e'}]`,
    },
  }))
    test(`tokenizes tool use from ${form} identically, keeping every digit`, async () => {
      const learned = await learn('qwen2.5', record);
      const wanted = await learn('qwen2.5', openAi);
      assert.deepEqual(answersIn(learned), [
        `<tool_call>\n{"name": "refund", "arguments": ${asText}}\n</tool_call>`,
        'Done.',
      ]);
      assert.deepEqual([learned.chats, warningsOf(learned)], [wanted.chats, []]);
      const [asked, answered] = (await learn('mistral', record)).chats[0]!;
      assert.ok(
        answered!.prompt.endsWith(
          `${/ (\w{9})<\|im_end/.exec(asked!.answer)![1]} {"paid":20.0}[/INST]`,
        ),
      );
    });

  test("keeps the digits of Parquet numbers and omits a struct's absent fields", async () => {
    const optional = { repetition_type: 'OPTIONAL' } as const;
    const answers = [
      { order: 1_790_123_456_789_012_345n, amount: null },
      { order: null, amount: 20 },
    ];
    const file = parquetWriteBuffer({
      columnData: [
        { name: 'question', data: ['Q', 'Q'] },
        { name: 'answer', data: answers },
      ],
      schema: [
        { name: 'root', num_children: 2 },
        { name: 'question', type: 'BYTE_ARRAY', converted_type: 'UTF8', ...optional },
        { name: 'answer', num_children: 2, ...optional },
        { name: 'order', type: 'INT64', ...optional },
        { name: 'amount', type: 'DOUBLE', ...optional },
      ],
    });
    const learned = await learnedFrom(await modelOf('smollm2'), new Uint8Array(file), 'a.parquet');
    assert.deepEqual(answersIn(learned), ['{"order":1790123456789012345}', '{"amount":20.0}']);
  });

  test('treats xLAM answers as tool calls, and other JSON as text', async () => {
    const records = [
      { query: 'Q', answers: `[{"name": "refund", "arguments": ${asText}}]` },
      { query: 'Q', answer: [{ type: 'PERSON', text: 'Ada' }] },
      { query: 'Q', answer: '#20.0#' },
    ];
    assert.deepEqual(answersIn(await learn('llama3', ...records)), [
      `{"name": "refund", "arguments": ${asText}}`,
      '[{"type":"PERSON","text":"Ada"}]',
      '20.0',
    ]);
    await assert.rejects(
      learn('llama3', { contents: [{ role: 'user', parts: [{ fileData: {} }] }] }),
      /part of the type fileData/,
    );
  });

  test('masks pre-templated text like its chat, with one BOS token', async () => {
    for (const name of ['llama3', 'qwen3', 'mistral']) {
      const { chats } = await learn(name, chat({ content: 'A' }));
      const { prompt, answer } = chats[0]![0]!;
      const bare = prompt.replace('<|begin|>', '');
      const records = [
        { text: `${prompt}${answer}\n` },
        { text: bare + answer },
        { prompt, completion: answer.replace('<|im_end|>', '') },
      ];
      assert.deepEqual(
        (await learn(name, ...records)).chats,
        records.map(() => chats[0]),
      );
    }
    const plain = await learn(
      'llama3',
      { text: '<|begin|>A<|endoftext|>' },
      { text: 'A' },
      { text: '[INST] Q [/INST] A' },
    );
    assert.deepEqual(
      [plain.texts.slice(0, 2), warningsOf(plain)],
      [['<|begin|>A<|endoftext|>', '<|begin|>A<|endoftext|>'], ['other format']],
    );
  });

  test('covers only what follows the common prompt of a preference pair', async () => {
    const turns = (last: string): object[] => [
      user,
      done,
      user,
      { role: 'assistant', content: last },
    ];
    const prompt = turns('').slice(0, -1);
    const [good, bad] = ['A', 'no'].map((content) => [{ role: 'assistant', content }]);
    const transcript = '\n\nHuman: Q\n\nAssistant: Done.\n\nHuman: Q\n\nAssistant: ';
    const forms = [
      { prompt, chosen: good, rejected: bad },
      { prompt: 'Q', chosen: turns('A'), rejected: turns('no'), messages: turns('A') },
      { input: { messages: prompt }, preferred_output: good, non_preferred_output: bad },
      { chosen: `${transcript}A`, rejected: `${transcript}no` },
      { history: [['Q', 'Done.']], question: 'Q', chosen: 'A', rejected: 'no' },
    ];
    const model = await modelOf('smollm2');
    const path = join(root, 'pairs.jsonl');
    await writeFile(
      path,
      linesOf(
        ...forms,
        { prompt: 'Q', chosen: 'A', rejected: 'A' },
        { prompt: 'Q', chosen: 'A', rejected: '' },
      ),
    );
    const { format, chats, remarks, unread } = await readExamples([{ path }], model, {
      hasPairs: true,
    });
    const shown = chats.map(({ sequences: [pair] }) =>
      [pair!, pair!.rejected!].map((each) => marked(format, each).replaceAll(/<\|\w+\|>|\\n/g, '')),
    );
    assert.deepEqual(
      shown,
      forms.map(() => [
        'userQassistantDone.userQassistant⟦A⟧',
        'userQassistantDone.userQassistant⟦no⟧',
      ]),
    );
    assert.deepEqual(
      [[...remarks.keys()], unread.includes('rejected')],
      [['no pair', 'blank', 'no answer'], false],
    );
  });
});
