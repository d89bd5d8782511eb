import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '../program/errors.ts';
import type { Recipe } from '../recipe/recipe.ts';
import { textFormat, defaultSamplingOptions } from './texts.ts';
import { byteTokenizer, type Tokenizer } from './tokenizer.ts';

const recipe = {
  name: 'letters',
  data: { tokens: { shape: [5], dtype: 'int32', classes: 128 } },
  generate: { continues: 'tokens', context: 4, logits: () => undefined },
} as unknown as Recipe;
const bytes = (text: string): number[] => [...Buffer.from(text)];

describe('text generation format', () => {
  test("sends the worker the prompt's tail, but outputs the whole prompt", () => {
    const { writing, texts } = textFormat(recipe, byteTokenizer, {
      ...defaultSamplingOptions,
      prompt: 'Once upon',
      length: 3,
    });
    assert.deepEqual(writing, {
      prompt: bytes('upon'),
      length: 3,
      temperature: 0.8,
      topK: 40,
      end: 0,
    });
    assert.deepEqual(texts(Float32Array.from([...bytes(' a '), ...bytes('me'), 0])), [
      'Once upon a ',
      'Once uponme',
    ]);
  });

  test('starts from a hidden newline without a prompt', () => {
    const { writing, texts } = textFormat(recipe, byteTokenizer, {
      ...defaultSamplingOptions,
      length: 2,
    });
    assert.deepEqual(writing.prompt, bytes('\n'));
    assert.deepEqual(texts(Float32Array.from(bytes('abcd'))), ['ab', 'cd']);
  });

  test('drops incomplete characters from truncated text', () => {
    const { textOf } = textFormat(recipe, byteTokenizer, {
      ...defaultSamplingOptions,
      prompt: 'Hi',
    });
    const family = bytes(' 👨‍👩');
    for (const length of [2, 4, 5, 8, 10])
      assert.equal(textOf(family.slice(0, length)), length < 5 ? 'Hi ' : 'Hi 👨');
    assert.equal(textOf([0x9f, ...family]), 'Hi 👨‍👩');
  });

  test('restores a leading space that the tokenizer drops after the prompt', () => {
    const words = ['a', 'dog'];
    const tokenizer: Tokenizer = {
      vocabulary: 2,
      endOfText: undefined,
      encode: (text) => text.split(' ').map((word) => words.indexOf(word)),
      decode: (tokens) => [...tokens].map((token) => words[token]).join(' '),
    };
    const { writing, texts } = textFormat(recipe, tokenizer, {
      ...defaultSamplingOptions,
      prompt: 'a',
      length: 2,
    });
    assert.ok(!('end' in writing));
    assert.deepEqual(texts(Float32Array.of(1, 0)), ['a dog a']);
  });

  test('starts from the end-of-text token without a prompt', () => {
    const letters: Tokenizer = {
      ...byteTokenizer,
      endOfText: 7,
      decode: (tokens) => byteTokenizer.decode(tokens).replaceAll('\x07', '<end>'),
    };
    const { writing, textOf } = textFormat(recipe, letters, defaultSamplingOptions);
    assert.deepEqual([writing.prompt, writing.end, textOf([...bytes('ab'), 7, 8])], [[7], 7, 'ab']);
  });

  test("rejects a prompt outside the model's vocabulary", () => {
    assert.throws(
      () => textFormat(recipe, byteTokenizer, { ...defaultSamplingOptions, prompt: 'ü' }),
      (error) =>
        error instanceof LockstepError &&
        error.code === 'usage' &&
        /has the token 195 .*'letters' has only the tokens 0 to 127/.test(error.message),
    );
  });
});
