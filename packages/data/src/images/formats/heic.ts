/**
 * HEIC, decoded and turned upright by libheif. Its licence is the LGPL, so it is an optional
 * dependency, and loaded as it is published.
 */
import { refuseData } from '../../common/refuse-data.ts';
import { type Extent, type ImageFormat, loadCodec, type RasterImage } from './format.ts';
import { endsWithBox, heifHeader } from './heif-header.ts';

/** Functions of libheif return this in place of their result if they fail. */
interface Failure {
  readonly code?: unknown;
  readonly message?: string;
}

interface Channel extends Extent {
  readonly stride: number;
  readonly data: Uint8Array;
}

interface Libheif {
  /** Its memory. This is another array once that has grown. */
  readonly HEAPU8: Uint8Array;
  readonly heif_error_code: { readonly heif_error_Ok: unknown };
  readonly heif_colorspace: { readonly heif_colorspace_RGB: unknown };
  readonly heif_chroma: { readonly heif_chroma_interleaved_RGBA: unknown };
  heif_context_alloc(): object;
  heif_context_free(context: object): void;
  heif_context_read_from_memory(context: object, bytes: Uint8Array): Failure;
  heif_js_context_get_primary_image_handle(context: object): Failure;
  heif_image_handle_release(handle: object): void;
  heif_js_decode_image2(
    handle: object,
    colorspace: unknown,
    chroma: unknown,
  ): Failure & { image: object; channels: readonly Channel[] };
  heif_image_release(image: object): void;
}

export const heic: ImageFormat = {
  ending: 'heic',
  signature: /^.{4}ftyp(hei[cxms]|hev[cxms]|m[is]f1)/s,
  header: heifHeader,
  looksIntact: endsWithBox,
  async load() {
    const libheif = await loadCodec<Libheif>('libheif-js/libheif-wasm/libheif').catch(
      (cause: unknown) =>
        refuseData(
          'HEIC images need the optional package libheif-js, which is not installed. Install it (npm install --include=optional), or convert them with ImageMagick: mogrify -format png FILE',
          cause,
        ),
    );
    // Where a file is damaged, libheif reports nothing, and returns what earlier images have left in
    // its memory. So each image begins with the same memory.
    const initialMemory = libheif.HEAPU8.slice();
    return (bytes) => {
      libheif.HEAPU8.set(initialMemory);
      libheif.HEAPU8.fill(0, initialMemory.length);
      return decode(libheif, bytes);
    };
  },
};

function decode(libheif: Libheif, bytes: Uint8Array): RasterImage {
  const checked = <Result extends Failure>(result: Result): Result => {
    if (result.code === undefined || result.code === libheif.heif_error_code.heif_error_Ok)
      return result;
    throw new Error(result.message?.trim() ?? 'the image cannot be decoded');
  };
  const context = libheif.heif_context_alloc();
  let handle: object | undefined;
  try {
    checked(libheif.heif_context_read_from_memory(context, bytes));
    handle = checked(libheif.heif_js_context_get_primary_image_handle(context));
    const { heif_colorspace: colorspaces, heif_chroma: chromas } = libheif;
    const decoded = checked(
      libheif.heif_js_decode_image2(
        handle,
        colorspaces.heif_colorspace_RGB,
        chromas.heif_chroma_interleaved_RGBA,
      ),
    );
    const { width, height, stride, data } = decoded.channels[0]!;
    const rgba = new Uint8Array(width * height * 4);
    for (let y = 0; y < height; y += 1)
      rgba.set(data.subarray(y * stride, y * stride + width * 4), y * width * 4);
    libheif.heif_image_release(decoded.image);
    return { width, height, rgba };
  } finally {
    if (handle !== undefined) libheif.heif_image_handle_release(handle);
    libheif.heif_context_free(context);
  }
}
