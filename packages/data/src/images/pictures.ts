/** Decodes PNG and JPEG files, upright and on white, to the same bits on all machines: native decoders would differ. */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { PNG } from 'pngjs';
import { isPng, pictureHeader } from './picture-header.ts';
import { UnusablePicture } from './unusable-pictures.ts';

export interface Picture {
  readonly width: number;
  readonly height: number;
  /** The pixels, in four bytes each: red, green, blue, and one without meaning. */
  readonly rgba: Uint8Array | Uint8ClampedArray;
}

export interface DecodedPicture extends Picture {
  /** Whether the image was rotated, or laid over white. */
  readonly isAdjusted: boolean;
}

/** Decodes the bytes of a PNG or JPEG file. Throws `data-invalid`, naming `path`. */
export type DecodePicture = (path: string, bytes: Uint8Array) => DecodedPicture;

interface JpegModule {
  decode(bytes: Uint8Array, preserveOrientation: boolean): { width: number; height: number; data: Uint8ClampedArray } | null;
}

/** Matches warnings of MozJPEG about files whose pixels are complete. It reports only the first warning of a file. */
const harmless = /extraneous bytes before marker|unknown JFIF revision|Invalid SOS parameters|Unknown Adobe color transform/;

export async function createDecoder(): Promise<DecodePicture> {
  let complaint: string | undefined;
  const jpeg = await loadJpegModule((line) => (complaint ??= line));
  const decodeJpeg = (path: string, bytes: Uint8Array): DecodedPicture => {
    const header = pictureHeader(path, bytes);
    const decoded = jpeg.decode(bytes, header?.isTurned ?? false);
    if (complaint !== undefined && harmless.test(complaint))
      complaint = hasEnd(bytes, header?.frame ?? 0) ? undefined : 'Premature end of JPEG file';
    if (decoded === null || complaint !== undefined) throw new Error(complaint ?? 'it cannot be decoded');
    return { width: decoded.width, height: decoded.height, rgba: decoded.data, isAdjusted: header?.isTurned ?? false };
  };
  return (path, bytes) => {
    complaint = undefined;
    try {
      return isPng(bytes) ? decodePng(bytes) : decodeJpeg(path, bytes);
    } catch (cause) {
      if (cause instanceof UnusablePicture) throw cause;
      throw new UnusablePicture(path, complaint ?? (cause as Error).message, cause);
    }
  };
}

/** Whether a JPEG file has the marker of the image's end. Markers before the frame belong to previews. */
function hasEnd(bytes: Uint8Array, frame: number): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(Buffer.of(0xff, 0xd9), frame);
}

function decodePng(bytes: Uint8Array): DecodedPicture {
  const { width, height, data } = PNG.sync.read(upToEnd(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)));
  return { width, height, rgba: data, isAdjusted: layOverWhite(data) };
}

/** Removes the bytes that some programs append to a PNG, since the decoder refuses them. Throws if the file is cut off. */
function upToEnd(png: Buffer): Buffer {
  for (let at = 8; at + 12 <= png.length;) {
    const isEnd = png.toString('latin1', at + 4, at + 8) === 'IEND';
    at += 12 + png.readUInt32BE(at);
    if (isEnd) return png.subarray(0, at);
  }
  throw new Error('the file ends before its picture does');
}

/** Puts the image on a white background, in place. Returns whether any pixel has changed. */
function layOverWhite(rgba: Uint8Array): boolean {
  let isChanged = false;
  for (let pixel = 0; pixel < rgba.length; pixel += 4) {
    const alpha = rgba[pixel + 3]!;
    if (alpha === 255) continue;
    for (let at = pixel; at < pixel + 3; at += 1) {
      const level = rgba[at]!;
      rgba[at] = Math.floor((level * alpha + 255 * (255 - alpha) + 127) / 255);
      isChanged ||= rgba[at] !== level;
    }
  }
  return isChanged;
}

/** Replaces red, green and blue by their brightness (ITU-R BT.601), in place and in whole numbers. Grey pixels do not change. */
export function toGrey(rgba: Picture['rgba']): void {
  for (let at = 0; at < rgba.length; at += 4)
    rgba[at] = rgba[at + 1] = rgba[at + 2] = Math.floor((299 * rgba[at]! + 587 * rgba[at + 1]! + 114 * rgba[at + 2]! + 500) / 1000);
}

async function loadJpegModule(complain: (line: string) => void): Promise<JpegModule> {
  const wasm = createRequire(import.meta.url).resolve('@jsquash/jpeg/codec/dec/mozjpeg_dec.wasm');
  const { default: create } = await import('@jsquash/jpeg/codec/dec/mozjpeg_dec.js');
  return (create as (options: object) => Promise<JpegModule>)({ noInitialRun: true, printErr: complain, wasmBinary: await readFile(wasm) });
}
