/**
 * Reads a YUV4MPEG2 stream of 8-bit 4:2:0 as RGB images. Sums are whole numbers and the rest is
 * plain float64, so bits are equal everywhere.
 */
import { constants } from 'node:buffer';
import type { Extent, RasterImage } from '../../images/formats/format.ts';
import { UnusableSource } from '../medium.ts';

export interface Conversion {
  /** The size in which frames are shown. It differs from the stream's if pixels are not square. */
  readonly size: Extent;
  /** The size to which the images will be scaled. */
  readonly least: Extent;
  /** As ffprobe names it. */
  readonly colourSpace: string;
}

/**
 * Images keep this many pixels for each side of a final one. Averaging the planes first saves
 * converting millions of pixels.
 */
const oversampling = 4;
const frameMark = 'FRAME\n';
/**
 * The shares of red and blue in the brightness. Films that name none get those of BT.601, as in
 * ffmpeg.
 */
const bt601 = [0.299, 0.114] as const;
const shares: Readonly<Record<string, readonly [number, number]>> = {
  bt709: [0.2126, 0.0722],
  bt2020nc: [0.2627, 0.0593],
};

interface Layout extends Extent {
  readonly isFullRange: boolean;
  /** A frame with its mark. It is filled again for each. */
  readonly frame: Buffer;
}

/** Holds one frame at a time. Throws `UnusableSource`. */
export async function* imagesIn(
  stream: AsyncIterable<Buffer>,
  conversion: Conversion,
): AsyncGenerator<RasterImage> {
  let header = '';
  let filled = 0;
  let layout: Layout | undefined;
  for await (const chunk of stream) {
    let at = 0;
    if (layout === undefined) {
      at = chunk.indexOf('\n') + 1 || chunk.length;
      header += chunk.toString('latin1', 0, at);
      if (!header.endsWith('\n')) continue;
      layout = layoutOf(header);
    }
    while (at < chunk.length) {
      const copied = chunk.copy(layout.frame, filled, at);
      at += copied;
      filled = (filled + copied) % layout.frame.length;
      if (filled === 0) yield converted(layout, conversion);
    }
  }
  if (filled > 0) throw new UnusableSource('its last frame is cut off');
}

function layoutOf(header: string): Layout {
  const [width, height] = [/ W(\d+)/, / H(\d+)/].map((pattern) =>
    Number(pattern.exec(header)?.[1]),
  ) as [number, number];
  const bytes =
    frameMark.length + width * height + 2 * Math.ceil(width / 2) * Math.ceil(height / 2);
  if (!(width > 0 && height > 0 && bytes <= constants.MAX_LENGTH))
    throw new UnusableSource('ffmpeg has given its frames no size that can be read');
  return {
    width,
    height,
    isFullRange: header.includes('XCOLORRANGE=FULL'),
    frame: Buffer.alloc(bytes),
  };
}

function converted(
  { width, height, isFullRange, frame }: Layout,
  { size, least, colourSpace }: Conversion,
): RasterImage {
  const factor = Math.max(
    1,
    Math.floor(Math.min(size.width / least.width, size.height / least.height) / oversampling),
  );
  const to = { width: Math.round(size.width / factor), height: Math.round(size.height / factor) };
  const half = { width: Math.ceil(width / 2), height: Math.ceil(height / 2) };
  const planes = frame.subarray(frameMark.length);
  const lumas = averaged(planes, { width, height }, to);
  const blues = averaged(planes.subarray(width * height), half, to);
  const reds = averaged(planes.subarray(width * height + half.width * half.height), half, to);
  const [ofRed, ofBlue] = shares[colourSpace] ?? bt601;
  const [black, lumaScale, chromaScale] = isFullRange ? [0, 1, 1] : [16, 255 / 219, 255 / 224];
  const rgba = new Uint8ClampedArray(4 * lumas.length).fill(255);
  for (let at = 0; at < lumas.length; at += 1) {
    const luma = (lumas[at]! - black) * lumaScale;
    const red = 2 * (1 - ofRed) * (reds[at]! - 128) * chromaScale;
    const blue = 2 * (1 - ofBlue) * (blues[at]! - 128) * chromaScale;
    rgba[4 * at] = luma + red;
    rgba[4 * at + 1] = luma - (ofRed * red + ofBlue * blue) / (1 - ofRed - ofBlue);
    rgba[4 * at + 2] = luma + blue;
  }
  return { ...to, rgba };
}

/** The mean of the pixels of a plane that each pixel of another size covers, or the nearest one. */
function averaged(plane: Uint8Array, from: Extent, to: Extent): Float64Array {
  const means = new Float64Array(to.width * to.height);
  for (let y = 0; y < to.height; y += 1) {
    const top = Math.floor((y * from.height) / to.height);
    const bottom = Math.max(top + 1, Math.floor(((y + 1) * from.height) / to.height));
    for (let x = 0; x < to.width; x += 1) {
      const left = Math.floor((x * from.width) / to.width);
      const right = Math.max(left + 1, Math.floor(((x + 1) * from.width) / to.width));
      let sum = 0;
      for (let row = top * from.width; row < bottom * from.width; row += from.width)
        for (let at = row + left; at < row + right; at += 1) sum += plane[at]!;
      means[y * to.width + x] = sum / ((bottom - top) * (right - left));
    }
  }
  return means;
}
