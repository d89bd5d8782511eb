import assert from 'node:assert/strict';
import test from 'node:test';
import { byteTokenizer } from './tokenizer.ts';

test('bytes are tokens of every language, and half a character is marked as such', () => {
  const text = 'Grüße, 世界 👋\n';
  const tokens = byteTokenizer.encode(text);
  assert.ok(tokens.every((token) => token > 0 && token < byteTokenizer.vocabulary));
  assert.equal(byteTokenizer.decode(tokens), text);
  assert.equal(byteTokenizer.decode(tokens.slice(0, 3)), 'Gr\ufffd');
});
