/** What pngjs does not do: the length of the pixels, the orientation, and the range of 16 bits. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { crc32, deflateSync } from 'node:zlib';
import type { DataInput } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { checkMutations } from '../../../../../test/support/mutations.ts';
import { withVariant } from '../../common/dataset.ts';
import { sampleSourceFor } from '../../inputs/sample-source.ts';
import { createFolders, type Files } from '../../loading/testing.ts';
import { loadDataset } from '../../plan-data.ts';
import { refused, valuesOf } from '../../testing.ts';
import { createDecoder, turnedPngs, wholeHeader } from '../images.ts';
import { png } from './png.ts';

const decode = await createDecoder([png]);
const folderOf = await createFolders();
const open = async (files: Files) => loadDataset({ path: await folderOf(files), split: 'train' });

function chunk(type: string, data: Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)]);
  bytes.writeUInt32BE(data.length);
  bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4);
  return bytes;
}

const signature = Buffer.from('89504e470d0a1a0a', 'hex');
const fileOf = (...chunks: Buffer[]): Buffer =>
  Buffer.concat([signature, ...chunks, chunk('IEND', Buffer.of())]);
const greyHeader = (width: number, height: number, { bits = 8, interlace = 0 } = {}): Buffer =>
  chunk('IHDR', Buffer.of(0, 0, 0, width, 0, 0, 0, height, bits, 0, 0, 0, interlace));
const pixels = (rows: Uint8Array): Buffer => chunk('IDAT', deflateSync(rows));
const exif = (orientation: number): Buffer =>
  chunk(
    'eXIf',
    Buffer.from(
      `4d4d002a000000080001011200030000000100${orientation.toString().padStart(2, '0')}000000000000`,
      'hex',
    ),
  );

function sixteenBits(...levels: number[]): Buffer {
  const row = Buffer.from(Uint16Array.from(levels).buffer).swap16();
  return fileOf(
    greyHeader(levels.length, 1, { bits: 16 }),
    pixels(Buffer.concat([Buffer.of(0), row])),
  );
}

describe('PNG', () => {
  test('needs all rows, also if interlaced, and unpacks no more than these', () => {
    for (const [width, height, bits, interlace, length] of [
      [200, 2, 8, 0, 402],
      [9, 3, 1, 0, 9],
      [1, 1, 8, 1, 2],
      [8, 8, 8, 1, 79],
      [3, 5, 16, 1, 40],
    ] as const) {
      const withLength = (bytes: number): Buffer =>
        fileOf(greyHeader(width, height, { bits, interlace }), pixels(Buffer.alloc(bytes)));
      assert.equal(decode('a.png', withLength(length)).width, width);
      assert.throws(() => decode('a.png', withLength(length - 1)), refused(/pixels end before/));
      if (interlace === 1)
        assert.throws(
          () => decode('a.png', withLength(1e6)),
          refused(/more pixels than its header/),
        );
    }
  });

  test('refuses a second header, and a wrong checksum', () => {
    const row = pixels(Buffer.of(0, 7));
    const twice = fileOf(greyHeader(1, 1), greyHeader(9, 9), row);
    assert.throws(() => decode('a.png', twice), refused(/header is misplaced/));
    row[row.length - 1]! ^= 1;
    assert.throws(() => decode('a.png', fileOf(greyHeader(1, 1), row)), refused(/checksum/));
  });

  test('is turned upright, wherever its EXIF data is, which changes the SHA-256', async () => {
    const rows = pixels(Buffer.of(0, 1, 2, 3, 0, 4, 5, 6));
    const long = chunk('zzZz', Buffer.alloc(70_000));
    for (const chunks of [
      [exif(6), rows],
      [long, exif(6), rows],
      [rows, long, exif(6)],
    ]) {
      const dataset = await open({ 'a.png': fileOf(greyHeader(3, 2), ...chunks) });
      assert.deepEqual(dataset.fields[0]!.shape, [3, 2, 1]);
      assert.deepEqual(valuesOf(dataset), [4, 1, 5, 2, 6, 3]);
      const plain = dataset.undistinguished!.computeSha256();
      assert.equal(dataset.computeSha256(), withVariant(plain, turnedPngs));
    }
  });

  test('rounds 16 bits as pngjs does', () => {
    const file = sixteenBits(0, 128, 129, 385, 386, 32_767, 32_768, 65_406, 65_407, 65_535);
    assert.deepEqual([...decode('a.png', file).rgba], [...PNG.sync.read(file).data]);
  });

  test('refuses images of 16 bits that together use a narrow range', async () => {
    const pgm = Buffer.concat([Buffer.from('P5 3 1 65535\n'), Buffer.from('0000012c0fff', 'hex')]);
    for (const [files, range] of [
      [{ 'a.png': sixteenBits(660, 740), 'b.png': sixteenBits(880, 65_535) }, '659,880'],
      [{ 'a.png': sixteenBits(0, 29_000, 31_000) }, '28999,31000'],
      [{ 'a.png': sixteenBits(0, 1) }, '0,1'],
      [{ 'a.pgm': pgm }, '299,4095'],
    ] as const)
      await assert.rejects(open(files), refused(new RegExp(`mogrify -level ${range} FILES`)));
    const wide = await open({ 'a.png': sixteenBits(257, 514), 'b.png': sixteenBits(0, 51_400) });
    assert.deepEqual(valuesOf(wide), [1, 2, 0, 200]);
    assert.deepEqual(
      valuesOf(await open({ 'a.png': sixteenBits(0, 32_896, 65_535) })),
      [0, 128, 255],
    );
  });

  test('new images may use a narrow part of the range, unless they are nearly black', async () => {
    const spec = { shape: [1, 2, 1], range: [0, 1] };
    const source = sampleSourceFor([{ name: 'image', spec } as unknown as DataInput], {
      known: {},
    });
    const openEight = async (file: Buffer) =>
      source.open(
        await folderOf(
          Object.fromEntries(Array.from({ length: 8 }, (_, at) => [`${at}.png`, file])),
        ),
      );
    assert.deepEqual((await openEight(sixteenBits(42_000, 47_000))).names, ['file']);
    await assert.rejects(openEight(sixteenBits(660, 740)), refused(/with the same command/));
  });

  test('mutated headers, rows and EXIF data with right checksums give one result', async () => {
    const contentOf = (bytes: Buffer): Buffer => bytes.subarray(8, -4);
    const start = (interlace: number): Buffer[] =>
      [greyHeader(8, 8, { interlace }), exif(6)].map(contentOf);
    const valid = [
      Buffer.concat([...start(0), Buffer.alloc(72, 1)]),
      Buffer.concat([...start(1), Buffer.alloc(79, 2)]),
    ];
    await checkMutations(valid, (parts) => {
      const header = chunk('IHDR', parts.subarray(0, 13));
      const file = fileOf(
        header,
        chunk('eXIf', parts.subarray(13, 39)),
        pixels(parts.subarray(39)),
      );
      return [wholeHeader('a.png', file).orientation, decode('a.png', file)];
    });
  });
});
