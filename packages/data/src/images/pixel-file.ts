/**
 * The file of a decoded image. After its width, height and channels come vertical strips, so a crop
 * takes few reads. The header and each tile of a strip end with a CRC-32, so a crop is checked without
 * reading the rest. That begins with the file's name and the tile's place: no other bytes pass for them.
 */
import { basename } from 'node:path';
import { crc32 } from 'node:zlib';
import { openByPosition, readPart } from '../common/data-file.ts';
import type { PixelImage } from '../common/dataset.ts';
import type { Part } from './image-size.ts';
import { copyWindow } from './pixels.ts';

export type Shape = Omit<PixelImage, 'pixels'>;

const checksumBytes = 4;
const headerBytes = 12 + checksumBytes;
const stripWidth = 128;
const tileHeight = 32;

const checksumOf = (path: string, position: number, bytes: Uint8Array): number =>
  crc32(bytes, crc32(`${basename(path)} ${position}`));

/** Returns the bytes before the checksum. Throws if they are damaged. */
function checked(path: string, position: number, block: Buffer): Buffer {
  const bytes = block.subarray(0, -checksumBytes);
  if (block.readUInt32LE(bytes.length) !== checksumOf(path, position, bytes))
    throw new Error(`${path} is damaged at byte ${position}`);
  return bytes;
}

/** Where the strip that begins at a column is in the file. */
const stripPosition = ({ height, channels }: Shape, left: number): number =>
  headerBytes +
  left * height * channels +
  Math.ceil(left / stripWidth) * Math.ceil(height / tileHeight) * checksumBytes;

export const fileBytesOf = (shape: Shape): number => stripPosition(shape, shape.width);

export function encodePixelFile(path: string, image: PixelImage): Buffer {
  const { width, height, channels } = image;
  const file = Buffer.alloc(fileBytesOf(image));
  let position = 0;
  const append = (bytes: Uint8Array): void => {
    file.set(bytes, position);
    position = file.writeUInt32LE(checksumOf(path, position, bytes), position + bytes.length);
  };
  const header = Buffer.alloc(headerBytes - checksumBytes);
  [width, height, channels].forEach((value, index) => header.writeUInt32LE(value, 4 * index));
  append(header);
  for (let left = 0; left < width; left += stripWidth)
    for (let top = 0; top < height; top += tileHeight) {
      const size = {
        width: Math.min(stripWidth, width - left),
        height: Math.min(tileHeight, height - top),
      };
      append(copyWindow(image, { top, left, ...size }).pixels);
    }
  return file;
}

/** Throws if the file is missing, or its header is damaged. */
export function readShape(path: string): Shape {
  const header = checked(path, 0, readPart(path, Buffer.alloc(headerBytes), 0));
  return {
    width: header.readUInt32LE(0),
    height: header.readUInt32LE(4),
    channels: header.readUInt32LE(8),
  };
}

/** Reads a window as `copyWindow` does. Throws if that part of the file is missing or damaged. */
export function readWindow(path: string, shape: Shape, window: Part): PixelImage {
  const { channels } = shape;
  const { top, left } = window;
  const height = Math.min(window.height, shape.height - top);
  const width = Math.min(window.width, shape.width - left);
  const inside = { width, height, channels, pixels: new Uint8Array(height * width * channels) };
  const [firstTile, endTile] = [
    Math.floor(top / tileHeight),
    Math.ceil((top + height) / tileHeight),
  ];
  const tiles = endTile - firstTile;
  const rows = Math.min(shape.height, endTile * tileHeight) - firstTile * tileHeight;
  const buffer = Buffer.allocUnsafe(rows * stripWidth * channels + tiles * checksumBytes);
  const file = openByPosition(path, fileBytesOf(shape), path);
  try {
    for (let start = left - (left % stripWidth); start < left + width; start += stripWidth) {
      const rowBytes = Math.min(stripWidth, shape.width - start) * channels;
      const tileBytes = tileHeight * rowBytes + checksumBytes;
      const position = stripPosition(shape, start) + firstTile * tileBytes;
      const strip = buffer.subarray(0, rows * rowBytes + tiles * checksumBytes);
      file.read(position, strip);
      for (let at = 0; at < strip.length; at += tileBytes)
        checked(path, position + at, strip.subarray(at, at + tileBytes));
      const first = Math.max(left, start);
      const length = (Math.min(left + width, start + stripWidth) - first) * channels;
      for (let y = 0; y < height; y += 1) {
        const row = (top % tileHeight) + y;
        const from =
          row * rowBytes +
          Math.floor(row / tileHeight) * checksumBytes +
          (first - start) * channels;
        strip.copy(inside.pixels, (y * width + first - left) * channels, from, from + length);
      }
    }
  } finally {
    file.close();
  }
  const isPadded = height < window.height || width < window.width;
  return isPadded ? copyWindow(inside, { ...window, top: 0, left: 0 }) : inside;
}
