/** AVIF, decoded by libavif to 8 bits. Of an animation, the first frame is read. */
import { type ImageData, loadCodec, type ImageFormat, imageOf } from './format.ts';
import { endsWithBox, heifHeader } from './heif-header.ts';
import { turnUpright } from './orientation.ts';

export const avif: ImageFormat = {
  ending: 'avif',
  signature: /^.{4}ftyp(.{4})*avi[fs]/s,
  header: heifHeader,
  looksIntact: endsWithBox,
  async load() {
    const codec = await loadCodec<{ decode(bytes: Uint8Array, bitDepth: 8): ImageData }>(
      '@jsquash/avif/codec/dec/avif_dec',
    );
    return (bytes, { orientation }) => turnUpright(imageOf(codec.decode(bytes, 8)), orientation);
  },
};
