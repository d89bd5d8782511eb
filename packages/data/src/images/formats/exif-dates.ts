/** Copies the dates of EXIF data, and its resolution, into new EXIF data (Exif 2.32, 4.6). */

const exifDirectoryTag = 0x8769;
const orientationTag = 0x0112;
/** The resolution and its unit, three dates, their time zones, and their fractions of a second. */
const keptTags = new Set([
  0x011a, 0x011b, 0x0128, 0x0132, 0x9003, 0x9004, 0x9010, 0x9011, 0x9012, 0x9290, 0x9291, 0x9292,
]);
/** The bytes of a value of the types ASCII, SHORT, LONG and RATIONAL. */
const typeBytes: Readonly<Record<number, number>> = { 2: 1, 3: 2, 4: 4, 5: 8 };
const entryBytes = 12;
const mostBytes = 1024;

/** `hasOthers`: whether tags were dropped. Throws a RangeError if the data is damaged. */
export function datesOfExif(tiff: Buffer): {
  readonly dates: Buffer | undefined;
  readonly hasOthers: boolean;
} {
  const order = tiff[0] === 0x49 ? 'LE' : 'BE';
  const read = (at: number, bytes: number): number => tiff[`readUInt${order}`](at, bytes);
  const copy = Buffer.alloc(mostBytes);
  const write = (value: number, at: number, bytes: number): number =>
    copy[`writeUInt${order}`](value, at, bytes);
  let [end, hasDates, hasOthers] = [8, false, false];

  /** Returns where the copy of the directory begins. */
  function copyDirectory(from: number, isFirst: boolean): number {
    const entries = Array.from(
      { length: read(from, 2) },
      (_, index) => from + 2 + index * entryBytes,
    );
    const isKept = (at: number): boolean =>
      keptTags.has(read(at, 2)) || (isFirst && read(at, 2) === exifDirectoryTag);
    hasOthers ||= entries.some((at) => !isKept(at) && read(at, 2) !== orientationTag);
    const kept = entries.filter(isKept);
    const start = end;
    end = write(kept.length, start, 2) + kept.length * entryBytes + 4;
    for (const [index, at] of kept.entries()) {
      const to = start + 2 + index * entryBytes;
      copy.set(tiff.subarray(at, at + entryBytes), to);
      const [length, offset] = [
        (typeBytes[read(at + 2, 2)] ?? 1) * read(at + 4, 4),
        read(at + 8, 4),
      ];
      hasDates ||= keptTags.has(read(at, 2));
      if (read(at, 2) === exifDirectoryTag) write(copyDirectory(offset, false), to + 8, 4);
      else if (length > 4) {
        // A value of up to four bytes stands in its entry.
        write(end, to + 8, 4);
        copy.set(tiff.subarray(offset, offset + length), end);
        end += length + (length % 2);
      }
    }
    return start;
  }

  copy.set(tiff.subarray(0, 4));
  write(copyDirectory(read(4, 4), true), 4, 4);
  return { dates: hasDates ? copy.subarray(0, end) : undefined, hasOthers };
}
