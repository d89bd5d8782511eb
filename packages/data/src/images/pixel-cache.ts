/**
 * Decoded images, so that a sample costs the same for any size of file. A small data set stays in
 * memory. Of a large one, each image gets a file in the user's cache, as far as the disk has room.
 * That file is named after the image's content, so copies of the data share it.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { cacheFolder, sha256 } from '@lockstep/shared';
import { roomInCache } from '../common/cache.ts';
import {
  bytesCached,
  createEvictor,
  markUsed,
  tidyCacheFolder,
  writeCached,
} from '../common/cached-file.ts';
import { maximumResidentBytes, readWhole } from '../common/data-file.ts';
import type { PixelImage } from '../common/dataset.ts';
import { sized } from '../common/wording.ts';
import type { Part } from './image-size.ts';
import { encodePixelFile, fileBytesOf, readShape, readWindow, type Shape } from './pixel-file.ts';
import { copyWindow } from './pixels.ts';

interface CachedData {
  readonly count: number;
  /** The pixels of all files, before they are scaled. */
  readonly filePixels: number;
  /** The bytes of all images as they are cached. */
  readonly bytes: number;
}

type Decode = (content: Buffer) => PixelImage;

export interface CachedImage extends Shape {
  /** Reads a window as `copyWindow` does, or else all pixels. Do not change them. */
  read(window?: Part): PixelImage;
}

export interface PixelCache {
  /** Sentences for the log about the disk that the cache takes. */
  readonly notes: readonly string[];
  /**
   * `variant` names all that `decode` does to the file at `path`. `content`: that file, if the caller
   * has read it. Throws what `decode` throws.
   */
  open(path: string, variant: string, decode: Decode, content?: Buffer): CachedImage;
}

/** To be raised when the same image gives another cached file than before. */
const formatVersion = 3;
/** Smaller images decode about as fast as a file is written. */
const leastPixelsOnDisk = 256 * 256;
/** How often a file that is being read is marked as used. */
const markEveryMs = 600_000;

export async function createPixelCache(
  { count, filePixels, bytes }: CachedData,
  { memoryBytes = maximumResidentBytes, folder = cacheFolder('pixels'), roomOf = roomInCache } = {},
): Promise<PixelCache> {
  const usesDisk = 3 * filePixels > memoryBytes && filePixels >= count * leastPixelsOnDisk;
  const known = new Map<string, CachedImage>();
  let keptBytes = 0;
  const room = usesDisk ? await roomOf(folder) : 0;
  const writer = createImageWriter(folder, room);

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
    let markedMs = Date.now();
    const read = (window: Part = { ...shape, top: 0, left: 0 }): PixelImage => {
      try {
        if (Date.now() - markedMs > markEveryMs) markedMs = markUsed(file);
        return readWindow(file, shape, window);
      } catch {
        // Anybody may empty or damage a cache. The next `open` writes the file again.
        known.delete(key);
        writer.discard(file, shape);
        return copyWindow(decode(), window);
      }
    };
    return bytes <= memoryBytes ? keep(key, read()) : known.set(key, { ...shape, read }).get(key)!;
  }

  return {
    notes: usesDisk ? [describeDisk(folder, bytes, room)] : [],
    open(path, variant, decode, given) {
      const key = `${variant} ${path}`;
      if (known.has(key)) return known.get(key)!;
      const content = given ?? readWhole(path);
      if (!usesDisk) return keep(key, decode(content));
      const file = join(folder, sha256([formatVersion, variant, sha256(content)].join('\n')));
      const decodeAgain = rereading(path, decode);
      const stored = findStored(file);
      if (stored !== undefined) return onDisk(key, file, stored, decodeAgain);
      const { pixels, ...shape } = decode(content);
      const image = { ...shape, pixels };
      return writer.write(file, image) ? onDisk(key, file, shape, decodeAgain) : keep(key, image);
    },
  };
}

/**
 * Writes images into `roomBytes`, and then in place of the least recently used ones, until one
 * fails.
 */
function createImageWriter(folder: string, roomBytes: number) {
  const evict = createEvictor(folder);
  let room = roomBytes;
  let isTidy = false;
  let hasFailed = false;
  /** Tells whether it wrote the file. */
  function write(file: string, image: PixelImage): boolean {
    const bytes = fileBytesOf(image);
    try {
      if (!isTidy) tidyCacheFolder(folder);
      if (room < bytes && !hasFailed) room += evict(bytes - room);
    } catch {
      // The notes tell of a folder that cannot be written.
      hasFailed = true;
    }
    isTidy = true;
    if (hasFailed || room < bytes) return false;
    room -= bytes;
    hasFailed = !writeCached(file, [encodePixelFile(file, image)]);
    return !hasFailed;
  }
  function discard(file: string, shape: Shape): void {
    try {
      rmSync(file);
      room += fileBytesOf(shape);
    } catch {
      // It is gone, or else its checksums keep it from being used.
    }
  }
  return { write, discard };
}

function describeDisk(folder: string, bytes: number, freeBytes: number): string {
  const need = `Decoded images take ${sized(bytes)} in ${folder}`;
  // The files that are there are either these images, or give way to them.
  const room = freeBytes >= bytes ? freeBytes : freeBytes + bytesCached(folder);
  return room >= bytes
    ? `${need}.`
    : `${need}, which has room for ${sized(room)}. Those that do not fit are decoded again when needed, which is slow. XDG_CACHE_HOME can name a folder on another disk.`;
}

/** Made apart from `open`, whose variables a closure there could keep in memory. */
const rereading = (path: string, decode: Decode) => (): PixelImage => decode(readWhole(path));

/** Also marks the file as used. Undefined if it is missing, or its header is damaged. */
function findStored(file: string): Shape | undefined {
  try {
    markUsed(file);
    return readShape(file);
  } catch {
    return undefined;
  }
}
