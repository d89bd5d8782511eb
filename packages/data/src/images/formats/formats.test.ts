/**
 * Each format against the image that its file was made from (by Pillow and pillow-heif), and
 * against the bits that it has always given.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { refused } from '../../testing.ts';
import { createDecoder, wholeHeader } from '../images.ts';

const folder = new URL('../../../../../test/fixtures/data/formats/', import.meta.url);
const files = new Map(
  readdirSync(folder)
    .toSorted()
    .map((name) => [name, readFileSync(new URL(name, folder))]),
);
const decode = await createDecoder(
  [...files].map(([name, bytes]) => wholeHeader(name, bytes).format),
);

/**
 * The original has 40 x 24 pixels. `alpha` files are transparent on the right, and `o6` and `o7`
 * have these orientations of EXIF.
 */
function expected(name: string, x: number, y: number): number[] {
  const [column, row] = name.startsWith('o6')
    ? [y, 23 - x]
    : name.startsWith('o7')
      ? [39 - y, 23 - x]
      : [x, y];
  return name.startsWith('alpha') && column >= 20
    ? [255, 255, 255]
    : [6 * column, 10 * row, column < 12 && row < 8 ? 250 : 30];
}

describe('image formats', () => {
  for (const [name, bytes] of files)
    test(`decodes ${name} correctly, and rejects it when truncated`, () => {
      const { width, height, rgba } = decode(name, bytes);
      const header = wholeHeader(name, bytes);
      const size = /^o\d/.test(name) ? [24, 40] : name.startsWith('odd') ? [39, 23] : [40, 24];
      assert.deepEqual([width, height, header.width, header.height], [...size, ...size]);
      let error = 0;
      for (let at = 0; at < width * height; at += 1)
        expected(name, at % width, Math.floor(at / width)).forEach(
          (level, channel) => (error += Math.abs(level - rgba[4 * at + channel]!)),
        );
      // Compression and palettes lose a little.
      assert.ok(
        error / (3 * width * height) < (/^(p\.|.*gif)/.test(name) ? 20 : 6),
        `mean error ${error / (3 * width * height)}`,
      );
      for (const length of [12, 40, bytes.length >> 2])
        assert.throws(() => decode(name, bytes.subarray(0, length)), refused(/cannot be used/));
    });

  test('decoders match the stored bits that existing runs depend on', () => {
    const hash = createHash('sha256');
    for (const [name, bytes] of files) hash.update(decode(name, bytes).rgba);
    assert.equal(hash.digest('hex').slice(0, 16), '80f7f44d610db051');
  });
});
