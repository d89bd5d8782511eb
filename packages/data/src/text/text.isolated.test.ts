/**
 * Text as data: the same tokens from files however they were saved, windows that cover each token
 * once, and sentences for what cannot be read.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Recipe } from '@lockstep/shared';
import { createWriter, openCached } from '../common/cached-file.ts';
import type { DataRequest } from '../common/data-request.ts';
import { loadDataset } from '../plan-data.ts';
import {
  readText as read,
  refused,
  textRecipe as recipe,
  tokenizerJson,
  valuesOf,
  writeFiles,
} from '../testing.ts';
import { partsOf } from './token-file.ts';
import fc from 'fast-check';

let directory: string;
let cache: string | undefined;
before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-text-'));
  cache = process.env['XDG_CACHE_HOME'];
  process.env['XDG_CACHE_HOME'] = join(directory, 'cache');
});
after(async () => {
  if (cache === undefined) delete process.env['XDG_CACHE_HOME'];
  else process.env['XDG_CACHE_HOME'] = cache;
  await rm(directory, { recursive: true });
});

let folders = 0;
/** A folder of its own with these files. */
async function place(files: Readonly<Record<string, Uint8Array | string>>): Promise<string> {
  const path = join(directory, String((folders += 1)));
  await writeFiles(path, files);
  return path;
}

const text = 'Grüße aus Köln,\n\nfür 5 €: 世界 👋\n  zwei\tZeilen\n';

describe('text data sets', () => {
  test('the same text gives the same tokens, however it was saved', async () => {
    const utf16 = (marked: string): Buffer => Buffer.from(marked, 'utf16le');
    const saved: Record<string, Uint8Array | string> = {
      plain: text,
      marked: `\ufeff${text}`,
      windows: text.replaceAll('\n', '\r\n'),
      'old macintosh': text.replaceAll('\n', '\r'),
      'no last newline': text.slice(0, -1),
      'UTF-16': utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`),
      'UTF-16, big-endian': utf16(`\ufeff${text}`).swap16(),
    };
    for (const [name, content] of Object.entries(saved)) {
      const path = join(await place({ 'book.txt': content }), 'book.txt');
      assert.equal(await read(path), text, name);
    }
    const lines = [{ text }, { text: text.replaceAll('\n', '\r\n') }].map((line) =>
      JSON.stringify(line),
    );
    const both = `${text}\0${text}\0`;
    assert.equal(
      await read(join(await place({ 'a.jsonl': lines.join('\r\n\r\n') }), 'a.jsonl')),
      both,
    );
    assert.equal(
      await read(
        await place({ 'a.txt': text, 'b/b.md': text, 'b/empty.txt': '', 'notes.pdf': '%PDF' }),
      ),
      both,
    );
  });

  test('cuts windows that overlap by one token, and holds out the last tenth', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.integer({ min: 2, max: 40 }),
        fc.integer({ min: 100, max: 900 }),
        async (length, size) => {
          const bytes = Buffer.from(
            Array.from({ length: size }, (_, index) => 32 + ((index * 7) % 90)),
          );
          const path = join(await place({ 'book.txt': bytes }), 'book.txt');
          const request = { path, recipe: recipe(length) };
          const train = await loadDataset({ ...request, split: 'train' });
          const held = await loadDataset({ ...request, split: 'test' });
          const all = Math.floor(size / (length - 1));
          assert.equal(train.count + held.count, all);
          assert.equal(held.count, Math.max(1, Math.round(all / 10)));
          const stored = [...bytes, 10];
          const windows = Array.from({ length: all }, (_, index) =>
            stored.slice(index * (length - 1), index * (length - 1) + length),
          );
          assert.deepEqual([...valuesOf(train), ...valuesOf(held)], windows.flat());
          const fifth = await loadDataset({ ...request, split: 'test', holdOut: 0.2 });
          assert.equal(fifth.count, Math.max(1, Math.round(all * 0.2)));
          assert.notEqual(fifth.computeSha256(), held.computeSha256());
        },
      ),
      { numRuns: 20 },
    );
    const long = join(await place({ 'long.txt': 'a'.repeat(60_000) }), 'long.txt');
    const countOf = async (holdOut?: number): Promise<number> =>
      (await loadDataset({ path: long, split: 'test', recipe: recipe(2), holdOut })).count;
    assert.deepEqual(
      [await countOf(), await countOf(0.1)],
      [5000, 6000],
      'evaluations read all of it',
    );
  });

  test('detects the test split by file name, and logs it', async () => {
    const splits = async (path: string, more: Partial<DataRequest> = {}) => {
      const open = async (split: 'train' | 'test'): Promise<[string, readonly string[]]> => {
        const dataset = await loadDataset({ path, split, recipe: recipe(2), ...more });
        return [Buffer.from(valuesOf(dataset)).toString()[0]!, dataset.notes ?? []];
      };
      const [train, notes] = await open('train');
      const [held] = await open('test');
      return { train, held, notes: notes.join(' ') };
    };
    const texts = { 'train.txt': 'aaa', 'test.txt': 'bbb', 'val.txt': 'ccc' };
    const files = await place(texts);
    const isSplit = { train: 'a', held: 'b' };
    assert.deepEqual(await splits(join(files, 'train.txt')), {
      ...isSplit,
      notes: `The test split is ${join(files, 'test.txt')}.`,
    });
    const whole = await splits(files);
    assert.match(
      whole.notes,
      /^The test split is .*test\.txt\. Beside the splits, .* has texts that are not read: val\.txt\./,
    );
    assert.deepEqual([whole.train, whole.held], ['a', 'b']);
    assert.equal((await splits(files, { folders: 'classes' })).notes, '');
    const published = await place({
      'README.md': 'About',
      'data/train-0.jsonl': '{"text":"aaa"}',
      'data/validation-0.jsonl': '{"text":"ccc"}',
    });
    assert.deepEqual(await splits(published), {
      train: 'a',
      held: 'c',
      notes: `The test split is ${join(published, 'data', 'validation-0.jsonl')}. The first text begins: "aaa"`,
    });
    const folder = await place({
      'train/x/1.txt': 'aaa',
      'train/2.txt': 'ddd',
      'Test/1.md': 'bbb',
    });
    assert.deepEqual(await splits(folder), {
      train: 'd',
      held: 'b',
      notes: `The test split is ${join(folder, 'Test')}.`,
    });
    assert.equal((await splits(folder, { holdOut: 0.5 })).held, '\0', 'of the training texts');
    const books = await place({ 'night-train.txt': 'nnn', 'a.txt': 'aaa' });
    assert.equal((await splits(books)).train, 'a', 'a title is no split');
  });

  test('JSON lines and recipes may use other names for the text field', async () => {
    const path = await place({
      'a.jsonl': '{"story":"aaa","id":1}\n',
      'b.ndjson': '{"story":"bbb","text":3}',
    });
    assert.equal(await read(path, { fields: 'tokens=story' }), 'aaa\0bbb\0');
    await assert.rejects(
      read(path),
      refused(
        /a\.jsonl: line 1 has no text field 'text'\. Say which text to read, as in --fields tokens=story\./,
      ),
    );
    const other = {
      name: 'r',
      data: { notes: { shape: [3], dtype: 'int32' } },
    } as unknown as Recipe;
    await assert.rejects(
      read(path, { recipe: other }),
      refused(/reads no field 'tokens'.* give --fields notes=tokens/),
    );
    const dataset = await loadDataset({
      path,
      split: 'train',
      recipe: other,
      fields: 'notes=story',
    });
    assert.deepEqual(
      dataset.fields.map(({ name, shape }) => [name, shape]),
      [['notes', [3]]],
    );
  });

  test(
    'ignores a symbolic link cycle',
    { skip: process.platform === 'win32' && 'needs symbolic links' },
    async () => {
      const path = await place({ 'a.txt': 'aaa', 'b/c.txt': 'ccc' });
      await symlink(path, join(path, 'b', 'loop'));
      assert.equal(await read(path), 'aaa\n\0ccc\n\0');
    },
  );

  test('rejects non-text content with its location and advice', async () => {
    const latin = Buffer.from('one\r\nzwei \ufffd \ufeff Grüße\n');
    const cases: [Readonly<Record<string, Uint8Array | string>>, RegExp][] = [
      [
        { "an old book's.txt": Buffer.concat([latin, Buffer.from('Köln', 'latin1')]) },
        /byte 28, in line 3, is not UTF-8.*the line reads "Köln".*add --encoding windows-1252\.$/,
      ],
      [
        { 'a.txt': Buffer.concat([Buffer.from('abc'), Buffer.from([0xe2, 0x82])]) },
        /a\.txt: byte 4, in line 1, is not UTF-8/,
      ],
      [
        { 'a.txt': Buffer.from([0x50, 0x4b, 3, 4, 0x14, 0, 0xff, 0]) },
        /a\.txt: this is not a text file, despite its name/,
      ],
      [{ 'a.txt': 'abc\0def' }, /this is not a text file/],
      [
        { 'a.txt': Buffer.from('\ufeffabc', 'utf16le').subarray(0, -1) },
        /line 1 is not valid utf-16le, which its byte-order mark names/,
      ],
      [{ 'a.txt': '' }, /has 0 tokens, but one sample needs 2/],
      [{ 'a.jsonl': '{"text": "a"}\nb' }, /a\.jsonl: line 2 is not JSON/],
      [{ 'a.jsonl': '[\n1]' }, /a\.jsonl: line 1 is not JSON/],
      [{ 'a.jsonl': '"text"' }, /a\.jsonl: line 1 is not a JSON object/],
    ];
    for (const [files, says] of cases)
      await assert.rejects(read(await place(files)), refused(says));
  });

  test('rejects a recipe unsuited to text before reading the data', async () => {
    const path = join(await place({ 'a.txt': Buffer.of(0xff) }), 'a.txt');
    const images = {
      name: 'gan',
      real: { shape: [28, 28, 1], range: [-1, 1] },
    } as unknown as Recipe;
    const floats = {
      name: 'r',
      data: { tokens: { shape: [9], dtype: 'float32' } },
    } as unknown as Recipe;
    await assert.rejects(
      read(path, { recipe: images }),
      refused(
        /'gan' reads real, but the text .*a\.txt has only the field tokens\. Give --recipe gpt/,
      ),
    );
    await assert.rejects(
      read(path, { recipe: floats }),
      refused(/\{ shape: \[LENGTH\], dtype: 'int32' \} in the recipe/),
    );
    await assert.rejects(
      read(path, { recipe: recipe(9, 128) }),
      refused(
        /has a vocabulary of 128 tokens, but text without a tokenizer has 256, one for each byte value\. Change data\.tokens\.classes in the recipe\./,
      ),
    );
    await writeFile(path, 'short');
    await assert.rejects(
      read(path, { recipe: recipe(65) }),
      refused(/has 6 tokens, but one sample needs 65\. Give --data more text/),
    );
  });

  test('caches tokens until the tokenizer or the text changes', async () => {
    const path = await place({
      'a.txt': 'the other\n',
      'b.txt': 'the',
      'tokenizer.json': tokenizerJson(),
    });
    const open = () =>
      loadDataset({
        path,
        split: 'train',
        recipe: recipe(10, 300),
        tokenizer: path,
        holdOut: 0.001,
      });
    const first = await open();
    const letters = (text: string): number[] => [...Buffer.from(text)];
    const tokens = [257, 32, 111, 257, 114, 10, 259, 257, 10, 259];
    assert.deepEqual(valuesOf(first), tokens);
    const kept = join(directory, 'cache/lockstep/tokens');
    assert.equal((await readdir(kept)).length, 1);
    assert.equal((await open()).computeSha256(), first.computeSha256());
    await writeFile(join(path, 'b.txt'), 'there');
    assert.deepEqual(valuesOf(await open()), [...tokens.slice(0, 8), ...letters('re')]);
    assert.equal((await readdir(kept)).length, 2);
    await writeFile(join(path, 'tokenizer.json'), ` ${tokenizerJson()}`);
    await writeFile(join(path, 'b.txt'), 'the');
    assert.notEqual(
      (await open()).computeSha256(),
      first.computeSha256(),
      'another file is another tokenizer',
    );
    await assert.rejects(
      loadDataset({ path, split: 'train', tokenizer: directory }),
      refused(/there is no tokenizer\.json in this folder/),
    );
    const { vocab, merges } = (
      JSON.parse(tokenizerJson()) as { model: { vocab: object; merges: string[] } }
    ).model;
    const older = await place({
      'vocab.json': JSON.stringify(vocab),
      'merges.txt': merges.join('\n'),
    });
    for (const tokenizer of [older, join(older, 'vocab.json')])
      assert.deepEqual(
        valuesOf(
          await loadDataset({
            path,
            split: 'train',
            recipe: recipe(10, 300),
            tokenizer,
            holdOut: 0.001,
          }),
        ),
        tokens,
      );
  });

  test('spills tokens to a file when they do not fit in memory', () => {
    const path = join(directory, 'cache/lockstep/tokens/large');
    const all = Buffer.alloc(2 ** 23 + 5, 'large text');
    const writer = createWriter(path, 'The tokens of this text', 2 ** 22);
    for (let start = 0; start < all.length; start += 1_000_003)
      writer.write(all.subarray(start, start + 1_000_003));
    assert.equal(openCached(path, ''), undefined, 'nothing is there before it is whole');
    assert.equal(writer.end(false), undefined);
    const read = new Uint8Array(all.length);
    openCached(path, '')!.read(0, read);
    assert.ok(all.equals(read));
    const removed = createWriter(path, 'The tokens of this text', 0);
    removed.write(all);
    const unfinished = readdirSync(dirname(path)).find((name) => name.endsWith('.incomplete'));
    rmSync(join(dirname(path), unfinished!));
    assert.throws(
      () => removed.end(false),
      /cannot be written/,
      'the rest alone would be another text',
    );
    assert.ok(all.equals(readFileSync(path)));
    // No folder can be made below a file.
    const elsewhere = createWriter(join(path, 'tokens/large'), 'The tokens of this text', 0);
    assert.throws(() => {
      elsewhere.write(all);
    }, /do not fit into memory, and cannot be written to .*tokens: .*XDG_CACHE_HOME/);
  });

  test('splits a text at the same places for any read size', async () => {
    const words = Array.from(
      { length: 30_000 },
      (_, index) =>
        `${index % 7 === 0 ? '\n' : ' '}${'wörter'.slice(index % 5)}${index % 3 === 0 ? '.' : ''}`,
    );
    const long = words.join('') + '界'.repeat(2 ** 20 + 9);
    const partsFrom = async (size: number): Promise<string[]> => {
      const pieces = Array.from({ length: Math.ceil(long.length / size) }, (_, index) =>
        long.slice(index * size, (index + 1) * size),
      );
      const parts: string[] = [];
      for await (const part of partsOf(pieces)) parts.push(part);
      return parts;
    };
    const parts = await partsFrom(long.length);
    assert.equal(parts.join(''), long);
    assert.ok(parts.length > 3 && parts.every((part) => part.length <= 2 ** 20));
    assert.match(parts[1]!, /^[ \n]/);
    for (const size of [277_777, 1_048_576]) assert.deepEqual(await partsFrom(size), parts);
  });
});
