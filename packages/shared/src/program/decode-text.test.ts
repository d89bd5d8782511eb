import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { decodeText } from './decode-text.ts';

describe('text decoding', () => {
  test('decodes common editor encodings, with and without a byte order mark', () => {
    const text = '{ "name": "größer €" }';
    const little = Buffer.from(text, 'utf16le');
    const big = Buffer.from(little).swap16();
    for (const bytes of [
      Buffer.from(text),
      Buffer.from(`\uFEFF${text}`),
      little,
      Buffer.from(`\uFEFF${text}`, 'utf16le'),
      big,
      Buffer.concat([Buffer.of(0xfe, 0xff), big]),
    ])
      assert.equal(decodeText(bytes), text);
    assert.equal(decodeText(new Uint8Array(0)), '');
  });
});
