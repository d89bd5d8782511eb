/**
 * Files of images as a data set of the field `image`, also of `label` and `caption` if there are
 * classes and captions.
 */
import {
  type Dataset,
  distinguished,
  type Field,
  fieldBytes,
  type PixelImage,
} from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { checkedField } from '../common/file-dataset.ts';
import type { Listings } from '../common/listings.ts';
import { shortList } from '../common/refuse-data.ts';
import {
  checkStillUsable,
  describeUnusable,
  namesOfUnusable,
  refuseUnusable,
} from '../common/unusable-files.ts';
import { counted } from '../common/wording.ts';
import { type SampleSet, type SampleSets, withoutFiles } from '../layouts/sample-set.ts';
import type { ImagesSpec } from '../specs/images.ts';
import { privateVocabularyOf, readsCaptions, withCaptions } from './caption-field.ts';
import { hashImages } from './hash-images.ts';
import { type HeaderSummary, readHeaders, summarizeHeaders } from './headers.ts';
import {
  createDecoder,
  type DecodedImage,
  type DecodeImage,
  formatWithEnding,
  turnedPngs,
} from './images.ts';
import { commonSize } from './image-size.ts';
import { withLabels } from './label-field.ts';
import { type CachedImage, createPixelCache, type PixelCache } from './pixel-cache.ts';
import { scaleInto } from './resize.ts';

/** The images of both splits that a spec reads. Plain JSON. */
export interface ImageSets extends SampleSets {
  readonly trainingHeaders: HeaderSummary;
}

/**
 * Leaves out the images that a spec names, and reads the headers of the training split. Throws
 * `data-invalid` if one of its images has been damaged since.
 */
export function selectImages(spec: ImagesSpec, all: SampleSets, listings: Listings): ImageSets {
  const leftOut = namesOfUnusable(spec.unusable);
  const sets = withoutFiles(all, (_, name) => leftOut.has(name));
  const problems = new Map<string, string>();
  const headers = readHeaders(sets.train, problems, listings);
  checkStillUsable(problems, sets.train, spec.unusable, 'image');
  return { ...sets, trainingHeaders: summarizeHeaders(headers) };
}

/**
 * Version of how images are decoded, as a part of a data set's stamp: to be raised when the same
 * files give other pixels than before.
 */
const decoding = 'reading 3';

/**
 * Opens a split. The training split decides the words of captions, and the colours. `excluded`:
 * the user's `--exclude`, for advice on damaged images.
 */
export async function openImages(
  spec: ImagesSpec,
  set: SampleSet,
  { train, trainingHeaders }: ImageSets,
  request: Pick<DataRequest, 'isPrivate' | 'recipe'>,
  excluded: string | undefined,
): Promise<Dataset> {
  const { directory, files } = set;
  const classes = set.labels?.classes;
  const headers = set === train ? trainingHeaders : testHeadersOf(set, excluded);
  const isGrey = trainingHeaders.areGrey && headers.areGrey;
  const { image, isCropped, variant, notes } = scalingOf(spec, headers, isGrey);
  const decode = await createDecoder(headers.formats.map(formatWithEnding));
  const cache = await createPixelCache({
    count: files.length,
    filePixels: headers.sizes.reduce((sum, each) => sum + each.count * each.width * each.height, 0),
    bytes: files.length * fieldBytes(image),
  });
  const { read, decodeAnew } = createImageReader(set, { image, isCropped }, decode, cache);
  const images: Dataset = {
    source: `images in ${directory}${classes === undefined ? '' : ` (${classes.length} classes: ${shortList(classes)})`}`,
    decisions: describeUnusable(spec.unusable, 'image'),
    notes: [
      ...set.notes,
      ...onAnimations(headers.animated, files.length),
      ...notes,
      ...cache.notes,
    ],
    ...(spec.isSizeChosen === true && { pictureSize: String(spec.size!.width) }),
    count: files.length,
    fields: [image],
    isResident: false,
    nameOf: (id) => set.prefix + files[id]!.name,
    fileOf: (id) => files[id]!,
    stamp: [
      decoding,
      directory,
      image.shape.join(),
      ...variant,
      ...files.map((file) => `${file.name} ${file.stamp}`),
    ].join('\n'),
    computeSha256: (logLine) =>
      hashImages(set, [image.shape.join(), ...variant].join(' '), decodeAnew, excluded, logLine),
    read(name, ids, out) {
      checkedField({ fields: [image], count: files.length }, name, ids, out);
      const bytes = fieldBytes(image);
      ids.forEach((id, row) => out.set(read(id), row * bytes));
    },
    close() {},
  };
  const labelled = withLabels(
    headers.hasTurnedPng ? distinguished(images, turnedPngs) : images,
    set,
  );
  return readsCaptions(request)
    ? withCaptions(labelled, set, train, privateVocabularyOf(request))
    : labelled;
}

/** Throws `data-invalid`, naming all images that cannot be used. */
function testHeadersOf(set: SampleSet, excluded: string | undefined): HeaderSummary {
  const problems = new Map<string, string>();
  const headers = readHeaders(set, problems);
  refuseUnusable(problems, set, 'image', excluded);
  return summarizeHeaders(headers);
}

interface Scaling {
  readonly image: Field;
  readonly isCropped: boolean;
  /** What is lost of the images, as a part of the stamp and the SHA-256. */
  readonly variant: readonly string[];
  readonly notes: readonly string[];
}

function scalingOf(spec: ImagesSpec, { sizes }: HeaderSummary, isGrey: boolean): Scaling {
  const { width, height, isCropped, channels = isGrey ? 1 : 3 } = spec.size ?? commonSize(sizes);
  const changes: string[] = [];
  const notes: string[] = [];
  if (isCropped && sizes.some((each) => each.width !== width || each.height !== height)) {
    changes.push('cropped');
    const advice = spec.isSizeChosen === true ? ` (--picture-size ${width})` : '';
    notes.push(`Images are cropped in the middle and scaled to ${width} x ${height}${advice}.`);
  }
  if (channels === 1 && !isGrey) changes.push('in grey');
  const image: Field = { name: 'image', shape: [height, width, channels], dtype: 'uint8' };
  return { image, isCropped, variant: changes.length === 0 ? [] : [changes.join(', ')], notes };
}

function onAnimations(animated: number, all: number): string[] {
  const which = `${animated.toLocaleString('en')} of ${counted(all, 'image')} ${animated === 1 ? 'is' : 'are'} animated`;
  return animated === 0
    ? []
    : [`${which}: only the first frame is read. --recipe video learns the motion.`];
}

interface ImageReader {
  /** Returns the scaled pixels of an image. */
  readonly read: (id: number) => Uint8Array;
  /** Decodes and caches an image. Returns whether it was turned or laid over white. */
  readonly decodeAnew: (id: number, content: Buffer) => boolean;
}

function createImageReader(
  { files }: SampleSet,
  { image, isCropped }: Pick<Scaling, 'image' | 'isCropped'>,
  decode: DecodeImage,
  cache: PixelCache,
): ImageReader {
  const [height, width, channels] = image.shape as [number, number, number];
  const variant = JSON.stringify([decoding, image.shape, isCropped]);
  /** The image that `decodeAnew` holds. The cache keeps its callbacks, which must not hold one. */
  let current: DecodedImage | undefined;
  const decoderOf =
    (id: number) =>
    (content: Buffer): PixelImage => {
      const pixels = new Uint8Array(fieldBytes(image));
      scaleInto(current ?? decode(files[id]!.path, content), image.shape, isCropped, pixels);
      return { width, height, channels, pixels };
    };
  const open = (id: number, content?: Buffer): CachedImage =>
    cache.open(files[id]!.path, variant, decoderOf(id), content);
  return {
    read: (id) => open(id).read().pixels,
    decodeAnew(id, content) {
      current = decode(files[id]!.path, content);
      try {
        open(id, content);
        return current.isAdjusted;
      } finally {
        current = undefined;
      }
    },
  };
}
