import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Tokenizer } from '@huggingface/tokenizers';
import fc from 'fast-check';
import { tokenizerJson } from '../testing.ts';
import { LockstepError } from '@lockstep/shared';
import { parseTokenizer, tokenizerOfParts } from './tokenizer-file.ts';

/** Pairs of bytes as GPT-2 has them, where Ġ is a space, with a token that ends a text. */
const vocabulary = ['h', 'i', 'Ġ', 'Ċ', 'Ã', '¼', 'hi', 'Ġhi', '<|endoftext|>'];
const file = (model: object = {}): string =>
  JSON.stringify({
    added_tokens: [{ id: 8, content: '<|endoftext|>', special: true }],
    normalizer: null,
    pre_tokenizer: { type: 'ByteLevel', add_prefix_space: false, trim_offsets: true },
    post_processor: { type: 'ByteLevel', add_prefix_space: true, trim_offsets: false },
    decoder: { type: 'ByteLevel', add_prefix_space: true, trim_offsets: true },
    model: {
      type: 'BPE',
      vocab: Object.fromEntries(vocabulary.map((token, id) => [token, id])),
      merges: ['h i', 'Ġ hi'],
      ...model,
    },
  });

describe('tokenizer files', () => {
  test('encodes, decodes and finds the end-of-text token', async () => {
    const tokenizer = await parseTokenizer(file(), 'tokenizer.json');
    assert.deepEqual([tokenizer.vocabulary, tokenizer.endOfText], [9, 8]);
    const text = 'hi hi  hi\nü<|endoftext|>i';
    const tokens = tokenizer.encode(text);
    assert.deepEqual(tokens, [6, 7, 2, 7, 3, 4, 5, 8, 1]);
    assert.equal(tokenizer.decode(tokens), text);
    assert.equal(tokenizer.decode([6, 4]), 'hi\ufffd', 'half a character');
    assert.equal(tokenizer.decode([]), '');
    assert.equal(tokenizer.decode([6, 9, 7]), 'hi hi', 'a token that there is not');
  });

  test('vocab.json with merges.txt gives the same tokens as tokenizer.json', async () => {
    const vocab = JSON.stringify(Object.fromEntries(vocabulary.map((token, id) => [token, id])));
    const parts = tokenizerOfParts(vocab, '#version: 0.2\r\nh i\r\nĠ hi\r\n')!;
    const one = await parseTokenizer(file(), 'tokenizer.json');
    const two = await parseTokenizer(parts, 'vocab.json');
    const text = 'hi hi  hi\nü<|endoftext|>i';
    assert.deepEqual(
      [two.encode(text), two.endOfText, two.decode(two.encode(text))],
      [one.encode(text), one.endOfText, text],
    );
    for (const other of ['{"</w>": 1}', 'null', ''])
      assert.equal(tokenizerOfParts(other, ''), undefined);
  });

  test('uses a token appended to every text as end-of-text', async () => {
    const sentences = { type: 'BertProcessing', sep: ['hi', 6], cls: ['h', 0] };
    const stored = {
      ...(JSON.parse(file()) as object),
      added_tokens: [],
      post_processor: sentences,
    };
    const own = JSON.stringify(stored).replace('"<|endoftext|>":8', '"x":8');
    assert.equal((await parseTokenizer(own, 'tokenizer.json')).endOfText, 6);
  });

  test('rejects an invalid tokenizer file, naming its path', async () => {
    for (const text of [
      '',
      '{}',
      'null',
      '[1]',
      '{"model": 3}',
      file({ merges: 3 }),
      file({ type: 'None', vocab: null }),
    ]) {
      await assert.rejects(parseTokenizer(text, '/models/tokenizer.json'), (error) => {
        assert.ok(error instanceof LockstepError, text);
        assert.match(
          error.message,
          /^\/models\/tokenizer\.json: this is not a readable tokenizer: .+\. Give a tokenizer\.json/,
        );
        return true;
      });
    }
  });
});

test('the fast encoding gives the tokens of the library', async () => {
  const stored = JSON.parse(tokenizerJson()) as { pre_tokenizer: object; model: object };
  const bytes = stored.pre_tokenizer;
  const digits = { type: 'Digits', individual_digits: true };
  const unknown = { ...stored.model, unk_token: '<|endoftext|>' };
  const single = [{ SpecialToken: { id: '<|endoftext|>' } }, { Sequence: { id: 'A' } }];
  for (const change of [
    { post_processor: { type: 'TemplateProcessing', single } },
    { pre_tokenizer: { ...bytes, add_prefix_space: true } },
    {
      pre_tokenizer: { type: 'Sequence', pretokenizers: [digits, { ...bytes, use_regex: false }] },
    },
    { pre_tokenizer: { type: 'Metaspace', prepend_scheme: 'first' }, model: unknown },
    { pre_tokenizer: { type: 'Whitespace' }, model: { ...unknown, fuse_unk: true } },
  ]) {
    const json = { ...stored, ...change };
    const plain = new Tokenizer(json, {
      unk_token: 'model' in change ? unknown.unk_token : undefined,
    });
    const fast = await parseTokenizer(JSON.stringify(json), 'tokenizer.json');
    const unit = fc.constantFrom(
      'the',
      ' ',
      '\n',
      "'s",
      '12',
      'ü',
      '世',
      '👋',
      '\x7f',
      '\ud800',
      '<|endoftext|>',
    );
    const property = fc.property(fc.string({ unit }), (text) =>
      assert.deepEqual(fast.encode(text), plain.encode(text, { add_special_tokens: false }).ids),
    );
    fc.assert(property);
  }
});
