/** Reads the header of each image of a split, and sums them up. */
import { readPart, readWhole } from '../common/data-file.ts';
import { grouped, type ListedFile } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { collecting } from '../common/unusable-files.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import type { Extent } from './formats/format.ts';
import { type FileHeader, isAnimated, imageHeader, isTurnedPng, wholeHeader } from './images.ts';

/** The facts about all images that a reader needs before it decodes one. Plain JSON. */
export interface HeaderSummary {
  /** Each size that occurs, with the number of its images, and the first of them. */
  readonly sizes: readonly (Extent & { readonly count: number; readonly path: string })[];
  readonly areGrey: boolean;
  /** The usual endings of the formats that occur. */
  readonly formats: readonly string[];
  /** The number of images that are animations. */
  readonly animated: number;
  readonly hasTurnedPng: boolean;
}

export interface ImageFile extends FileHeader {
  readonly path: string;
  readonly isAnimated: boolean;
  /** Whether the file shows no sign of damage, as far as that can be told without decoding it. */
  readonly looksIntact: boolean;
}

/** Reads the headers of a split, and adds the files that have none to `problems`. */
export function readHeaders(
  { files }: Pick<SampleSet, 'files'>,
  problems: Map<string, string>,
  listings?: Listings,
): ImageFile[] {
  const read = ({ path, size }: ListedFile): ImageFile => {
    const first = readStart(path);
    const isWhole = size <= first.length;
    const last = isWhole ? first : readPart(path, end, size - end.length);
    const early = imageHeader(path, first);
    const header =
      early === undefined || (!isWhole && early.format.hasHeaderAtEnd?.(last) === true)
        ? wholeHeader(path, readWhole(path))
        : early;
    const looksIntact = header.format.looksIntact?.(first, last, size) === true;
    return { ...header, path, isAnimated: isAnimated(first), looksIntact };
  };
  const readOnce = (file: ListedFile): ImageFile =>
    listings?.once(['header', file.path], () => read(file)) ?? read(file);
  return files.flatMap((file) => collecting(problems, () => readOnce(file)) ?? []);
}

export function summarizeHeaders(headers: readonly ImageFile[]): HeaderSummary {
  const bySize = [...grouped(headers, ({ width, height }) => `${width}x${height}`).values()];
  return {
    sizes: bySize.map((all) => ({
      width: all[0]!.width,
      height: all[0]!.height,
      count: all.length,
      path: all[0]!.path,
    })),
    areGrey: headers.every(({ isGrey }) => isGrey),
    formats: [...new Set(headers.map(({ format }) => format.ending))],
    animated: headers.filter((header) => header.isAnimated).length,
    hasTurnedPng: headers.some(isTurnedPng),
  };
}

/**
 * The number of bytes that are read first to find an image's header. Almost all headers are
 * shorter.
 */
const headerBytes = 65_536;
/** Two buffers serve all files, since there may be a million. */
const start = Buffer.alloc(headerBytes);
const end = Buffer.alloc(16_384);

/** The first bytes of a file, until the next call. Throws `data-invalid`. */
export const readStart = (path: string): Buffer => readPart(path, start, 0);
