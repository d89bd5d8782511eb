/** A folder of PNG and JPEG files as a data set of the field `image`, also of `label` and `caption` if there are classes and captions. */
import { createHash } from 'node:crypto';
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { withCaptions } from './caption-field.ts';
import { type Captions, findCaptions } from './captions.ts';
import { maximumResidentBytes } from '../common/data-file.ts';
import { type Dataset, type Field, fieldBytes } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { type Listing, listPictures, type PictureFolder } from './picture-folder.ts';
import { pictureHeader, type PictureHeader } from './picture-header.ts';
import { commonSize, type PictureSize, sizeChosen } from './picture-size.ts';
import { createDecoder } from './pictures.ts';
import { numbersIn } from '../common/reading.ts';
import { readingFrom, shortList } from '../common/refuse-data.ts';
import { scaleInto } from './resize.ts';
import { UnusablePicture, UnusablePictures } from './unusable-pictures.ts';

interface PictureOptions {
  /** The size to which images are scaled. Without it, one is chosen, or all images must have the same. */
  readonly size?: PictureSize | undefined;
  /** The longest side of the size that is chosen for images of several sizes, in pixels. Undefined: no size is chosen. */
  readonly largest?: number | undefined;
  /** The folder of the training split, if this is another one. It decides classes, words of captions, colours and the chosen size. */
  readonly training?: string | undefined;
  readonly readsCaptions?: boolean;
  /** Whether folders are no classes, and the images of all are read (`--folders none`). */
  readonly isFlat?: boolean;
}

/** The number of bytes that are read first to find an image's header. Almost all headers are shorter. */
const headerBytes = 65_536;
/** Version of how images are decoded, as a part of a data set's stamp: to be raised when the same files give other pixels than before. */
const decoding = 'reading 2';
/** Text added to what is hashed for each image that is turned upright or laid over white, since earlier versions did neither. */
const adjusted = 'upright, on white\n';

export async function openPictures(
  directory: string,
  { size, largest, training, readsCaptions = false, isFlat = false }: PictureOptions,
): Promise<Dataset> {
  const trained = training === undefined ? undefined : await findPictures(training, readsCaptions, false, { isFlat });
  const found = await findPictures(directory, readsCaptions, true, { classes: trained?.classes, isFlat });
  const { classes, files, headers, captions } = found;
  const { headers: ofTraining, captions: captionsOfTraining } = trained ?? found;
  const chosen = size === undefined && largest !== undefined ? sizeChosen(ofTraining, largest) : undefined;
  const { width, height, isCropped, channels: given } = size ?? chosen ?? commonSize(headers);
  const isGrey = [...ofTraining, ...headers].every((header) => header.isGrey);
  const channels = given ?? (isGrey ? 1 : 3);
  const image: Field = { name: 'image', shape: [height, width, channels], dtype: 'uint8' };
  const label: Field = { name: 'label', shape: [], dtype: 'int32', ...(classes && { names: classes }) };
  const fields = classes === undefined ? [image] : [image, label];
  const read = await createImageReader(found, image, isCropped);
  const notes = [...found.notes];
  const others = found.others.filter((name) => captions?.files.includes(name) !== true);
  if (others.length > 0)
    notes.unshift(
      `Skipped ${others.length === 1 ? 'what is not a picture' : `${others.length} files that are not pictures`}: ${shortList(others)}.`,
    );
  // Part of the stamp and the SHA-256.
  const changes: string[] = [];
  if (isCropped && headers.some((header) => header.width !== width || header.height !== height)) {
    changes.push('cropped');
    const advice = chosen === undefined ? '' : ` (--picture-size ${width})`;
    notes.push(`Pictures are cropped in the middle and scaled to ${width} x ${height}${advice}.`);
  }
  if (channels === 1 && !isGrey) changes.push('in grey');
  const variant = changes.length === 0 ? [] : [changes.join(', ')];
  const pictures: Dataset = {
    source: `pictures in ${directory}${classes === undefined ? '' : ` (${classes.length} classes: ${shortList(classes)})`}`,
    notes,
    ...(chosen && { pictureSize: String(width) }),
    count: files.length,
    fields,
    isResident: false,
    stamp: [decoding, directory, image.shape.join(), ...variant, ...files.map(({ stamp }) => stamp)].join('\n'),
    computeSha256: (say) => hashPictures(found, image, [image.shape.join(), ...variant].join(' '), read, say),
    read(name, ids, out) {
      const field = checkedField({ fields, count: files.length }, name, ids, out);
      if (field === label) return numbersIn('int32', out).set(Array.from(ids, (id) => files[id]!.label));
      const bytes = fieldBytes(image);
      ids.forEach((id, row) => read(id, out.subarray(row * bytes, (row + 1) * bytes)));
    },
    close() {},
  };
  return captions === undefined || captionsOfTraining === undefined ? pictures : withCaptions(pictures, captions, captionsOfTraining);
}

interface FoundPictures extends PictureFolder {
  readonly directory: string;
  readonly headers: readonly (PictureHeader & { readonly path: string })[];
  readonly captions: Captions | undefined;
}

/**
 * Lists the images of a folder and reads their headers. `isOpened`: whether it is the split that is opened, where images outside of the
 * classes are refused.
 */
async function findPictures(directory: string, readsCaptions: boolean, isOpened: boolean, listing: Listing): Promise<FoundPictures> {
  const unusable = new UnusablePictures();
  const folder = await listPictures(directory, isOpened ? unusable : new UnusablePictures(), listing);
  const headers = folder.files.flatMap(({ name }) => {
    const path = join(directory, name);
    return unusable.collect(() => ({ path, ...headerOf(path) })) ?? [];
  });
  unusable.check();
  const captions = readsCaptions ? await findCaptions(directory, folder) : undefined;
  return { ...folder, directory, headers, captions };
}

function headerOf(path: string): PictureHeader {
  const header = pictureHeader(path, readStart(path)) ?? pictureHeader(path, readWhole(path));
  if (header === undefined) throw new UnusablePicture(path, 'its header is truncated or damaged');
  return header;
}

function readStart(path: string): Uint8Array {
  return readingFrom(path, () => {
    const descriptor = openSync(path, 'r');
    try {
      const start = new Uint8Array(headerBytes);
      return start.subarray(0, readSync(descriptor, start, 0, headerBytes, 0));
    } finally {
      closeSync(descriptor);
    }
  });
}

const readWhole = (path: string): Uint8Array => readingFrom(path, () => readFileSync(path));

/** Time between sentences on the progress. A thousand photos take minutes. */
const progressMs = 10_000;

/** Computes the SHA-256 of the images. Also decodes all of them, so that unusable ones are found before the training. */
function hashPictures(
  { directory, files }: FoundPictures,
  image: Field,
  variant: string,
  read: ReadImage,
  say?: (sentence: string) => void,
): string {
  const hash = createHash('sha256').update(`${variant}\n`);
  const out = new Uint8Array(fieldBytes(image));
  const unusable = new UnusablePictures();
  let toldAt = performance.now();
  files.forEach(({ name }, id) => {
    hash.update(`${name}\n`).update(readWhole(join(directory, name)));
    if (unusable.collect(() => read(id, out)) === true) hash.update(adjusted);
    if (performance.now() - toldAt < progressMs) return;
    toldAt = performance.now();
    say?.(`Read ${(id + 1).toLocaleString('en')} of ${files.length.toLocaleString('en')} pictures.`);
  });
  unusable.check();
  return hash.digest('hex');
}

/** Decodes an image and writes its scaled pixels to `out`. Returns whether it was turned or laid over white. */
type ReadImage = (id: number, out: Uint8Array) => boolean;

async function createImageReader({ directory, files }: FoundPictures, image: Field, isCropped: boolean): Promise<ReadImage> {
  const decode = await createDecoder();
  // Decoded images are kept if all of them fit into memory.
  const fitsMemory = files.length * fieldBytes(image) <= maximumResidentBytes;
  const decoded = new Map<number, { readonly pixels: Uint8Array; readonly isAdjusted: boolean }>();
  return (id, out) => {
    const known = decoded.get(id);
    if (known !== undefined) {
      out.set(known.pixels);
      return known.isAdjusted;
    }
    const path = join(directory, files[id]!.name);
    const picture = decode(path, readWhole(path));
    scaleInto(picture, image.shape, isCropped, out);
    if (fitsMemory) decoded.set(id, { pixels: out.slice(), isAdjusted: picture.isAdjusted });
    return picture.isAdjusted;
  };
}
