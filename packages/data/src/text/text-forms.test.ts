/**
 * Texts in the forms in which they are published and fine-tuned on: read whole, whatever lies
 * beside them and whatever they are called.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset } from '../plan-data.ts';
import {
  npy,
  readText as read,
  refused,
  said,
  textRecipe,
  valuesOf,
  writeFiles,
} from '../testing.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-forms-'));
after(() => rm(directory, { recursive: true }));

let folders = 0;
async function place(files: Readonly<Record<string, Uint8Array | string>>): Promise<string> {
  const path = join(directory, String((folders += 1)));
  await writeFiles(path, files);
  return path;
}

const recipe = textRecipe(2);

const lines = (...objects: object[]): string =>
  objects.map((each) => JSON.stringify(each)).join('\n');

const forms: Readonly<Record<string, [name: string, content: string, text: string]>> = {
  'a conversation': [
    'a.jsonl',
    lines({
      messages: [
        { role: 'user', content: 'Hi' },
        { role: 'assistant', content: [{ type: 'text', text: 'Hello' }] },
      ],
    }),
    'user: Hi\nassistant: Hello',
  ],
  'a conversation with a system': [
    'a.jsonl',
    lines({
      system: 'Be kind',
      conversations: [
        { from: 'human', value: 'Hi' },
        { from: 'gpt', value: 'Hello' },
      ],
    }),
    'system: Be kind\nhuman: Hi\ngpt: Hello',
  ],
  'a prompt and its completion': [
    'a.jsonl',
    lines({ prompt: 'Two and two?', completion: ' Four', id: 'x' }),
    'Two and two? Four',
  ],
  'a list of instructions': [
    'a.json',
    JSON.stringify([
      { instruction: 'Add', input: '2, 2', output: '4' },
      { instruction: 'Sing', input: '', output: 'La' },
    ]),
    'Add\n2, 2\n4\0Sing\nLa\0',
  ],
  'a column called text': [
    'a.csv',
    'id,Text\n1,"One, ""two""\nthree"\n2,four\n',
    'One, "two"\nthree\0four\0',
  ],
  'two columns, one of which answers the other': [
    'a.tsv',
    'question\tanswer\nWhy?\tSo.\nHow?\tThus.\n',
    'Why?\nSo.\0How?\nThus.\0',
  ],
  'the only column of long cells': [
    'a.csv',
    `date;body\n1.5.2020;${'long '.repeat(20)}\n`,
    'long '.repeat(20).trim(),
  ],
  'a mark behind each story': [
    'a.txt',
    'One\n<|endoftext|>\nTwo\n<|endoftext|>\n\nThree<|endoftext|>',
    'One\n\0Two\n\0Three\0',
  ],
  'a mark behind a text of JSON': [
    'a.jsonl',
    lines({ text: 'One<|endoftext|>' }, { text: 'Two' }),
    'One\0Two\0',
  ],
  'no ending': ['text8', 'one two', 'one two\n'],
  'an ending of its own': ['wiki.train.raw', ' = One = \n', ' = One = \n'],
};

const ofUnix = { skip: process.platform === 'win32' && 'Windows is advised no jq' };

describe('text file formats', () => {
  for (const [what, [name, content, text]] of Object.entries(forms)) {
    test(`reads all of a file with ${what}`, async () => {
      const path = await place({ [name]: content });
      // The last token only ends the last sample.
      for (const each of [join(path, name), path]) assert.equal(await read(each), text, each);
      assert.equal((await describeData(join(path, name))).kind, 'text');
    });
  }

  test('reads numeric input and output columns, and texts with commas in full', async () => {
    const path = await place({
      'a.csv': 'input,output\n1,2.5\n2,3.5\n',
      'b.csv': 'id,text\n1,Hello\n2,"Well, hello"\n3,Well, hello\n4,Hi\n',
    });
    assert.equal((await describeData(join(path, 'a.csv'))).kind, 'numbers');
    await assert.rejects(
      read(join(path, 'b.csv')),
      refused(/line 4 has 3 columns, but the first row has 2\. If a text in it contains ','/),
    );
  });

  test('ignores covers, catalogues and licences beside books', async () => {
    const beside = { 'cover.jpg': 'x', 'catalog.csv': 'id,author\n1,me\n', LICENSE: 'Free' };
    const path = await place({ 'b/one.txt': 'One', 'b/Two.TXT': 'Two', ...beside });
    assert.equal(await read(path), 'Two\n\0One\n\0');
    assert.match(
      said(await loadDataset({ path, split: 'train', recipe })),
      /left out: (?=.*catalog\.csv)(?=.*cover\.jpg)/i,
    );
    const published = await place({
      'README.md': 'About',
      'wiki.train.raw': 'aaa',
      'wiki.test.raw': 'bbb',
    });
    const heldOut = await loadDataset({ path: published, split: 'test', recipe });
    assert.equal(Buffer.from(valuesOf(heldOut)).toString(), 'bbbbb\n');
    const tokens = await place({
      'README.md': 'About',
      'tokens.npy': npy('<i4', [2, 2], Int32Array.of(1, 2, 3, 4)),
    });
    assert.deepEqual(
      valuesOf(await loadDataset({ path: tokens, split: 'train', recipe })),
      [1, 2, 3, 4],
    );
  });

  test('treats long texts beside images as the data, and short ones as captions', async () => {
    const book = 'word '.repeat(4000);
    assert.deepEqual(await describeData(await place({ 'a.txt': book, 'a.jpg': 'x' })), {
      kind: 'text',
      why: '1 text file',
    });
    assert.deepEqual(await describeData(await place({ 'a.txt': 'A cat', 'a.jpg': 'x' })), {
      kind: 'pictures',
      why: '1 image',
    });
  });

  test('detects notes with images as text, and tab-separated numbers as a table', async () => {
    const notes = {
      'a.md': '# One',
      'b/c.md': 'Two',
      'd.md': 'Three',
      'files/a.png': 'x',
      'b/e.jpg': 'x',
    };
    assert.deepEqual(await describeData(await place(notes)), { kind: 'text', why: '3 text files' });
    const path = join(
      await place({ 'a.txt': 'size\tkind\tprice\r\n1\tx\t2\r\n3\ty\t4\r\n' }),
      'a.txt',
    );
    assert.deepEqual(await describeData(path), {
      kind: 'numbers',
      why: '2 samples of size, kind, price',
    });
    assert.match(await read(path), /^size\tkind/, 'a recipe of text may read it');
  });

  test('suggests a jq command for a list nested in a JSON object', ofUnix, async () => {
    const messages = [
      { from: 'Ann', text: ['See ', { type: 'link', text: 'here' }] },
      { from: 'Bob', text: 'Thanks' },
    ];
    const path = await place({
      'a.json': JSON.stringify({ name: 'Ann', messages }),
      'b.jsonl': lines(...messages),
    });
    await assert.rejects(
      read(join(path, 'a.json')),
      refused(/jq -c '\.\["messages"\]\[\]' .*a\.json > lines\.jsonl$/),
    );
    assert.equal(await read(join(path, 'b.jsonl')), 'See here\0Thanks\0');
  });

  test(
    'suggests a jq command for JSON records without a recognizable text field',
    ofUnix,
    async () => {
      const path = join(
        await place({ 'a.jsonl': lines({ 'a "word"': 'Hi', chosen: 'Hello', rejected: 'No' }) }),
        'a.jsonl',
      );
      let advice = '';
      await assert.rejects(read(path), (error: Error) => {
        advice = /jq .*(?= > texts\.jsonl)/.exec(error.message)![0];
        return refused(
          /line 1 has no text field 'text'\. Say which of its texts to read, as in --fields 'tokens=a "word"', or/,
        )(error);
      });
      let made: string;
      try {
        made = execFileSync('sh', ['-c', advice], { encoding: 'utf8' });
      } catch {
        return; // jq is not installed here.
      }
      await writeFile(path, made);
      assert.equal(await read(path), 'Hi\nHello');
      await assert.rejects(
        read(await place({ 'a.jsonl': lines({ messages: [{ role: 'user', content: null }] }) })),
        refused(/has no text field 'text'/),
      );
      await assert.rejects(
        read(await place({ 'a.csv': 'id,name\n1,a\n' })),
        refused(/has no column 'text'\. Its columns are id, name\. .*--fields tokens=name/),
      );
      await assert.rejects(
        read(join(await place({ 'a.csv': '' }), 'a.csv')),
        refused(/a\.csv: this is not a table, .* Save it as CSV\.$/),
      );
      await assert.rejects(
        read(await place({ 'a.csv': 'id,text\n1,"a\n' })),
        refused(/opens a cell in line 2, and is never closed/),
      );
    },
  );

  test('reads a table whose first row exceeds the layout detection window', async () => {
    const long = 'word '.repeat(60_000).trim();
    for (const [table, fields] of [
      [`text\n${long}\nshort\n`, undefined],
      [`id,text\n1,"${long}"\n2,short\n`, undefined],
      [`1,${long}\n2,short\n`, 'tokens=column2'],
    ]) {
      const path = join(await place({ 'a.csv': table! }), 'a.csv');
      assert.equal(await read(path, { fields }), `${long}\0short\0`);
      assert.equal((await describeData(path)).kind, 'text');
    }
  });
});
