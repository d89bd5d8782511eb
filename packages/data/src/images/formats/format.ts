/**
 * The interface of an image format. All decoders are WebAssembly or JavaScript: native ones give
 * other bits on other machines.
 */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

export interface Extent {
  readonly width: number;
  readonly height: number;
}

export interface RasterImage extends Extent {
  /** The pixels, in four bytes each: red, green, blue and alpha. */
  readonly rgba: Uint8Array | Uint8ClampedArray;
  /** Of a file that `hasSixteenBits`: its levels before they were rounded to bytes. */
  readonly levels?: LevelRange;
}

/**
 * The least and the greatest of the levels from 1 to 65,534. Black and white do not count, since
 * they often mark missing and saturated pixels.
 */
export interface LevelRange {
  darkest: number;
  brightest: number;
}

export const emptyRange = (): LevelRange => ({ darkest: 65_535, brightest: 0 });

export function includeLevel(range: LevelRange, level: number): void {
  if (level === 0 || level === 65_535) return;
  range.darkest = Math.min(range.darkest, level);
  range.brightest = Math.max(range.brightest, level);
}

/** Its size is that of the upright image. */
export interface ImageHeader extends Extent {
  readonly isGrey: boolean;
  /** Whether its levels go from 0 to 65,535. */
  readonly hasSixteenBits?: boolean;
  /** How the stored pixels are turned upright, from 1 (not at all) to 8, as in EXIF. */
  readonly orientation: number;
}

/** Decodes a file to upright pixels. Throws an Error that says what is wrong with it. */
export type Decode = (bytes: Buffer, header: ImageHeader) => RasterImage;

export interface ImageFormat {
  /** The usual ending of its files' names. */
  readonly ending: string;
  /** Matches the first 32 bytes of a file, as Latin-1. */
  readonly signature: RegExp;
  /** Whether the format has no transparency. */
  readonly isOpaque?: true;
  /**
   * Reads the header from the start of a file. Undefined, or a RangeError, if it is longer. Another
   * Error says why the file is refused.
   */
  header(bytes: Buffer): ImageHeader | undefined;
  /** Whether the last bytes of a file may hold a part of its header, so that all of it is needed. */
  hasHeaderAtEnd?(end: Buffer): boolean;
  /** Whether a file has several frames, judged by its start. Absent for formats that have none. */
  isAnimated?(start: Buffer): boolean;
  /**
   * Whether a file of `size` bytes is complete and undamaged, judged by its first and last bytes.
   * Other files are decoded to find out, and so are all files of a format without this.
   */
  looksIntact?(start: Buffer, end: Buffer, size: number): boolean;
  load(): Promise<Decode>;
}

/** The result of a codec of @jsquash. */
export type ImageData = (Extent & { readonly data: Uint8ClampedArray }) | null | undefined;

export function imageOf(decoded: ImageData): RasterImage {
  if (decoded === null || decoded === undefined) throw new Error('the image cannot be decoded');
  return { width: decoded.width, height: decoded.height, rgba: decoded.data };
}

/**
 * Starts a codec that Emscripten has compiled. `path`: its files in a package, without their
 * endings. `print` gets what it prints.
 */
export async function loadCodec<Codec>(
  path: string,
  print: (line: string) => void = () => {},
): Promise<Codec> {
  const wasmBinary = await readFile(createRequire(import.meta.url).resolve(`${path}.wasm`));
  const file = `${path}.js`;
  const { default: create } = (await import(file)) as {
    default: (options: object) => Promise<Codec>;
  };
  return create({ noInitialRun: true, print, printErr: print, wasmBinary });
}
