import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { TextSpec, TextGenerationRequest } from '@lockstep/shared';
import { writeTexts } from './write-texts.ts';

/**
 * Writes one text with a model that counts up, and would rather end with 0 after a 7. Returns its
 * tokens, and what the model saw.
 */
async function written(
  writing: Partial<TextGenerationRequest>,
  spec: Pick<TextSpec, 'context' | 'stride'>,
) {
  const tokens: number[] = [];
  const seen: string[] = [];
  const nextLogits = async (
    text: Int32Array,
    _: number,
    position: number,
  ): Promise<Float32Array> => {
    seen.push(text.subarray(0, position + 1).join(''));
    const last = text[position]!;
    return Float32Array.from({ length: 10 }, (__, token) =>
      token === 0 && last >= 7 ? 2 : Number(token === last + 1),
    );
  };
  const numbers = { seed: 1, sampleSeed: 0, start: 0, count: 1 };
  for await (const [token] of writeTexts(
    numbers,
    { prompt: [1], length: 20, temperature: 0, end: 0, ...writing },
    spec,
    nextLogits,
  ))
    tokens.push(token!);
  return { text: tokens.join(''), seen: seen.join(' ') };
}

describe('text generation', () => {
  test('slides the context by one token or by a stride', async () => {
    assert.deepEqual(await written({}, { context: 4 }), {
      text: '2345670',
      seen: '1 12 123 1234 2345 3456 4567',
    });
    assert.deepEqual(await written({}, { context: 4, stride: 3 }), {
      text: '2345670',
      seen: '1 12 123 1234 45 456 4567',
    });
  });

  test('a text does not end before its minLength', async () => {
    assert.equal((await written({ minLength: 8 }, { context: 4 })).text, '234567890');
  });
});
