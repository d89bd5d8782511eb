import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { tokenizerWith } from '../../../../test/fixtures/chats.ts';
import { chatMlTemplate } from '../../../models/src/families/llama/testing.ts';
import type { DataRequest } from '../common/data-request.ts';
import { loadDataset } from '../plan-data.ts';
import { asOnLinux, refused, said } from '../testing.ts';
import { splitChats } from './chat-splits.ts';
import {
  type Conversation,
  exampleOf,
  pairOf,
  type RecordOptions,
  unreadFields,
} from './conversation.ts';
import { type Chat, readExamples } from './read-examples.ts';

const root = await mkdtemp(join(tmpdir(), 'lockstep-pairs-'));
after(() => rm(root, { recursive: true }));
const tokenizer = await tokenizerWith(root, chatMlTemplate);

const turns = (...texts: string[]): object[] =>
  texts.map((content, index) => ({ role: index % 2 === 0 ? 'user' : 'assistant', content }));
const textOf = ({ messages }: Conversation): string =>
  messages.map(({ content }) => content).join(' ');
function read(record: object, reading?: RecordOptions): string[] {
  const { chosen, rejected } = pairOf(record, 'line 1', reading);
  return [chosen, ...rejected].map(textOf);
}

const good = turns('Q', 'A');
const bad = turns('Q', 'no');
const usual = ['Q A', 'Q no'];
const forms: readonly (readonly [form: string, record: object, wanted: string[]])[] = [
  ['a chat and a rejected answer', { messages: good, rejected_response: 'no' }, usual],
  ['a chat and a rejected chat', { messages: good, rejected_messages: bad }, usual],
  ['a response and a rejected one', { query: 'Q', response: 'A', rejected_response: 'no' }, usual],
  ['a long chat', { messages: turns('P', 'B', 'Q', 'A'), rejected: 'no' }, ['P B Q A', 'P B Q no']],
  [
    'chats beside the original',
    { messages: turns('Q', 'old'), chosen: good, rejected: bad },
    usual,
  ],
  [
    'answers beside the original',
    { messages: turns('Q', 'old'), chosen: 'A', rejected: 'no' },
    usual,
  ],
  [
    'a prompt beside another chat',
    { dialog: turns('P', 'B'), prompt: 'Q', chosen: 'A', rejected: 'no' },
    usual,
  ],
  ['a mark called chosen', { messages: good, chosen: true, rejected: 'no' }, usual],
  ['a prompt in two fields', { prompt: 'Q', question: 'Q', chosen: 'A', rejected: 'no' }, usual],
  ['several answers', { prompt: 'Q', chosen: 'A', rejected: ['no', 'nay'] }, [...usual, 'Q nay']],
  ['several chats', { chosen: good, rejected: [bad, turns('Q', 'nay')] }, [...usual, 'Q nay']],
  ['an empty list', { prompt: 'Q', chosen: 'A', rejected: [] }, ['Q A']],
  ['lists as answers', { prompt: 'Q', chosen: ['a'], rejected: ['b'] }, ['Q ["a"]', 'Q ["b"]']],
];

let files = 0;
async function fileOf(records: readonly object[]): Promise<string> {
  const path = join(root, `${(files += 1)}.jsonl`);
  await writeFile(path, records.map((each) => `${JSON.stringify(each)}\n`).join(''));
  return path;
}
const open = async (records: readonly object[], more: Partial<DataRequest> = {}) =>
  loadDataset({
    path: await fileOf(records),
    split: 'train',
    tokenizer,
    packing: { length: undefined, maximum: 512, hasPairs: true },
    ...more,
  });

const ranked = Array.from({ length: 120 }, (_, row) => ({
  prompt: `Q${row % 30}`,
  chosen: `A${row}`,
  rejected: 'no',
  user: `U${row % 12}`,
}));
const chatsOf = async (records: readonly object[], groupField?: string) =>
  (await readExamples([{ path: await fileOf(records) }], tokenizer, { hasPairs: true, groupField }))
    .chats;
const split = (
  chats: readonly Chat[],
  { groupBy = 'prompt', isPrivate = false }: Partial<DataRequest> = {},
) => splitChats(chats, { groupBy }, { holdOut: 0.25, isPrivate });

describe('preference pairs', () => {
  for (const [form, record, wanted] of forms)
    test(`${form}: reads the pair, and fine-tunes on the chosen answer`, () => {
      assert.deepEqual(read(record), wanted);
      assert.equal(textOf(exampleOf(record, 'line 1') as Conversation), wanted[0]);
    });

  test('--fields keeps the system prompt and the history, if that is a list', () => {
    const record = { system: 'S', history: [['P', 'B']], q: 'Q', j: 'A', k: 'no' };
    const renames = 'prompt=q,chosen=j,rejected=k';
    assert.deepEqual(read(record, { renames }), ['S P B Q A', 'S P B Q no']);
    assert.deepEqual(read({ ...record, history: 'asthma' }, { renames }), ['S Q A', 'S Q no']);
  });

  test('--fields keeps a history and tools that pandas has written as Python prints them', () => {
    const renames = 'prompt=q,completion=a';
    const turns = [
      { role: 'user', content: "It's P" },
      { role: 'assistant', content: 'B' },
    ];
    for (const [name, value, cell] of [
      ['history', [['P', 'B']], "[['P', 'B']]"],
      ['History', [['P', 'B']], " [['P', 'B']]"],
      [
        'history',
        turns,
        `[{'role': 'user', 'content': "It's P"}, {'role': 'assistant', 'content': 'B'}]`,
      ],
      ['tools', [{ name: 'f', strict: true }], "[{'name': 'f', 'strict': True}]"],
      ['history', [], '[]'],
      ['history', undefined, '[none given]'],
    ] as const) {
      const readWith = (field: unknown) =>
        exampleOf({ q: 'Q', a: 'A', [name]: field }, 'line 1', { renames });
      assert.deepEqual(readWith(cell), readWith(value), cell);
    }
  });

  test('does not report a field as unread if it repeats trained content', () => {
    const record = { prompt: 'Q', chosen: good, rejected: bad, messages: good, source: 'web' };
    assert.deepEqual(unreadFields(record, { hasPairs: true }), ['source']);
    assert.deepEqual(unreadFields({ ...record, messages: turns('Q', 'old') }), [
      'messages',
      'source',
    ]);
  });

  test('skips a record without a rejected answer, at any position', async () => {
    const pair = { prompt: 'Q', chosen: 'A', rejected: 'no' };
    const log = said(await open([{ prompt: 'Q', chosen: 'A' }, pair, { ...pair, rejected: null }]));
    assert.match(
      log,
      /^1 pairs .*without a rejected answer are left out \(2 records, first .*line 1/s,
    );
    await assert.rejects(open([{ ...pair, rejected: 'A' }]), refused(/answers are equal/));
  });

  test('the advice for pairs with unknown field names works', async () => {
    for (const record of [
      { qid: 7, question: 'Q', response_j: 'A', response_k: 'no' },
      { instruction: 'Q', bad_output: 'no', output: 'A' },
      { chosen_chat: good, rejected_chat: bad },
    ]) {
      const error = (await open([record]).catch((cause: unknown) => cause)) as Error;
      const [, renames] = /--fields (\S+)\.$/.exec(asOnLinux(error.message))!;
      assert.deepEqual(read(record, { renames }), usual);
    }
  });

  test('holds out all pairs of one prompt or group together', async () => {
    const chats = await chatsOf(ranked, 'user');
    const shared = (key: 'question' | 'group', more?: Partial<DataRequest>): number => {
      const { training, heldOut } = split(chats, more);
      assert.ok(heldOut.length > 10 && heldOut.length < 60);
      return heldOut.filter((held) => training.some((each) => each[key] === held[key])).length;
    };
    assert.equal(shared('question'), 0);
    assert.equal(shared('question', { isPrivate: true }), 0);
    assert.equal(shared('group', { groupBy: 'user' }), 0);
    assert.ok(shared('question', { groupBy: 'none' }) > 20);
    assert.match(said(await open(ranked)), /same prompt are a group.* 30 groups/);
    assert.match(
      said(await open(ranked.filter((_, row) => row % 30 < 3))),
      /too few different prompts/,
    );
    await assert.rejects(open(ranked, { groupBy: 'author' }), refused(/no record has a value/));
  });

  test("in a private run, adding a pair changes no other pair's split", async () => {
    const chats = await chatsOf(ranked);
    const ofOnePrompt = chats.filter(({ question }) => question === 'Q0');
    assert.throws(() => split(ofOnePrompt, { isPrivate: true }), /Give --group-by none/);
    const all = split(chats, { isPrivate: true }).training;
    for (const left of chats)
      assert.deepEqual(
        split(
          chats.filter((chat) => chat !== left),
          { isPrivate: true },
        ).training.map(({ location }) => location),
        all.filter((chat) => chat !== left).map(({ location }) => location),
      );
  });
});
