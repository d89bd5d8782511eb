import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createDecoder,
  decodeSettings,
  decodeText,
  isEncoding,
  isUtf8Name,
} from './decode-text.ts';

describe('text decoding', () => {
  test('follows a byte-order mark, also against a named encoding', () => {
    const text = '{ "name": "größer €" }';
    const little = Buffer.from(`\uFEFF${text}`, 'utf16le');
    const wide = Uint32Array.from(`\uFEFF${text}`, (each) => each.codePointAt(0)!);
    for (const bytes of [
      Buffer.from(`\uFEFF${text}`),
      little,
      Buffer.from(little).swap16(),
      Buffer.from(wide.buffer),
    ])
      for (const named of [undefined, 'cp1251']) assert.equal(decodeText(bytes, named), text);
    assert.equal(decodeText(Buffer.from(text)), text);
    assert.equal(decodeText(new Uint8Array(0)), '');
  });

  test('knows the usual names of encodings', () => {
    for (const [name, hex, text] of [
      ['windows-1252', '80e4', '€ä'],
      ['latin-1', 'e4', 'ä'],
      ['cp1250', 'a3f3649f', 'Łódź'],
      ['cp1251', 'c4e0', 'Да'],
      ['utf-8-sig', 'c3a4', 'ä'],
      ['cp932', '8ca2', '犬'],
      ['UTF-16LE', '6100', 'a'],
    ] as const)
      assert.equal(decodeText(Buffer.from(hex, 'hex'), name), text);
    assert.deepEqual(['gbk', 'ansi', 'hex'].map(isEncoding), [true, false, false]);
    assert.deepEqual(['cp65001', 'UTF_8_SIG', 'utf-7'].map(isUtf8Name), [true, true, false]);
  });

  test('gives the same text wherever a file is cut, also after a piece of ASCII', () => {
    const text = 'plain\uFEFF größer 👋';
    const bytes = Buffer.from(text);
    for (let cut = 4; cut <= bytes.length; cut += 1)
      for (const named of [undefined, 'utf-8']) {
        const decode = createDecoder(named, true);
        assert.equal(decode(bytes.subarray(0, cut)) + decode(bytes.subarray(cut)) + decode(), text);
      }
  });

  test('refuses settings that are not UTF-8, also UTF-16 without a mark', () => {
    for (const encoding of ['latin1', 'utf16le'] as const)
      for (const text of ['"ä"', encoding === 'latin1' ? '"a\0"' : '"a"'])
        assert.throws(
          () => decodeSettings(Buffer.from(text, encoding), 'a.json', 'config-invalid'),
          /a\.json is not text in UTF-8/,
        );
  });
});
