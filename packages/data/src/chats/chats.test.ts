import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import {
  chatMlTemplate,
  tinyChats,
  tinyTokenizer,
} from '../../../models/src/families/llama/testing.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset } from '../common/dataset.ts';
import { loadDataset } from '../plan-data.ts';
import { refused } from '../testing.ts';
import { readTokenizer } from '../text/stored-tokenizer.ts';
import { chatFormatOf } from './chat-format.ts';
import { type Conversation, exampleOf, unreadFields } from './conversation.ts';
import { cutToFit, fieldsOfRow, pack } from './packing.ts';
import { marked, sequencesOf } from './sequences.ts';
import fc from 'fast-check';

const root = await mkdtemp(join(tmpdir(), 'lockstep-chats-'));
after(() => rm(root, { recursive: true }));

async function folderOf(files: Record<string, string>) {
  const folder = await mkdtemp(join(root, 'files-'));
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
  return folder;
}
const modelWith = (chat_template: string | null, tokenizer = tinyTokenizer(), more = {}) =>
  folderOf({
    'tokenizer.json': JSON.stringify(tokenizer),
    'tokenizer_config.json': JSON.stringify({
      chat_template,
      bos_token: '<|endoftext|>',
      eos_token: { content: '<|im_end|>' },
    }),
    ...more,
  });

/**
 * The sequences of a record as text, with ^ for <|endoftext|>, < and > around turns, and what
 * counts in brackets.
 */
async function learned(
  record: unknown,
  template = chatMlTemplate,
  remarks: string[] = [],
  tokenizer = tinyTokenizer(),
) {
  const format = await chatFormatOf(await readTokenizer(await modelWith(template, tokenizer)));
  const sequences = sequencesOf(
    format,
    exampleOf(record, 'line 1') as Conversation,
    'line 1',
    (kind) => remarks.push(kind),
  );
  const short = { '<|im_start|>': '<', '<|im_end|>': '>', '<|endoftext|>': '^', '\\n': '/' };
  return sequences.map((each) =>
    Object.entries(short).reduce(
      (text, [from, to]) => text.replaceAll(from, to),
      marked(format, each),
    ),
  );
}

const turns = (...texts: string[]) =>
  texts.map((content, index) => ({ role: index % 2 === 0 ? 'user' : 'assistant', content }));
const shareGpt = (...texts: string[]) =>
  texts.map((value, index) => ({ from: index % 2 === 0 ? 'human' : 'gpt', value }));
const system = { role: 'system', content: 'S' };
const one = '<user/Q>/<assistant/⟦A>⟧';
const two = `${one}/<user/R>/<assistant/⟦B>⟧`;
const secondOnly = '<user/Q>/<assistant/A>/<user/R>/<assistant/⟦B>⟧';

const calling = {
  tools: [{ type: 'function', function: { name: 'f' } }],
  messages: [
    { role: 'user', content: 'Q' },
    {
      role: 'assistant',
      content: null,
      tool_calls: [{ function: { name: 'f', arguments: '{"x":1}' } }],
    },
    { role: 'tool', content: '2' },
    { role: 'assistant', content: 'A' },
  ],
};

const model = await modelWith(null, tinyTokenizer(), { 'chat_template.jinja': chatMlTemplate });
const lines = (...records: unknown[]) =>
  records.map((each) => `${JSON.stringify(each)}\n`).join('');
async function open(name: string, content: string, request: Partial<DataRequest> = {}) {
  const path = join(await folderOf({ [name]: content }), name);
  return loadDataset({
    path,
    split: 'train',
    tokenizer: model,
    packing: { length: undefined, maximum: 512 },
    ...request,
  });
}
const said = ({ decisions = [], notes = [] }: Dataset) =>
  [...decisions.map(({ summary }) => summary), ...notes].join('\n');
function counted(dataset: Dataset) {
  const mask = new Int32Array(dataset.count * dataset.fields.at(-1)!.shape[0]!);
  dataset.read(
    'mask',
    Uint32Array.from({ length: dataset.count }, (_, id) => id),
    new Uint8Array(mask.buffer),
  );
  return mask.reduce((sum, each) => sum + each, 0);
}

describe('chat data', () => {
  for (const [form, record, wanted] of [
    ['messages', { messages: turns('Q', 'A', 'R', 'B') }, two],
    ['a last question without an answer', { messages: turns('Q', 'A', 'R') }, one],
    [
      'a turn of weight 0',
      {
        messages: turns('Q', 'A', 'R', 'B').map((turn, index) => ({
          ...turn,
          weight: index === 1 ? 0 : 1,
        })),
      },
      secondOnly,
    ],
    [
      'parts of content',
      { messages: [{ role: 'user', content: [{ type: 'text', text: 'Q' }] }, turns('Q', 'A')[1]] },
      one,
    ],
    ['messages in the cell of a table', { Messages: JSON.stringify(turns('Q', 'A')) }, one],
    ['ShareGPT', { system: 'S', conversations: shareGpt('Q', 'A') }, `<system/S>/${one}`],
    [
      'Alpaca with history',
      { instruction: 'R', input: '', output: 'B', history: [['Q', 'A']], text: 'ignored' },
      two,
    ],
    [
      'Alpaca with input',
      { instruction: 'Q', input: 'I', output: 'A', system: null },
      '<user/Q//I>/<assistant/⟦A>⟧',
    ],
    ['prompt and completion', { prompt: 'Q', completion: 'A' }, one],
    ['an answer that is a number', { question: 'Q', answer: 4 }, '<user/Q>/<assistant/⟦4>⟧'],
    [
      'prompt and completion as messages',
      { prompt: turns('Q', 'A', 'R'), completion: turns('R', 'B').slice(1) },
      secondOnly,
    ],
    ['texts by turns', { conversations: ['Q', 'A', 'R', 'B'] }, two],
    [
      'pairs of input and output',
      {
        conversation: [
          { input: 'Q', output: 'A' },
          { input: 'R', output: 'B' },
        ],
      },
      two,
    ],
    [
      'parts with a value',
      { messages: [{ role: 'user', content: [{ type: 'text', value: 'Q' }] }, turns('Q', 'A')[1]] },
      one,
    ],
    ['a preference', { prompt: 'Q', chosen: 'A', rejected: 'no' }, one],
    [
      'a preference of whole chats',
      { prompt: 'Q', chosen: turns('Q', 'A'), rejected: turns('Q', 'no') },
      one,
    ],
    [
      'a preference in ShareGPT',
      {
        conversations: shareGpt('Q'),
        chosen: shareGpt('Q', 'A')[1],
        rejected: shareGpt('Q', 'no')[1],
      },
      one,
    ],
  ] as const)
    test(`${form}: only answers and their end-of-turn token count in the loss`, async () =>
      assert.deepEqual(await learned(record), [wanted]));

  for (const [record, message] of [
    [{ review: 'Good', stars: '5' }, /--fields prompt=review,completion=stars/],
    [{ messages: [{ role: 'narrator', content: 'Hi' }] }, /message 1 has the role 'narrator'/],
    [{ messages: [{ role: 'user', content: null }] }, /message 1 has no content/],
    [{ messages: [{ role: 'user', content: [{ type: 'image_url' }] }] }, /image_url/],
    [{ id: 1, summary: 'A', Dialogue: 'Q' }, /--fields prompt=dialogue,completion=summary/],
    [{ kind: 'K', input: 'Q', target: 'A' }, /--fields prompt=input,completion=target/],
    [
      { rejected_chat: turns('Q', 'no'), chosen_chat: turns('Q', 'A') },
      /--fields messages=chosen_chat/,
    ],
    [{ prompt: 'Q', output: 'A', response: 'B' }, /several answers/],
  ] as const)
    test(`rejects the record ${JSON.stringify(record)}`, () =>
      assert.throws(() => exampleOf(record, 'line 1'), refused(message)));

  test('renders tool calls with the template, or as text if it drops them', async () => {
    const remarks: string[] = [];
    const asText =
      '<user/Q>/<assistant/⟦<tool_call>/{"name":"f","arguments":{"x":1}}/</tool_call>>⟧/<tool/2>/<assistant/⟦A>⟧';
    assert.deepEqual(await learned(calling, chatMlTemplate, remarks), [asText]);
    assert.deepEqual(remarks.splice(0), ['tools left out', 'tool calls as text']);
    const content =
      '(message.tool_calls[0].function.arguments | tojson if message.tool_calls else message.content)';
    const template = `{% if tools %}{{ tools[0].function.name }}{% endif %}${chatMlTemplate.replace('message.content', content)}`;
    assert.deepEqual(await learned(calling, template, remarks), [
      'f<user/Q>/<assistant/⟦{"x": 1}>⟧/<tool/2>/<assistant/⟦A>⟧',
    ]);
    // This template writes the arguments without the name.
    assert.deepEqual(remarks, ['call lost']);
  });

  test("adds the BOS token once, and keeps today's date out of prompts", async () => {
    const post_processor = {
      type: 'TemplateProcessing',
      single: [
        { SpecialToken: { id: '<|endoftext|>', type_id: 0 } },
        { Sequence: { id: 'A', type_id: 0 } },
      ],
    };
    const template = `{{ bos_token }}{% if strftime_now is defined %}{{ strftime_now('%d %b %Y') }}{% endif %}${chatMlTemplate}`;
    assert.deepEqual(
      await learned({ messages: turns('Q', 'A') }, template, [], {
        ...tinyTokenizer(),
        post_processor,
      }),
      [`^26 Jul 2024${one}`],
    );
  });

  test('splits a chat per answer if the template keeps only the last reasoning', async () => {
    const template = chatMlTemplate.replace(
      'message.content',
      "('T' if loop.last and message.role == 'assistant' else '') + message.content",
    );
    assert.deepEqual(await learned({ messages: turns('Q', 'A', 'R', 'B') }, template), [
      one.replace('A>', 'TA>'),
      secondOnly.replace('B>', 'TB>'),
    ]);
  });

  test('repeats the system prompt per answer if the template moves it', async () => {
    const template =
      "{% for message in messages %}{% if message.role == 'user' %}[{% if loop.last and messages[0].role == 'system' %}S {% endif %}" +
      "{{ message.content }}]{% elif message.role == 'assistant' %}{{ ' ' + message.content + eos_token }}{% endif %}{% endfor %}";
    assert.deepEqual(
      await learned({ messages: [system, ...turns('Q', 'A', 'R', 'B')] }, template),
      ['[S Q]⟦ A>⟧', '[Q] A>[S R]⟦ B>⟧'],
    );
  });

  test('no token spans prompt and answer, as in inference', async () =>
    assert.deepEqual(await learned({ messages: turns('Q', '\n\nA') }), [
      '<user/Q>/<assistant/⟦//A>⟧',
    ]));

  test('reports the line if the template fails or never ends a turn', async () => {
    const chat = { messages: [system, ...turns('Q', 'A')] };
    await assert.rejects(
      learned(chat, chatMlTemplate.replace('<|im_end|>', '')),
      /line 1: .* could not learn to stop/,
    );
    const strict = `{% if messages[0].role == 'system' %}{{ raise_exception('No system role') }}{% endif %}${chatMlTemplate}`;
    await assert.rejects(learned(chat, strict), /line 1: .* No system role/);
  });

  test("packing keeps each target once, after its own sequence's tokens", () => {
    const tail = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.boolean()), {
      minLength: 1,
      maxLength: 14,
    });
    const property = fc.property(
      fc.array(tail, { minLength: 1, maxLength: 20 }),
      fc.boolean(),
      (tails, predictsAll) => {
        const size = { length: 12, predictions: predictsAll ? 12 : 5 };
        const sequences = tails.flatMap((pairs) => {
          const tokens = Int32Array.from([7, 8, 9, ...pairs.map(([token]) => token)]);
          return (
            cutToFit(
              {
                tokens,
                counts: Uint8Array.from([0, 0, 0, ...pairs.map(([, counts]) => Number(counts))]),
              },
              size,
            ) ?? []
          );
        });
        const wanted = sequences.flatMap(({ tokens, counts }) =>
          [...counts].flatMap((each, index) => (each ? tokens.slice(0, index + 1).join() : [])),
        );
        const { rows, shared } = pack(sequences, size);
        const found = rows.flatMap((row) => {
          const { tokens, positions, segments, indices, targets, mask } = fieldsOfRow(
            row,
            shared,
            size,
            predictsAll,
          );
          return [...mask].flatMap((counts, place) => {
            if (counts === 0) return [];
            const index = predictsAll ? place : indices[place]!;
            const seen = [...tokens.keys()].filter(
              (each) => each <= index && [0, segments[index]].includes(segments[each]),
            );
            assert.deepEqual(
              seen.map((each) => positions[each]),
              [...seen.keys()],
            );
            return [...seen.map((each) => tokens[each]), targets[place]].join();
          });
        });
        assert.deepEqual(found.toSorted(), wanted.toSorted());
      },
    );
    fc.assert(property, { numRuns: 200 });
  });

  test('holds out whole chats, and logs one example with its loss mask', async () => {
    const train = await open('a.jsonl', tinyChats(40));
    const held = await open('a.jsonl', tinyChats(40), { split: 'test' });
    assert.match(
      said(train),
      /^36 chats \(4 more are held out\) .* rows of 128 tokens, each with one copy of the 3 tokens/,
    );
    assert.match(said(train), /<\|im_start\|>assistant\\n⟦\w+<\|im_end\|>⟧/);
    const answers = [...tinyChats(40).matchAll(/"assistant","content":"(\w+)"/g)];
    assert.equal(
      counted(train) + counted(held),
      answers.reduce((sum, [, answer]) => sum + answer!.length + 1, 0),
    );
    assert.deepEqual(train.chats!.prompts, held.chats!.prompts);
  });

  test('chats of which most would be cut are refused, unless the length is chosen', async () => {
    const long = 'x'.repeat(2500);
    const chats = lines(...[long, long, 'A'].map((answer) => ({ messages: turns('Q', answer) })));
    const withRows = (length: number | undefined) =>
      open('a.jsonl', chats, { packing: { length, maximum: 4096 } });
    await assert.rejects(withRows(undefined), /2 of 3 chats.* up to 4096 tokens.*context=2048/);
    assert.match(said(await withRows(2048)), /2 are truncated/);
    assert.doesNotMatch(said(await withRows(4096)), /Too long/);
  });

  test('chats that are too long, have no answer or are rejected are counted in the log', async () => {
    const long = 'x'.repeat(100);
    const chats = [turns('Q', 'A'), turns('Q', long), turns(long, 'A'), turns('Q')].map(
      (messages) => ({ messages }),
    );
    const others = [
      { prompt: 'Q', chosen: 'A', rejected: 'no' },
      { prompt: 'Q', completion: 'no', label: false },
    ];
    const log = said(
      await open('a.jsonl', lines(...chats, ...others), { packing: { length: 32, maximum: 512 } }),
    );
    assert.match(
      log,
      /Too long for rows of 32 tokens: 2 of 4 chats, first .*line 2\. 1 are truncated, and 1 are left out/,
    );
    for (const sentence of [
      /no answer .* left out \(.*line 4\)/,
      /only `chosen` is learned.*line 5/,
      /label false .*line 6/,
    ])
      assert.match(log, sentence);
    await assert.rejects(
      open('a.jsonl', lines(chats[2]), { packing: { length: 32, maximum: 512 } }),
      /Raise --set context=1\d\d\./,
    );
  });

  test('trains on every token of plain text, and requires a template for chats', async () => {
    const tokenizer = await modelWith(null);
    const text = await open('a.txt', 'x'.repeat(300), { tokenizer });
    assert.deepEqual(
      [text.fields.map(({ name }) => name).join(), counted(text)],
      ['tokens,positions,segments,targets,mask', 301],
    );
    await assert.rejects(
      open('a.jsonl', tinyChats(2), { tokenizer }),
      /line 1 is a chat, and .* has no chat template/,
    );
  });

  test('--fields says which columns of a table are prompt and answer', async () => {
    const table = await open('a.csv', 'id,review,stars\n1,Good,5\n2,Good,5\n', {
      fields: 'prompt=review,completion=stars',
    });
    assert.match(said(table), /user\\nGood<.*⟦5</);
  });

  test('flattens tool calls and chosen answers for gpt, and logs unused fields', async () => {
    const records = [
      calling,
      { prompt: 'Q', chosen: 'A', rejected: 'no' },
      { instruction: 'R', output: 'B', history: [['Q', 'A']] },
    ];
    const log = said(
      await open('a.jsonl', lines(...records), { packing: undefined, tokenizer: undefined }),
    );
    for (const sentence of [
      /assistant: \{\\"name\\":\\"f/,
      /not learned: tools, rejected, history/,
    ])
      assert.match(log, sentence);
  });

  test('logs the fields that are not trained on', () => {
    assert.deepEqual(unreadFields({ question: 'Q', choices: ['A', 'B'], answer: 1, input: '' }), [
      'choices',
    ]);
  });

  test('skips chats labelled false', () => {
    const record = { messages: turns('Q', 'no'), label: false };
    assert.equal(exampleOf(record, 'line 1').remark, 'disliked');
  });
});
