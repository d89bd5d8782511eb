/**
 * Files of images as a data set of the field `image`, also of `label` and `caption` if there are
 * classes and captions.
 */
import { createHash } from 'node:crypto';
import { maximumResidentBytes } from '../common/data-file.ts';
import { type Dataset, type Field, fieldBytes } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { shortList } from '../common/refuse-data.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { counted } from '../common/wording.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import { withCaptions } from './caption-field.ts';
import { keeps } from '../common/former-rules.ts';
import { type HeaderSummary, readWhole, summarizeHeaders } from './headers.ts';
import { withLabels } from './label-field.ts';
import { commonSize, type PictureSize, sizeChosen } from './picture-size.ts';
import { createDecoder, type DecodePicture, formatWithEnding } from './pictures.ts';
import { scaleInto } from './resize.ts';
import { collecting, refuseUnusable } from '../common/unusable-files.ts';

interface PictureOptions {
  /**
   * The size to which images are scaled. Without it, one is chosen, or all images must have the
   * same.
   */
  readonly size?: PictureSize | undefined;
  /**
   * The longest side of the size that is chosen for images of several sizes, in pixels. Undefined:
   * no size is chosen.
   */
  readonly largest?: number | undefined;
  readonly trainingHeaders: HeaderSummary;
  readonly readsCaptions: boolean;
  readonly understood?: DataDecisions | undefined;
}

/**
 * Version of how images are decoded, as a part of a data set's stamp: to be raised when the same
 * files give other pixels than before.
 */
const decoding = 'reading 2';
/**
 * Text added to what is hashed for each image that is turned upright or laid over white, since
 * earlier versions did neither.
 */
const adjusted = 'upright, on white\n';

/**
 * Opens a split. `training`, the training split, decides the words of captions, the colours and the
 * chosen size.
 */
export async function openPictures(
  set: SampleSet,
  training: SampleSet,
  { size, largest, trainingHeaders: ofTraining, readsCaptions, understood }: PictureOptions,
): Promise<Dataset> {
  const { directory, files } = set;
  const classes = set.labels?.classes;
  const asStored = keeps(understood, 'readsPixelsAsStored');
  const headers = set === training ? ofTraining : summarizeHeaders(set, understood);
  const eachSize = () =>
    ofTraining.sizes.flatMap((each) => Array.from({ length: each.count }, () => each));
  const chosen =
    size === undefined && largest !== undefined ? sizeChosen(eachSize(), largest) : undefined;
  const { width, height, isCropped, channels: given } = size ?? chosen ?? commonSize(headers.sizes);
  const isGrey = ofTraining.areGrey && headers.areGrey;
  const channels = given ?? (isGrey ? 1 : 3);
  const image: Field = { name: 'image', shape: [height, width, channels], dtype: 'uint8' };
  const read = createImageReader(
    set,
    image,
    isCropped,
    await createDecoder(headers.formats.map(formatWithEnding), asStored),
  );
  const notes = [...set.notes, ...onAnimations(headers.animated, files.length)];
  // Part of the stamp and the SHA-256.
  const changes: string[] = [];
  if (
    isCropped &&
    headers.sizes.some((header) => header.width !== width || header.height !== height)
  ) {
    changes.push('cropped');
    const advice = chosen === undefined ? '' : ` (--picture-size ${width})`;
    notes.push(`Images are cropped in the middle and scaled to ${width} x ${height}${advice}.`);
  }
  if (channels === 1 && !isGrey) changes.push('in grey');
  const variant = changes.length === 0 ? [] : [changes.join(', ')];
  const pictures: Dataset = {
    source: `images in ${directory}${classes === undefined ? '' : ` (${classes.length} classes: ${shortList(classes)})`}`,
    notes,
    ...(chosen && { pictureSize: String(width) }),
    count: files.length,
    fields: [image],
    isResident: false,
    nameOf: (id) => set.prefix + files[id]!.name,
    stamp: [
      asStored ? 'as stored' : decoding,
      directory,
      image.shape.join(),
      ...variant,
      ...files.map((file) => `${file.name} ${file.size} ${file.mtimeMs}`),
    ].join('\n'),
    computeSha256: (say) =>
      hashPictures(set, image, [image.shape.join(), ...variant].join(' '), read, say),
    read(name, ids, out) {
      checkedField({ fields: [image], count: files.length }, name, ids, out);
      const bytes = fieldBytes(image);
      ids.forEach((id, row) => read(id, out.subarray(row * bytes, (row + 1) * bytes)));
    },
    close() {},
  };
  const labelled = withLabels(pictures, set);
  return readsCaptions ? withCaptions(labelled, set, training) : labelled;
}

function onAnimations(animated: number, all: number): string[] {
  const which = `${animated.toLocaleString('en')} of ${counted(all, 'image')} ${animated === 1 ? 'is' : 'are'} animated`;
  return animated === 0
    ? []
    : [`${which}: only the first frame is read. --recipe video learns the motion.`];
}

/** Time between sentences on the progress. A thousand photos take minutes. */
const progressMs = 10_000;

/**
 * Computes the SHA-256 of the images. Also decodes all of them, so that damage deep within a file
 * is found before the training.
 */
function hashPictures(
  set: SampleSet,
  image: Field,
  variant: string,
  read: ReadImage,
  say?: (sentence: string) => void,
): string {
  const hash = createHash('sha256').update(`${variant}\n`);
  const out = new Uint8Array(fieldBytes(image));
  const problems = new Map<string, string>();
  let toldAt = performance.now();
  const { files } = set;
  files.forEach(({ name, path }, id) => {
    hash.update(`${name}\n`).update(readWhole(path));
    if (collecting(problems, () => read(id, out)) === true) hash.update(adjusted);
    if (performance.now() - toldAt < progressMs) return;
    toldAt = performance.now();
    say?.(`Read ${(id + 1).toLocaleString('en')} of ${files.length.toLocaleString('en')} images.`);
  });
  refuseUnusable(problems, set, 'image');
  return hash.digest('hex');
}

/**
 * Decodes an image and writes its scaled pixels to `out`. Returns whether it was turned or laid
 * over white.
 */
type ReadImage = (id: number, out: Uint8Array) => boolean;

function createImageReader(
  { files }: SampleSet,
  image: Field,
  isCropped: boolean,
  decode: DecodePicture,
): ReadImage {
  // Decoded images are kept if all of them fit into memory.
  const fitsMemory = files.length * fieldBytes(image) <= maximumResidentBytes;
  const decoded = new Map<number, { readonly pixels: Uint8Array; readonly isAdjusted: boolean }>();
  return (id, out) => {
    const known = decoded.get(id);
    if (known !== undefined) {
      out.set(known.pixels);
      return known.isAdjusted;
    }
    const { path } = files[id]!;
    const picture = decode(path, readWhole(path));
    scaleInto(picture, image.shape, isCropped, out);
    if (fitsMemory) decoded.set(id, { pixels: out.slice(), isAdjusted: picture.isAdjusted });
    return picture.isAdjusted;
  };
}
