/**
 * Reads an image for a trained network, exactly as training reads the images of a folder: a
 * difference would cost accuracy unnoticed.
 */
import { isUint8Array } from 'node:util/types';
import { elementCount, LockstepError, realRows } from '@lockstep/shared';
import { readWhole } from '../common/data-file.ts';
import type { ImageFormat, RasterImage } from './formats/format.ts';
import { createDecoder, type DecodeImage, wholeHeader } from './images.ts';
import { UnusableFile } from '../common/unusable-files.ts';
import { scaleInto } from './resize.ts';

/**
 * The images that a network takes as its input, as the image field of its recipe describes them.
 */
export interface PictureSpec {
  /**
   * Shape of the network's input: [height, width, channels], with 1 or 3 channels. Images of other
   * sizes are scaled.
   */
  readonly shape: readonly number[];
  /** The numbers that stand for black and white in the network's input. */
  readonly range: readonly [number, number];
  /**
   * Whether images were cropped in training. Default false: `--picture-size WIDTHxHEIGHT` stretched
   * them.
   */
  readonly isCropped?: boolean;
}

const decoders = new Map<ImageFormat, Promise<DecodeImage>>();

/**
 * Reads the file of an image as the input of a network: its pixels, row by row. `file` is its path,
 * or its bytes. Throws `data-invalid`.
 *
 * @example
 * import { loadTensorFlow, readPicture } from 'lockstep';
 *
 * const tf = await loadTensorFlow();
 * const pixels = await readPicture('photo.jpg', {
 *   shape: [48, 48, 3],
 *   range: [0, 1],
 *   isCropped: true,
 * });
 * const batch = tf.tensor(pixels, [1, 48, 48, 3]);
 */
export async function readPicture(
  file: string | Uint8Array,
  spec: PictureSpec,
): Promise<Float32Array> {
  const { shape, range, isCropped = false } = spec;
  const [height = 0, width = 0, channels] = shape;
  if (shape.length !== 3 || !(height > 0 && width > 0) || (channels !== 1 && channels !== 3))
    throw new LockstepError(
      'usage',
      `An image's shape is [height, width, channels], with 1 or 3 channels, not [${shape.join(', ')}].`,
    );
  const pixels = new Uint8Array(elementCount(shape));
  scaleInto(await readImageFile(file), shape, isCropped, pixels);
  return realRows({ range }, pixels);
}

/** Decodes an image's file, by its path or its bytes, upright and on white. Throws `data-invalid`. */
export async function readImageFile(file: string | Uint8Array): Promise<RasterImage> {
  if (typeof file === 'string') return decode(file, readWhole(file, 'readPicture'));
  if (!isUint8Array(file))
    throw new LockstepError(
      'data-invalid',
      'An image must be the path of its file, or its bytes in a Buffer or Uint8Array.',
    );
  return decode('The image', file).catch((cause: unknown) => {
    if (!(cause instanceof UnusableFile)) throw cause;
    const sentence = `The ${file.length} bytes that were given as an image cannot be used: ${cause.problem}. Give the whole content of an image file.`;
    throw new LockstepError('data-invalid', sentence, { cause });
  });
}

async function decode(name: string, bytes: Uint8Array): Promise<RasterImage> {
  const { format } = wholeHeader(name, bytes);
  if (!decoders.has(format)) decoders.set(format, createDecoder([format]));
  return (await decoders.get(format)!)(name, bytes);
}

/**
 * Reads the width and height of an image in pixels, as it is shown: after EXIF's rotation. Throws
 * `data-invalid`.
 *
 * @example
 * const { width, height } = await readImageSize('photo.jpg');
 */
export async function readImageSize(
  path: string,
): Promise<{ readonly width: number; readonly height: number }> {
  const { width, height } = wholeHeader(path, readWhole(path, 'readPicture'));
  return { width, height };
}
