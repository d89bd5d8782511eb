/**
 * Each format against the image that its file was made from (by Pillow and pillow-heif), and
 * against the bits that it has always given.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { checkMutations } from '../../../../../test/support/mutations.ts';
import { refused } from '../../testing.ts';
import { createDecoder, wholeHeader } from '../images.ts';
import { addMetadata, readMetadata } from '../metadata.ts';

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

  test('refuses a GIF with damaged codes', () => {
    const bytes = Buffer.from(files.get('rgb.gif')!).fill(0xff, 1000, 1004);
    assert.throws(() => decode('rgb.gif', bytes), refused(/a frame is damaged/));
  });

  test('a damaged HEIC file gets nothing of the images before it', () => {
    const bytes = Buffer.from(files.get('alpha.heic')!);
    bytes.writeInt32LE(0x7f_ff_ff_ff, 662);
    const first = decode('alpha.heic', bytes);
    decode('rgb.heic', files.get('rgb.heic')!);
    assert.deepEqual(decode('alpha.heic', bytes), first);
  });

  test('a mutated image is refused, or gives the same pixels and metadata every time', async () => {
    const valid = [
      ...files.values(),
      ...['colour.jpg', 'progressive.jpg'].map((name) =>
        readFileSync(new URL(`../${name}`, folder)),
      ),
      Buffer.from('P5 2 2 255\nabcd'),
      Buffer.from('P3 1 1 65535 1 2 3 '),
    ];
    const decodeAny = await createDecoder(valid.map((bytes) => wholeHeader('', bytes).format));
    await checkMutations(valid, (bytes) => {
      const metadata = readMetadata(bytes);
      const { width, height } = wholeHeader('any', bytes);
      // Large images only take time.
      return [metadata, width * height > 10_000 ? undefined : decodeAny('any', bytes)];
    });
  });

  test('mutated EXIF data gives one orientation and one set of dates', () => {
    // An orientation, a date, and a pointer to a directory with another date.
    const directories = [
      '4d4d002a00000008',
      '0003',
      '011200030000000100060000',
      '013200020000001400000044',
      '876900040000000100000032',
      '00000000',
      '0001',
      '900300020000001400000044',
      '00000000',
    ];
    const exif = Buffer.concat([
      Buffer.from(directories.join(''), 'hex'),
      Buffer.from('2020:01:02 03:04:05\0'),
    ]);
    const jpeg = readFileSync(new URL('../colour.jpg', folder));
    return checkMutations([exif], (bytes) => {
      const segment = Buffer.of(
        0xff,
        0xe1,
        0,
        bytes.length + 8,
        ...Buffer.from('Exif\0\0'),
        ...bytes,
      );
      const file = Buffer.concat([jpeg.subarray(0, 2), segment, jpeg.subarray(2)]);
      return [wholeHeader('any', file).orientation, addMetadata(jpeg, readMetadata(file))];
    });
  });
});
