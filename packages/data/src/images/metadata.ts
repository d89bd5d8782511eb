/** What an image's file holds beside its pixels, and how that is put into a new PNG or JPEG. */
import { deflateSync, inflateSync } from 'node:zlib';
import { datesOfExif } from './formats/exif-dates.ts';
import { pngChunk, pngChunks } from './formats/png.ts';
import { formatOf } from './images.ts';

export interface ImageMetadata {
  /** The ICC colour profile. */
  profile?: Buffer;
  /** EXIF data with only the dates: the orientation and the thumbnail are of the old pixels. */
  dates?: Buffer | undefined;
  pixelsPerInch?: readonly [number, number];
  /** The chunks by which a PNG describes its colours without a profile, or its date. */
  readonly chunks: Buffer[];
  /** What the file has beyond all this, in words. */
  readonly lost: Set<string>;
}

const exifMark = 'Exif\0\0';
const profileMark = 'ICC_PROFILE\0';
const inchesPerMetre = 1 / 0.0254;
const otherTags = 'tags other than the date, such as the camera and the place';
const deepColour = 'more than 8 bits for each channel';

/** Damaged metadata counts as lost, and is no error. */
export function readMetadata(bytes: Buffer): ImageMetadata {
  const found: ImageMetadata = { chunks: [], lost: new Set() };
  const format = formatOf(bytes);
  if (format?.isAnimated?.(bytes) === true) found.lost.add('all frames but the first');
  try {
    readers[format?.ending ?? '']?.(bytes, found);
  } catch {
    found.lost.add('metadata that is damaged');
  }
  return found;
}

const hasMark = (data: Buffer, mark: string): boolean =>
  data.toString('latin1', 0, mark.length) === mark;

function readExif(data: Buffer, found: ImageMetadata): void {
  const { dates, hasOthers } = datesOfExif(
    data.subarray(hasMark(data, exifMark) ? exifMark.length : 0),
  );
  found.dates = dates;
  if (hasOthers) found.lost.add(otherTags);
}

function readPng(bytes: Buffer, found: ImageMetadata): void {
  if (bytes[24] === 16) found.lost.add(deepColour);
  for (const { type, data } of pngChunks(bytes))
    if (type === 'iCCP')
      found.profile = inflateSync(data.subarray(data.indexOf(0) + 2), { maxOutputLength: 2 ** 23 });
    else if (type === 'eXIf') readExif(data, found);
    else if (type === 'pHYs' && data[8] === 1)
      found.pixelsPerInch = [
        data.readUInt32BE(0) / inchesPerMetre,
        data.readUInt32BE(4) / inchesPerMetre,
      ];
    else if (['gAMA', 'cHRM', 'sRGB', 'cICP', 'tIME'].includes(type))
      found.chunks.push(pngChunk(type, data));
    else if (['tEXt', 'zTXt', 'iTXt'].includes(type)) found.lost.add(otherTags);
}

function readJpeg(bytes: Buffer, found: ImageMetadata): void {
  const parts: Buffer[] = [];
  // The pixels begin with the marker FF DA.
  for (let at = 2; bytes[at] === 0xff && bytes[at + 1] !== 0xda;) {
    const marker = bytes[at + 1];
    const data = bytes.subarray(
      at + 4,
      (at += marker === 0xff ? 1 : 2 + bytes.readUInt16BE(at + 2)),
    );
    if (hasMark(data, profileMark)) parts.push(data.subarray(profileMark.length + 2));
    else if (hasMark(data, exifMark)) readExif(data, found);
    else if (hasMark(data, 'JFIF\0') && data[7] !== 0) {
      const factor = data[7] === 2 ? 2.54 : 1;
      found.pixelsPerInch = [factor * data.readUInt16BE(8), factor * data.readUInt16BE(10)];
    } else if (marker === 0xe1 || marker === 0xed) found.lost.add(otherTags);
  }
  if (parts.length > 0) found.profile = Buffer.concat(parts);
}

function readWebp(bytes: Buffer, found: ImageMetadata): void {
  for (let at = 12; at + 8 <= bytes.length;) {
    const [type, length] = [bytes.toString('latin1', at, at + 4), bytes.readUInt32LE(at + 4)];
    const data = bytes.subarray(at + 8, at + 8 + length);
    if (type === 'ICCP') found.profile = data;
    else if (type === 'EXIF') readExif(data, found);
    else if (type === 'XMP ') found.lost.add(otherTags);
    at += 8 + length + (length % 2);
  }
}

/** Finds the boxes of HEIC and AVIF by their marks, which are too long to occur by chance. */
function readHeif(bytes: Buffer, found: ImageMetadata): void {
  const find = (...marks: string[]): number | undefined =>
    marks.map((mark) => bytes.indexOf(mark, 0, 'latin1')).find((at) => at >= 0);
  const profile = find('colrprof', 'colrrICC');
  if (profile !== undefined)
    found.profile = bytes.subarray(profile + 8, profile - 4 + bytes.readUInt32BE(profile - 4));
  const codes = find('colrnclx');
  // The primaries 1 and 2 are those of sRGB, and unspecified ones.
  if (profile === undefined && codes !== undefined && bytes.readUInt16BE(codes + 8) > 2)
    found.lost.add('the colour space');
  const depths = find('pixi\0\0\0\0');
  if (depths !== undefined && bytes[depths + 9]! > 8) found.lost.add(deepColour);
  const exif = find('MM\0*\0\0\0\b', 'II*\0\b\0\0\0');
  if (exif !== undefined) readExif(bytes.subarray(exif), found);
}

const readers: Readonly<Record<string, (bytes: Buffer, found: ImageMetadata) => void>> = {
  png: readPng,
  jpg: readJpeg,
  webp: readWebp,
  heic: readHeif,
  avif: readHeif,
};

/** Adds metadata to a new PNG or JPEG that has none. `lost`: all that the result lacks, in words. */
export function addMetadata(
  file: Buffer,
  metadata: ImageMetadata,
): { readonly bytes: Buffer; readonly lost: readonly string[] } {
  const format = formatOf(file)!;
  const { profile, ...others } = metadata;
  const space = format.header(file)!.isGrey ? 'GRAY' : 'RGB ';
  const fits = profile === undefined || profile.toString('latin1', 16, 20) === space;
  const isPng = format.ending === 'png';
  return {
    bytes: (isPng ? addToPng : addToJpeg)(file, fits ? metadata : others),
    lost: [
      ...metadata.lost,
      ...(fits ? [] : ['a colour profile for other channels than the result has']),
      ...(isPng || metadata.chunks.length === 0 ? [] : ["PNG's own gamma, primaries and time"]),
    ],
  };
}

function bigEndian(value: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  bytes.writeUIntBE(Math.min(Math.round(value), 256 ** length - 1), 0, length);
  return bytes;
}

function addToPng(file: Buffer, { profile, dates, pixelsPerInch, chunks }: ImageMetadata): Buffer {
  const headerEnd = 33;
  const added = [
    profile && pngChunk('iCCP', Buffer.from('ICC profile\0\0'), deflateSync(profile)),
    dates && pngChunk('eXIf', dates),
    pixelsPerInch &&
      pngChunk(
        'pHYs',
        ...pixelsPerInch.map((each) => bigEndian(each * inchesPerMetre, 4)),
        Buffer.of(1),
      ),
  ].filter((chunk) => chunk !== undefined);
  return Buffer.concat([
    file.subarray(0, headerEnd),
    ...added,
    ...chunks,
    file.subarray(headerEnd),
  ]);
}

function addToJpeg(file: Buffer, { profile, dates, pixelsPerInch }: ImageMetadata): Buffer {
  const segment = (marker: number, mark: string, ...data: Buffer[]): Buffer => {
    const body = Buffer.concat([Buffer.from(mark), ...data]);
    return Buffer.concat([Buffer.of(0xff, marker), bigEndian(body.length + 2, 2), body]);
  };
  // The encoder begins with a JFIF segment, which has the unit and the density from byte 13 on.
  const start = Buffer.from(file.subarray(0, 4 + file.readUInt16BE(4)));
  if (pixelsPerInch !== undefined)
    Buffer.concat([Buffer.of(1), ...pixelsPerInch.map((each) => bigEndian(each, 2))]).copy(
      start,
      13,
    );
  const partBytes = 65_519;
  const count = Math.ceil((profile?.length ?? 0) / partBytes);
  const parts = Array.from({ length: count }, (_, index) =>
    segment(
      0xe2,
      profileMark,
      Buffer.of(index + 1, count),
      profile!.subarray(index * partBytes, (index + 1) * partBytes),
    ),
  );
  const exif = dates === undefined ? [] : [segment(0xe1, exifMark, dates)];
  return Buffer.concat([start, ...exif, ...parts, file.subarray(start.length)]);
}
