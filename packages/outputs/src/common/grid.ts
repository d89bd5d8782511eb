/**
 * Encodes images as one PNG: a grid on grey, with enlarged pixels. One build of zlib gives
 * equal bytes for equal images.
 */
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { constants, createDeflate, deflateSync } from 'node:zlib';
import { pngChunk, pngSignature, pngWords } from '@lockstep/data/core';
import type { ImageShape } from './image-shape.ts';
import { toPixelByte } from './pixel-byte.ts';

export interface GridOptions {
  readonly count: number;
  readonly shape: ImageShape;
  /** The pixel values of black and of white. Values outside are clamped, and NaN is black. */
  readonly range: readonly [number, number];
  readonly columns: number;
  /** How many times each side of an image is enlarged. Default 2. */
  readonly scale?: number;
  /** Width of the grey around each image, in pixels. Default 2. */
  readonly gutter?: number;
}

const groundLevel = 96;
/** PNG's colour type for each number of channels. */
const colorTypes = { 1: 0, 3: 2 } as const;
/**
 * Size up to which a grid of images is drawn and compressed at once, which takes about ten
 * milliseconds.
 */
const smallBytes = 2 ** 19;
/** zlib's level for a larger grid. The highest takes several times as long, to save a little. */
const largeLevel = 2;

/**
 * Encodes images, [count, ...shape]. Large grids are drawn in pieces and compressed on another
 * thread, to free the event loop.
 */
export async function encodeGrid(images: Float32Array, options: GridOptions): Promise<Buffer> {
  const { count, shape, columns, scale = 2, gutter = 2 } = options;
  const [height, width, channels = 1] = shape;
  const values = height * width * channels;
  if (images.length !== count * values || count < 1 || columns < 1) {
    throw new Error(`${images.length} values do not match ${count} images of ${shape.join(' x ')}`);
  }
  const gridWidth = columns * (width * scale + gutter) + gutter;
  const gridHeight = Math.ceil(count / columns) * (height * scale + gutter) + gutter;
  // Each row begins with a byte that names its filter: none.
  const stride = 1 + gridWidth * channels;
  const data = Buffer.allocUnsafe(gridHeight * stride).fill(groundLevel);
  for (let row = 0; row < gridHeight; row += 1) data[row * stride] = 0;
  let drawnBytes = 0;
  for (let index = 0; index < count; index += 1) {
    const top = gutter + Math.floor(index / columns) * (height * scale + gutter);
    const left = gutter + (index % columns) * (width * scale + gutter);
    const target = data.subarray(top * stride + 1 + left * channels);
    draw(images.subarray(index * values, (index + 1) * values), options, scale, target, stride);
    drawnBytes += values * scale * scale;
    if (drawnBytes <= smallBytes) continue;
    drawnBytes = 0;
    await setImmediate();
  }
  const parts =
    gridWidth * gridHeight * channels <= smallBytes
      ? [deflateSync(data, { level: 9, chunkSize: data.length + constants.Z_MIN_CHUNK })]
      : await deflateLarge(data);
  return Buffer.concat([
    pngSignature,
    // A channel has 8 bits, and rows are not interlaced.
    pngChunk(
      'IHDR',
      pngWords(gridWidth, gridHeight),
      Buffer.from([8, colorTypes[channels], 0, 0, 0]),
    ),
    ...parts.map((part) => pngChunk('IDAT', part)),
    pngChunk('IEND'),
  ]);
}

async function deflateLarge(data: Buffer): Promise<Buffer[]> {
  const parts: Buffer[] = [];
  const stream = createDeflate({ level: largeLevel, chunkSize: 2 ** 15 });
  stream.on('data', (part: Buffer) => parts.push(part));
  await once(stream.end(data), 'end');
  return parts;
}

/**
 * Draws one image into the pixels of a grid. `target` begins with the image's first pixel, and
 * its rows are `stride` bytes apart.
 */
function draw(
  image: Float32Array,
  { shape, range }: GridOptions,
  scale: number,
  target: Uint8Array,
  stride: number,
): void {
  const [height, width, channels = 1] = shape;
  const [black, white] = range;
  const rowBytes = width * scale * channels;
  for (let y = 0, from = 0; y < height; y += 1) {
    const start = y * scale * stride;
    for (let x = 0; x < width; x += 1)
      for (let channel = 0; channel < channels; channel += 1) {
        const level = toPixelByte((image[from++]! - black) / (white - black));
        for (let copy = 0; copy < scale; copy += 1)
          target[start + (x * scale + copy) * channels + channel] = level;
      }
    for (let copy = 1; copy < scale; copy += 1)
      target.copyWithin(start + copy * stride, start, start + rowBytes);
  }
}
