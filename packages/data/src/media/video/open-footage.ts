/**
 * Opens a source of any kind. The content of an image decides whether it is an animation, not its
 * name.
 */
import { readFileSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import type { Decode, Extent, ImageFormat, RasterImage } from '../../images/formats/format.ts';
import { type FileHeader, isAnimated, wholeHeader } from '../../images/images.ts';
import { layOverWhite } from '../../images/pixels.ts';
import { InterruptedSource, type Remark, type Source, UnusableSource } from '../medium.ts';
import { animationOf } from './animation.ts';
import { openFilm } from './film.ts';
import { decoding, everyStep, type Footage } from './footage.ts';
import { isFilm } from './names.ts';
import { patchReader } from './patches.ts';
import { animationsIn, cellOf } from './sheet.ts';

/** An animation is held in memory as it is stored. */
const mostBytes = 2 ** 28;

const decoders = new Map<ImageFormat, Promise<Decode>>();

interface ImageFile {
  readonly bytes: Buffer;
  readonly header: FileHeader;
  readonly decode: Decode;
}

async function openImage(path: string): Promise<ImageFile> {
  const bytes = decoding(() => {
    if (statSync(path).size > mostBytes)
      throw new Error(`it is larger than ${mostBytes / 2 ** 20} MiB: convert it to MP4`);
    return readFileSync(path);
  });
  const header = decoding(() => wholeHeader(path, bytes));
  if (!decoders.has(header.format)) decoders.set(header.format, header.format.load());
  return { bytes, header, decode: await decoders.get(header.format)! };
}

function stillOf({ bytes, header, decode }: ImageFile): RasterImage {
  const image = decoding(() => decode(bytes, header));
  layOverWhite(image.rgba);
  return image;
}

/** Reads an image, upright and on white. Throws `UnusableSource`. */
export const readStill = async (path: string): Promise<RasterImage> =>
  stillOf(await openImage(path));

/**
 * Opens a film, an animation, or a still image, which `ofStill` makes footage of. Throws
 * `UnusableSource`.
 */
export async function openFile(
  path: string,
  remark: Remark,
  ofStill: (image: RasterImage) => Footage[],
): Promise<Footage[]> {
  if (isFilm(path)) return [await openFilm(path, remark)];
  const image = await openImage(path);
  if (!isAnimated(image.bytes)) return ofStill(stillOf(image));
  const patchesOf = await patchReader(image.header.format.ending);
  const patches = decoding(() => patchesOf(image.bytes, image.decode));
  return [animationOf(image.header, patches)];
}

export const oneFrame = (image: RasterImage): Footage[] => [
  { width: image.width, height: image.height, length: 1, frames: () => [image] },
];

/**
 * The footage of a source. With a `cell`, all still images are sprite sheets, also numbered ones.
 * Throws `UnusableSource`.
 */
export async function* footageOf(
  { path, parts }: Source,
  cell: Extent | undefined,
  remark: Remark,
): AsyncGenerator<Footage> {
  if (parts !== undefined && cell === undefined) {
    remark('are numbered images, read as frames (sprite sheets need --set cell)');
    return yield await framesIn(parts.map((part) => part.path));
  }
  for (const file of parts ?? [{ path }])
    yield* await openFile(file.path, remark, (still) => {
      const found = cell ?? cellOf(still);
      if (found === undefined) return oneFrame(still);
      remark(`are sprite sheets with cells of ${found.width} x ${found.height} pixels`);
      return animationsIn(still, found);
    });
}

async function framesIn(paths: readonly string[]): Promise<Footage> {
  const read = (path: string): Promise<RasterImage> =>
    readStill(path).catch((cause: unknown) => {
      throw cause instanceof UnusableSource && !(cause instanceof InterruptedSource)
        ? new UnusableSource(`its frame ${basename(path)}: ${cause.message}`, { cause })
        : cause;
    });
  const { width, height } = await read(paths[0]!);
  return {
    width,
    height,
    length: paths.length,
    async *frames(step) {
      for (const index of everyStep(paths.length, step)) {
        const frame = await read(paths[index]!);
        if (frame.width !== width || frame.height !== height)
          throw new UnusableSource(
            `its images cannot be the frames of one video, since ${basename(paths[index]!)} differs in size from the first`,
          );
        yield frame;
      }
    },
  };
}
