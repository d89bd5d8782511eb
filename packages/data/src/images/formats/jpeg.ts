/** JPEG, decoded and encoded by MozJPEG. */
import {
  type ImageData,
  loadCodec,
  type ImageFormat,
  type ImageHeader,
  imageOf,
  type RasterImage,
} from './format.ts';
import { exifOrientation, uprightSize } from './orientation.ts';

/**
 * Matches warnings of MozJPEG about files whose pixels are complete. It reports only the first
 * warning of a file.
 */
const harmless =
  /extraneous bytes before marker|unknown JFIF revision|Invalid SOS parameters|Unknown Adobe color transform/;

export const jpeg: ImageFormat = {
  ending: 'jpg',
  signature: /^\xff\xd8/,
  isOpaque: true,
  header: (bytes) => frameOf(bytes)?.header,
  looksIntact: (_, end) => end.readUInt16BE(end.length - 2) === 0xffd9,
  async load() {
    let complaint: string | undefined;
    const codec = await loadCodec<{ decode(bytes: Uint8Array, turnsUpright: boolean): ImageData }>(
      '@jsquash/jpeg/codec/dec/mozjpeg_dec',
      (line) => (complaint ??= line),
    );
    return (bytes, { orientation }) => {
      complaint = undefined;
      let decoded: ImageData;
      try {
        decoded = codec.decode(bytes, orientation > 1);
      } catch (cause) {
        throw new Error(complaint ?? (cause as Error).message, { cause });
      }
      if (complaint !== undefined && harmless.test(complaint))
        complaint = hasEnd(bytes) ? undefined : 'Premature end of JPEG file';
      if (complaint !== undefined) throw new Error(complaint);
      return imageOf(decoded);
    };
  },
};

interface Encoder {
  encode(rgba: RasterImage['rgba'], width: number, height: number, options: object): Uint8Array;
}
let encoder: Promise<Encoder> | undefined;

/** Quality 95 with colours at full resolution. The codec needs every one of these options. */
const encoding = {
  quality: 95,
  chroma_quality: 95,
  separate_chroma_quality: false,
  auto_subsample: false,
  chroma_subsample: 1,
  color_space: 3,
  quant_table: 3,
  baseline: true,
  arithmetic: false,
  progressive: false,
  optimize_coding: true,
  smoothing: 0,
  trellis_multipass: false,
  trellis_opt_zero: false,
  trellis_opt_table: false,
  trellis_loops: 1,
};

export async function encodeJpeg({ rgba, width, height }: RasterImage): Promise<Uint8Array> {
  encoder ??= loadCodec<Encoder>('@jsquash/jpeg/codec/enc/mozjpeg_enc');
  return (await encoder).encode(rgba, width, height, encoding);
}

/**
 * Whether a file has the marker of the image's end. Markers before the frame belong to previews.
 */
const hasEnd = (bytes: Buffer): boolean =>
  bytes.includes(Buffer.of(0xff, 0xd9), frameOf(bytes)!.offset);

/**
 * Reads the segments up to the frame header (ITU T.81, B.2.2), whose marker is FF C0 to FF CF,
 * apart from C4, C8 and CC.
 */
function frameOf(
  bytes: Buffer,
): { readonly header: ImageHeader; readonly offset: number } | undefined {
  let orientation = 1;
  for (let at = 2; at + 10 <= bytes.length;) {
    const marker = bytes[at + 1]!;
    // Decoders skip bytes between segments, too.
    if (bytes[at] !== 0xff || marker === 0xff || marker === 0) {
      at += 1;
      continue;
    }
    const end = at + 2 + bytes.readUInt16BE(at + 2);
    if (marker >= 0xc0 && marker <= 0xcf && ![0xc4, 0xc8, 0xcc].includes(marker)) {
      const height = bytes.readUInt16BE(at + 5);
      const width = bytes.readUInt16BE(at + 7);
      const colours = bytes[at + 9];
      if (colours === 4)
        throw new Error(
          'it is a CMYK JPEG, for printing; ImageMagick converts it: mogrify -colorspace sRGB FILE',
        );
      return {
        header: { ...uprightSize(width, height, orientation), isGrey: colours === 1, orientation },
        offset: at,
      };
    }
    if (marker === 0xe1 && bytes.toString('latin1', at + 4, at + 10) === 'Exif\0\0')
      orientation = exifOrientation(bytes.subarray(at + 10, end)) ?? orientation;
    at = end;
  }
  return undefined;
}
