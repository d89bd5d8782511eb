/** Reads the header of each image of a split, and sums them up. */
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { grouped } from '../common/file-list.ts';
import { keeps } from '../common/former-rules.ts';
import { readingFrom } from '../common/refuse-data.ts';
import type { DataDecisions } from '../common/understanding.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import {
  type FileHeader,
  isAnimated,
  pictureHeader,
  storedHeader,
  wholeHeader,
} from './pictures.ts';
import { UnusableFiles } from '../common/unusable-files.ts';

/** What a reader must know of all images before it decodes one. Plain JSON. */
export interface HeaderSummary {
  /** Each size that occurs, with the number of its images, and the first of them. */
  readonly sizes: readonly {
    readonly width: number;
    readonly height: number;
    readonly count: number;
    readonly path: string;
  }[];
  readonly areGrey: boolean;
  /** The usual endings of the formats that occur. */
  readonly formats: readonly string[];
  /** The number of images that are animations. */
  readonly animated: number;
}

/** Throws `data-invalid`, naming all images that cannot be used. */
export function summarizeHeaders(
  set: SampleSet,
  understood: DataDecisions | undefined,
): HeaderSummary {
  const unusable = new UnusableFiles();
  let animated = 0;
  const headerOf = (path: string): FileHeader => {
    const first = readStart(path);
    if (isAnimated(first)) animated += 1;
    return pictureHeader(path, first) ?? wholeHeader(path, readWhole(path));
  };
  const upright = set.files.flatMap(
    ({ path }) => unusable.collect(() => ({ path, ...headerOf(path) })) ?? [],
  );
  unusable.check(set);
  const headers = keeps(understood, 'readsPixelsAsStored') ? upright.map(storedHeader) : upright;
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
    animated,
  };
}

/**
 * The number of bytes that are read first to find an image's header. Almost all headers are
 * shorter.
 */
const headerBytes = 65_536;
/** One buffer serves all headers, since there may be a million. */
const start = new Uint8Array(headerBytes);

/** The first bytes of a file, until the next call. Throws `data-invalid`. */
export function readStart(path: string): Uint8Array {
  return readingFrom(path, () => {
    const descriptor = openSync(path, 'r');
    try {
      return start.subarray(0, readSync(descriptor, start, 0, headerBytes, 0));
    } finally {
      closeSync(descriptor);
    }
  });
}

export const readWhole = (path: string): Uint8Array => readingFrom(path, () => readFileSync(path));
