import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { refused } from '../../testing.ts';
import { createDecoder, wholeHeader } from '../images.ts';
import { netpbm } from './netpbm.ts';

const decode = await createDecoder([netpbm]);
const file = (header: string, ...bytes: number[]): Buffer =>
  Buffer.concat([Buffer.from(header), Buffer.from(bytes)]);
const colours = (bytes: Buffer): number[] =>
  [...decode('a.pgm', bytes).rgba].filter((_, at) => at % 4 !== 3);
const greys = (...levels: number[]): number[] => levels.flatMap((level) => [level, level, level]);

describe('Netpbm images', () => {
  test('reads every variant, with comments and any maximum value', () => {
    for (const [bytes, expected] of [
      [file('P5\n2 2\n255\n', 10, 32, 35, 255), greys(10, 32, 35, 255)],
      [file('P5\n# Created by GIMP\n2 1 # wide\n15\n', 1, 15, 10), greys(17, 255)],
      [file('P5 2 1 65535 ', 0x80, 0x80, 0xff, 0xff), greys(128, 255)],
      [file('P6 2 1 255\n', 1, 2, 3, 4, 5, 6), [1, 2, 3, 4, 5, 6]],
      [file('P4 3 2\n', 0b1010_0000, 0b0110_0000), greys(0, 255, 0, 255, 0, 0)],
      [file('P1\n3 1\n01 1'), greys(255, 0, 0)],
      [file('P2\r\n2 1\r\n100\r\n# a row\r\n20 100\r\n'), greys(51, 255)],
      [file('P3 1 1 255 7 8 9'), [7, 8, 9]],
    ] as const) {
      assert.deepEqual(colours(bytes), expected, bytes.toString());
      assert.equal(wholeHeader('a.pgm', bytes).isGrey, !/^P[36]/.test(bytes.toString()));
    }
  });

  test('converted line ends do not shift the pixels', () => {
    assert.deepEqual(colours(file('P5\r\n3 1\r\n255\r\n', 1, 13, 10, 3)), greys(1, 10, 3));
    assert.deepEqual(colours(file('P5\r\n3 1\r\n255\r\n', 1, 13, 10)), greys(1, 13, 10));
    assert.deepEqual(colours(file('P5 2 1 255\r', 10, 3)), greys(10, 3));
  });

  test('rejects corrupt files', () => {
    for (const [bytes, reason] of [
      [file('P5 2 2 255\n', 1, 2, 3), /truncated/],
      [file('P2 2 2 255 1 2 3'), /truncated/],
      [file('P5 2 2 '), /header is truncated/],
      [file('P5 1 1 0\n', 0), /invalid maximum value 0/],
      [file('P5 1 1 15\n', 16), /not a number from 0 to 15/],
      [file('P2 1 1 255 -1'), /not a number from 0 to 255/],
      [file('P5\r\n3 1\r\n255\r\n', 13, 10, 13, 10), /line ends/],
    ] as const)
      assert.throws(() => colours(bytes), refused(reason));
  });
});
