/**
 * Decoded images, so that a sample costs the same for any size of file. A small data set stays in
 * memory. Of a large one, each image gets a file in the user's cache, as far as the disk has room.
 */
import { statSync, utimesSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { sha256 } from '@lockstep/shared';
import { cacheFolder, roomInCache } from '../common/cache.ts';
import { tidyCacheFolder, writeCached } from '../common/cached-file.ts';
import { maximumResidentBytes, openByPosition, readPart } from '../common/data-file.ts';
import type { PixelImage } from '../common/dataset.ts';
import { readingFrom } from '../common/refuse-data.ts';
import { sized } from '../common/wording.ts';
import type { Part } from './image-size.ts';
import { copyWindow } from './pixels.ts';

interface CachedData {
  readonly count: number;
  /** The pixels of all files, before they are scaled. */
  readonly filePixels: number;
  /** The bytes of all images as they are cached. */
  readonly bytes: number;
}

type Shape = Omit<PixelImage, 'pixels'>;

export interface CachedImage extends Shape {
  /** Reads a window as `copyWindow` does, or else all pixels. Do not change them. */
  read(window?: Part): PixelImage;
}

export interface PixelCache {
  /** Sentences for the log about the disk that the cache takes. */
  readonly notes: readonly string[];
  /** `variant` names all that `decode` does to the file at `path`. Throws what `decode` throws. */
  open(path: string, variant: string, decode: () => PixelImage): CachedImage;
}

/** To be raised when the same image gives another cached file than before. */
const formatVersion = 1;
/** Smaller images decode about as fast as a file is written. */
const leastPixelsOnDisk = 256 * 256;
/** A file has its width, height and channels, and then vertical strips: a crop takes few reads. */
const headerBytes = 12;
const stripWidth = 128;

export async function createPixelCache(
  { count, filePixels, bytes }: CachedData,
  { memoryBytes = maximumResidentBytes, folder = cacheFolder('pixels'), roomOf = roomInCache } = {},
): Promise<PixelCache> {
  const usesDisk = 3 * filePixels > memoryBytes && filePixels >= count * leastPixelsOnDisk;
  const known = new Map<string, CachedImage>();
  let keptBytes = 0;
  const room = usesDisk ? await roomOf(folder) : 0;
  const write = createImageWriter(folder, room);

  function keep(key: string, image: PixelImage): CachedImage {
    const kept = {
      ...image,
      read: (window?: Part) => (window ? copyWindow(image, window) : image),
    };
    if (keptBytes + image.pixels.length <= memoryBytes) {
      keptBytes += image.pixels.length;
      known.set(key, kept);
    }
    return kept;
  }

  function onDisk(key: string, file: string, shape: Shape, decode: () => PixelImage): CachedImage {
    const read = (window: Part = { ...shape, top: 0, left: 0 }): PixelImage => {
      try {
        return readWindow(file, shape, window);
      } catch {
        // Anybody may empty a cache. The next `open` writes the file again.
        known.delete(key);
        return copyWindow(decode(), window);
      }
    };
    return bytes <= memoryBytes ? keep(key, read()) : known.set(key, { ...shape, read }).get(key)!;
  }

  return {
    notes: usesDisk ? [describeDisk(folder, bytes, room)] : [],
    open(path, variant, decode) {
      const key = `${variant} ${path}`;
      if (known.has(key)) return known.get(key)!;
      if (!usesDisk) return keep(key, decode());
      // Unlike the time of modification, ctime also changes under cp -p and rsync.
      const { size, mtimeMs, ctimeMs } = readingFrom(path, () => statSync(path));
      const stamp = [formatVersion, variant, resolve(path), size, mtimeMs, ctimeMs];
      const file = join(folder, sha256(stamp.join('\n')));
      const stored = readShape(file);
      if (stored !== undefined) return onDisk(key, file, stored, decode);
      const { pixels, ...shape } = decode();
      const image = { ...shape, pixels };
      return write(file, image) ? onDisk(key, file, shape, decode) : keep(key, image);
    },
  };
}

/** Writes images until they have taken `roomBytes`, or one fails. Tells whether it wrote one. */
function createImageWriter(
  folder: string,
  roomBytes: number,
): (file: string, image: PixelImage) => boolean {
  let room = roomBytes;
  let isTidy = false;
  return (file, image) => {
    try {
      if (!isTidy) tidyCacheFolder(folder);
    } catch {
      // The notes tell of a folder that cannot be written.
    }
    isTidy = true;
    if (room < image.pixels.length) return false;
    const isWritten = writeCached(file, encode(image));
    room = isWritten ? room - image.pixels.length : 0;
    return isWritten;
  };
}

function describeDisk(folder: string, bytes: number, room: number): string {
  const need = `Decoded images take ${sized(bytes)} in ${folder}`;
  return room >= bytes
    ? `${need}.`
    : `${need}, which has room for ${sized(room)} more. Those that do not fit are decoded again when needed, which is slow. XDG_CACHE_HOME can name a folder on another disk.`;
}

function* encode(image: PixelImage): Generator<Uint8Array> {
  const { width, height, channels } = image;
  yield new Uint8Array(Uint32Array.of(width, height, channels).buffer);
  for (let left = 0; left < width; left += stripWidth)
    yield copyWindow(image, { top: 0, left, height, width: Math.min(stripWidth, width - left) })
      .pixels;
}

/** Also marks the file as used. Undefined if it is missing or incomplete. */
function readShape(file: string): Shape | undefined {
  try {
    utimesSync(file, new Date(), new Date());
    const header = readPart(file, Buffer.alloc(headerBytes), 0);
    const [width, height, channels] = [0, 4, 8].map((at) => header.readUInt32LE(at)) as [
      number,
      number,
      number,
    ];
    const isWhole = statSync(file).size === headerBytes + width * height * channels;
    return isWhole ? { width, height, channels } : undefined;
  } catch {
    return undefined;
  }
}

function readWindow(path: string, shape: Shape, window: Part): PixelImage {
  const { channels } = shape;
  const { top, left } = window;
  const height = Math.min(window.height, shape.height - top);
  const width = Math.min(window.width, shape.width - left);
  const inside = { width, height, channels, pixels: new Uint8Array(height * width * channels) };
  const rows = Buffer.allocUnsafe(height * stripWidth * channels);
  const file = openByPosition(path, headerBytes + shape.height * shape.width * channels, path);
  try {
    for (let start = left - (left % stripWidth); start < left + width; start += stripWidth) {
      const rowBytes = Math.min(stripWidth, shape.width - start) * channels;
      const position = headerBytes + start * shape.height * channels + top * rowBytes;
      file.read(position, rows.subarray(0, height * rowBytes));
      const first = Math.max(left, start);
      const length = (Math.min(left + width, start + stripWidth) - first) * channels;
      for (let y = 0; y < height; y += 1) {
        const from = y * rowBytes + (first - start) * channels;
        rows.copy(inside.pixels, (y * width + first - left) * channels, from, from + length);
      }
    }
  } finally {
    file.close();
  }
  const isPadded = height < window.height || width < window.width;
  return isPadded ? copyWindow(inside, { ...window, top: 0, left: 0 }) : inside;
}
