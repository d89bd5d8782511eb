import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { byteTokenizer } from './tokenizer.ts';

describe('byte tokenizer', () => {
  test('encodes any language and marks incomplete characters', () => {
    const text = 'Grüße, 世界 👋\n';
    const tokens = byteTokenizer.encode(text);
    assert.ok(tokens.every((token) => token > 0 && token < byteTokenizer.vocabulary));
    assert.equal(byteTokenizer.decode(tokens), text);
    assert.equal(byteTokenizer.decode(tokens.slice(0, 3)), 'Gr\ufffd');
  });
});
