/** That llama.cpp then cuts texts into the same tokens is tested in test/language-models/export-peers.test.ts. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { wordPatterns } from '../formats/gguf-vocabulary.ts';
import { ggufTokenizer, type TokenizerJson } from './gguf-tokenizer.ts';

const metadataOf = (json: TokenizerJson, isForChats = true) =>
  ggufTokenizer(json, 6, isForChats, (what) => assert.fail(what));
const model = { vocab: { a: 0, b: 1, ab: 2 }, merges: [['a', 'b']] };
const nameOf = (...pretokenizers: NonNullable<TokenizerJson['pre_tokenizer']>[]): unknown =>
  metadataOf({
    model,
    normalizer: { type: 'NFC' },
    pre_tokenizer: { type: 'Sequence', pretokenizers },
  })['tokenizer.ggml.pre'];

describe('GGUF tokenizer', () => {
  test('identifies the pre-tokenizer by behaviour, and rejects an unknown one', () => {
    assert.equal(
      nameOf({ type: 'Digits', individual_digits: true }, { type: 'ByteLevel' }),
      'smollm',
    );
    const split = (Regex: string): unknown =>
      nameOf({ type: 'Split', pattern: { Regex } }, { type: 'ByteLevel', use_regex: false });
    assert.deepEqual(Object.values(wordPatterns).map(split), Object.keys(wordPatterns));
    assert.throws(() => split('\\w+'), /with these pre-tokenizers: Split \\w\+, ByteLevel/);
    assert.throws(() => nameOf({ type: 'ByteLevel', add_prefix_space: true }), /after a space/);
    assert.throws(
      () => metadataOf({ model: { type: 'WordPiece', vocab: {} } }),
      /of the type WordPiece/,
    );
  });

  test('each row of the embeddings has a token and a type', () => {
    const added = [
      { id: 3, content: '<end>', special: true },
      { id: 4, content: '<think>', special: false },
    ];
    const metadata = metadataOf({
      model,
      added_tokens: added,
      pre_tokenizer: { type: 'ByteLevel' },
    });
    assert.deepEqual(
      ['tokens', 'token_type', 'merges'].map((key) => metadata[`tokenizer.ggml.${key}`]),
      [['a', 'b', 'ab', '<end>', '<think>', '[PAD5]'], { int32: [1, 1, 1, 3, 4, 5] }, ['a b']],
    );
  });

  test('for SentencePiece, earlier merges have higher scores', () => {
    const vocab = { '<unk>': 0, '<0x0A>': 1, a: 2, '▁': 3, aa: 4, '▁a': 5 };
    const json = {
      model: { vocab, merges: ['▁ a', 'a a'], byte_fallback: true, unk_token: '<unk>' },
      pre_tokenizer: { type: 'Metaspace', prepend_scheme: 'first' },
    };
    assert.deepEqual(
      ['model', 'scores', 'token_type', 'add_space_prefix'].map(
        (key) => metadataOf(json)[`tokenizer.ggml.${key}`],
      ),
      ['llama', { float32: [-2, -2, -2, -2, -1, -0] }, { int32: [2, 6, 1, 1, 1, 1] }, false],
    );
    assert.equal(metadataOf(json, false)['tokenizer.ggml.add_space_prefix'], true);
  });
});
