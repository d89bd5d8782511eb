/** Images have the same bits on every machine, and what is not whole is refused. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { PNG } from 'pngjs';
import { loadDataset } from '../plan-data.ts';
import { refused } from '../testing.ts';
import { jpeg } from './formats/jpeg.ts';
import { png as pngFormat } from './formats/png.ts';
import { createDecoder, imageHeader } from './images.ts';
import { resizeInto } from './resize.ts';
import fc from 'fast-check';

const fixtures = fileURLToPath(new URL('../../../../test/fixtures/data', import.meta.url));
const decode = await createDecoder([jpeg, pngFormat]);
const open = (pictureSize?: string) =>
  loadDataset({ path: directory, split: 'train', pictureSize });
let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-images-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

/**
 * The bits of MozJPEG in @jsquash/jpeg 1.6.0. A version with others changes what runs train on: it
 * is a change of the changelog.
 */
const pixels = {
  'colour.jpg': '11c89eef0a52d72e8cd8124452fbe7926cd8aa7ebdff39cc07c6d0dac62ca2ee',
  'progressive.jpg': '99b01760db8e56785d4be05d9ad7b389cab6c41e4f660fb898a4d46da82009ad',
  'grey.jpg': 'f34a901406aac36e935be191585b6d61121c1ba20588b63db1b4d6c860aa1459',
};

/** `bytes` with others put in at `at`. */
const withBytes = (bytes: Buffer, at: number, more: Uint8Array): Buffer =>
  Buffer.concat([bytes.subarray(0, at), more, bytes.subarray(at)]);

/**
 * EXIF's way to say which corner the first pixel is: TIFF's directory with one entry, in either
 * byte order.
 */
function orientation(value: number, isLittle: boolean): Buffer {
  const tiff = Buffer.alloc(26);
  const word = (at: number, number: number): unknown =>
    isLittle ? tiff.writeUInt16LE(number, at) : tiff.writeUInt16BE(number, at);
  tiff.write(isLittle ? 'II' : 'MM');
  word(2, 42);
  tiff[isLittle ? 4 : 7] = 8;
  word(8, 1);
  word(10, 0x0112);
  word(12, 3);
  tiff[isLittle ? 14 : 17] = 1;
  word(18, value);
  const body = Buffer.concat([Buffer.from('Exif\0\0'), tiff]);
  return Buffer.concat([Buffer.of(0xff, 0xe1, 0, body.length + 2), body]);
}

async function png(
  name: string,
  width: number,
  height: number,
  pixel: (index: number) => number[],
  colorType: 0 | 6 = 6,
): Promise<void> {
  const image = new PNG({ width, height });
  for (let index = 0; index < width * height; index += 1) image.data.set(pixel(index), 4 * index);
  await mkdir(join(directory, name, '..'), { recursive: true });
  await writeFile(join(directory, name), PNG.sync.write(image, { colorType }));
}
const grey = (index: number): number[] => [index, index, index, 255];

describe('image decoding', () => {
  for (const [name, sha256] of Object.entries(pixels)) {
    test(`decodes ${name} to its expected pixels`, async () => {
      const bytes = await readFile(join(fixtures, name));
      const header = imageHeader(name, bytes)!;
      assert.deepEqual(
        [header.width, header.height, header.isGrey, header.orientation],
        [6, 4, name === 'grey.jpg', 1],
      );
      const { width, height, rgba, isAdjusted } = decode(name, bytes);
      assert.equal(isAdjusted, false);
      assert.deepEqual(
        [width, height, createHash('sha256').update(rgba).digest('hex')],
        [6, 4, sha256],
      );
    });
  }

  test('rejects a JPEG truncated anywhere, and decodes the next one', async () => {
    const bytes = await readFile(join(fixtures, 'colour.jpg'));
    fc.assert(
      fc.property(fc.nat({ max: bytes.length - 1 }), (length) => {
        assert.throws(
          () => decode('cut.jpg', bytes.subarray(0, length)),
          refused(/^cut\.jpg cannot be used: /),
        );
        assert.equal(decode('whole.jpg', bytes).width, 6);
      }),
      { numRuns: 40 },
    );
  });

  test('reports a PNG truncated anywhere as truncated', () => {
    const bytes = PNG.sync.write(new PNG({ width: 3, height: 2 }));
    for (let length = 8; length < bytes.length; length += 1)
      assert.throws(
        () => decode('cut.png', bytes.subarray(0, length)),
        refused(
          /^cut\.png cannot be used: (the file is truncated|its header is truncated or damaged)\./,
        ),
      );
  });

  test('reads a JPEG with decoder warnings, unless it is also truncated', async () => {
    const bytes = await readFile(join(fixtures, 'colour.jpg'));
    const { rgba } = decode('whole.jpg', bytes);
    const end = bytes.length - 2;
    const startOfScan = bytes.indexOf(Buffer.of(0xff, 0xda));
    const version = bytes.indexOf('JFIF') + 5;
    const warnedOf: Record<string, Buffer> = {
      'bytes before the end': withBytes(bytes, end, Buffer.alloc(40)),
      'bytes after the end': Buffer.concat([bytes, Buffer.alloc(40, 'x')]),
      'bytes between segments': withBytes(bytes, 20, Buffer.alloc(3)),
      'another version of JFIF': Buffer.from(bytes).fill(0, version, version + 2),
      'parameters of a progressive scan': Buffer.from(bytes).fill(
        0,
        startOfScan + 12,
        startOfScan + 13,
      ),
    };
    for (const [what, changed] of Object.entries(warnedOf)) {
      assert.notDeepEqual(changed, bytes);
      assert.equal(imageHeader(what, changed)!.width, 6);
      assert.deepEqual(decode(what, changed).rgba, rgba, what);
    }
    const cut = warnedOf['another version of JFIF']!.subarray(0, end - 20);
    assert.throws(
      () => decode('cut.jpg', cut),
      refused(/^cut\.jpg cannot be used: Premature end of JPEG file/),
    );
  });

  test('reads 108-megapixel photos, and rejects larger ones with advice', async () => {
    const bytes = Buffer.from(await readFile(join(fixtures, 'colour.jpg')));
    const size = bytes.indexOf(Buffer.of(0xff, 0xc0)) + 5;
    bytes.writeUInt32BE(9000 * 2 ** 16 + 12_000, size);
    assert.equal(imageHeader('phone.jpg', bytes)!.width, 12_000);
    bytes.writeUInt32BE(12_240 * 2 ** 16 + 16_320, size);
    assert.throws(
      () => imageHeader('phone.jpg', bytes),
      refused(/it has 200 million pixels, and the limit is 134 million; .* -resize 4096x4096/),
    );
  });

  test('a CMYK JPEG is refused as such', async () => {
    const bytes = Buffer.from(await readFile(join(fixtures, 'colour.jpg')));
    bytes[bytes.indexOf(Buffer.of(0xff, 0xc0)) + 9] = 4;
    assert.throws(
      () => decode('ink.jpg', bytes),
      refused(/^ink\.jpg cannot be used: it is a CMYK JPEG, .*mogrify -colorspace sRGB FILE/),
    );
  });

  test('ignores bytes after the end of a PNG', () => {
    const image = new PNG({ width: 1, height: 1 });
    image.data.set([1, 2, 3, 255]);
    const { rgba } = decode(
      'a.png',
      Buffer.concat([PNG.sync.write(image), Buffer.from('written by a camera')]),
    );
    assert.deepEqual([...rgba], [1, 2, 3, 255]);
  });

  test('applies the EXIF orientation', async () => {
    const bytes = await readFile(join(fixtures, 'colour.jpg'));
    const pixels = (
      { rgba, width }: { rgba: Uint8Array | Uint8ClampedArray; width: number },
      x: number,
      y: number,
    ): string => rgba.subarray((y * width + x) * 4, (y * width + x) * 4 + 3).join();
    const stored = decode('stored.jpg', bytes);
    // Where the stored pixel (1, 0) is shown.
    const places = [
      [1, 0],
      [4, 0],
      [4, 3],
      [1, 3],
      [0, 1],
      [3, 1],
      [3, 4],
      [0, 4],
    ] as const;
    for (const [index, [x, y]] of places.entries()) {
      for (const isLittle of [false, true]) {
        const turned = withBytes(bytes, 2, orientation(index + 1, isLittle));
        const { width, height, orientation: logged } = imageHeader('turned.jpg', turned)!;
        const shown = decode('turned.jpg', turned);
        assert.deepEqual([width, height, logged], [shown.width, shown.height, index + 1]);
        assert.deepEqual([width, height], index < 4 ? [6, 4] : [4, 6]);
        assert.equal(pixels(shown, x, y), pixels(stored, 1, 0), `orientation ${index + 1}`);
        assert.equal(shown.isAdjusted, index > 0);
      }
    }
  });

  test('grey images have one channel, if all of them are grey', async () => {
    await png('a.png', 3, 2, grey, 0);
    await png('b.png', 3, 2, grey, 0);
    const dataset = await open();
    assert.deepEqual(dataset.fields, [{ name: 'image', shape: [2, 3, 1], dtype: 'uint8' }]);
    const out = new Uint8Array(6);
    dataset.read('image', Uint32Array.of(1), out);
    assert.deepEqual([...out], [0, 1, 2, 3, 4, 5]);
    await png('c.png', 3, 2, (index) => [index, 0, 9, 255]);
    assert.deepEqual((await open()).fields[0]!.shape, [2, 3, 3]);
  });

  test('composites transparent images on white, with a distinct data hash', async () => {
    const hashes: string[] = [];
    for (const [alpha, level] of [
      [255, 0],
      [51, 204],
      [0, 255],
    ] as const) {
      await png('a.png', 1, 1, () => [0, 0, 0, alpha]);
      const dataset = await open();
      const out = new Uint8Array(3);
      dataset.read('image', Uint32Array.of(0), out);
      assert.deepEqual([...out], [level, level, level]);
      hashes.push(dataset.computeSha256());
      const bytes = await readFile(join(directory, 'a.png'));
      const asStored = createHash('sha256')
        .update('1,1,3\n')
        .update('a.png\n')
        .update(bytes)
        .digest('hex');
      assert.equal(
        hashes.at(-1) === asStored,
        alpha === 255,
        'what was read right before keeps its hash',
      );
    }
  });

  test('images of two sizes are refused, unless one size is given', async () => {
    await png('a.png', 4, 4, grey);
    await png('b.png', 2, 4, grey);
    await assert.rejects(
      open(),
      refused(
        /b\.png has 2 x 4 pixels, but .*a\.png has 4 x 4\. Give one size: --picture-size 64 crops/,
      ),
    );
    const dataset = await open('2x2');
    assert.deepEqual(dataset.fields[0]!.shape, [2, 2, 3]);
    const out = new Uint8Array(12);
    dataset.read('image', Uint32Array.of(0), out);
    // Means of four: (0 + 1 + 4 + 5) / 4 = 2.5, rounded up.
    assert.deepEqual([...out], [3, 3, 3, 5, 5, 5, 11, 11, 11, 13, 13, 13]);
    const other = await open('1x2');
    assert.notEqual(other.computeSha256(), dataset.computeSha256(), 'the size is part of the data');
  });

  test('resizing has the bits of a plain weighted sum over each window', () => {
    const side = fc.integer({ min: 1, max: 24 });
    const weightsOf = (index: number, from: number, to: number): number[] => {
      const start = (index * from) / to;
      const end = ((index + 1) * from) / to;
      const overlapOf = (pixel: number) => Math.min(end, pixel + 1) - Math.max(start, pixel);
      return Array.from(
        { length: from },
        (_, pixel) => Math.max(0, overlapOf(pixel)) / (end - start),
      );
    };
    const weighted = (weights: readonly number[], levelAt: (index: number) => number): number =>
      weights.reduce((sum, weight, index) => sum + weight * levelAt(index), 0);
    const property = fc.property(
      side,
      side,
      side,
      side,
      fc.constantFrom(1, 3),
      (width, height, toWidth, toHeight, channels) => {
        const image = { width: width + 2, height: height + 1 };
        const rgba = Uint8Array.from(
          { length: 4 * image.width * image.height },
          (_, at) => (at * at) % 251,
        );
        const scaled = new Uint8Array(toHeight * toWidth * channels);
        resizeInto(
          { ...image, rgba },
          { top: 1, left: 2, width, height },
          [toHeight, toWidth, channels],
          scaled,
        );
        const plain = scaled.map((_, at) => {
          const pixel = Math.floor(at / channels);
          const across = weightsOf(pixel % toWidth, width, toWidth);
          const sum = weighted(weightsOf(Math.floor(pixel / toWidth), height, toHeight), (y) =>
            weighted(across, (x) => rgba[4 * ((y + 1) * image.width + x + 2) + (at % channels)]!),
          );
          return Math.floor(sum + 0.5);
        });
        assert.deepEqual(scaled, plain);
      },
    );
    fc.assert(property);
  });

  test('resizing preserves same-size images and solid colours, and averages whole blocks', () => {
    const sizes = fc.integer({ min: 1, max: 9 });
    fc.assert(
      fc.property(
        sizes,
        sizes,
        sizes,
        sizes,
        fc.nat({ max: 255 }),
        (width, height, toWidth, toHeight, level) => {
          const rgba = Uint8Array.from(
            { length: width * height * 4 },
            (_, index) => (index * 31) & 255,
          );
          const same = new Uint8Array(width * height * 3);
          resizeInto(
            { width, height, rgba },
            { top: 0, left: 0, width, height },
            [height, width, 3],
            same,
          );
          assert.deepEqual(
            [...same],
            [...rgba].filter((_, index) => index % 4 < 3),
          );
          const plain = new Uint8Array(toWidth * toHeight);
          const image = { width, height, rgba: new Uint8Array(width * height * 4).fill(level) };
          resizeInto(image, { top: 0, left: 0, width, height }, [toHeight, toWidth, 1], plain);
          assert.ok(plain.every((value) => value === level));
        },
      ),
    );
  });

  test('reports all unusable images at once, grouped by problem', async () => {
    const whole = await readFile(join(fixtures, 'colour.jpg'));
    for (let index = 0; index < 12; index += 1)
      await writeFile(join(directory, `${index}.jpg`), whole.subarray(0, -20));
    await writeFile(join(directory, 'whole.jpg'), whole);
    await assert.rejects(
      open(),
      refused(
        /^12 images cannot be used: \S+\/0\.jpg, .*\/5\.jpg and 4 more \(Premature end of JPEG file\)\. Replace them/,
      ),
    );
    await writeFile(join(directory, '0.jpg'), 'x');
    await writeFile(join(directory, '1.jpg'), 'II*\0');
    await assert.rejects(
      open(),
      refused(
        /^12 images cannot be used: .*0\.jpg \(it is not PNG, JPEG, .*\); .*1\.jpg \(it is TIFF, .* mogrify -format png FILE\).* --skip-unusable/,
      ),
    );
  });
});
