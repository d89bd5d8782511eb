/**
 * The header of AVIF and HEIC files, which share the container HEIF (ISO/IEC 23008-12): the
 * properties of their primary image.
 */
import type { ImageHeader } from './format.ts';
import { uprightSize } from './orientation.ts';

type Box = readonly [name: string, content: Buffer];

/**
 * Orientations by the quarter turns of the property irot: without the property imir, and with each
 * of its two axes.
 */
const orientations = [
  [1, 8, 3, 6],
  [4, 5, 2, 7],
  [2, 7, 4, 5],
] as const;

export function heifHeader(bytes: Buffer): ImageHeader | undefined {
  const properties = propertiesOf(bytes);
  const size = properties.get('ispe');
  const crop = properties.get('clap');
  if (size === undefined) return undefined;
  const side = (axis: number): number =>
    crop === undefined
      ? size.readUInt32BE(4 + 4 * axis)
      : Math.round(crop.readUInt32BE(8 * axis) / (crop.readUInt32BE(8 * axis + 4) || 1));
  const mirror = properties.has('imir') ? 1 + (properties.get('imir')!.readUInt8() & 1) : 0;
  const orientation = orientations[mirror]![(properties.get('irot')?.readUInt8() ?? 0) & 3]!;
  return {
    ...uprightSize(side(0), side(1), orientation),
    isGrey: properties.get('pixi')?.[4] === 1,
    orientation,
  };
}

/** Whether a file of `size` bytes ends where the last box that begins in its `start` does. */
export function endsWithBox(start: Buffer, _end: Buffer, size: number): boolean {
  let at = 0;
  while (at + 16 <= start.length) {
    const short = start.readUInt32BE(at);
    const length = short === 1 ? Number(start.readBigUInt64BE(at + 8)) : short;
    if (length < 8) return false;
    at += length;
  }
  return at === size;
}

/** The properties of the primary image by their names. Empty if the file does not say them. */
function propertiesOf(bytes: Buffer): Map<string, Buffer> {
  const meta = boxIn(bytes, 'meta')?.subarray(4);
  const primary = boxIn(meta, 'pitm');
  const described = boxIn(meta, 'iprp');
  const all = boxesIn(boxIn(described, 'ipco'));
  const map = boxIn(described, 'ipma');
  if (primary === undefined || map === undefined) return new Map();
  // The version and the flags of a box say how wide its numbers are.
  const idBytes = map[0] === 0 ? 2 : 4;
  const indexBytes = 1 + (map.readUInt8(3) & 1);
  const wanted = primary.readUIntBE(4, primary[0] === 0 ? 2 : 4);
  for (let at = 8; at < map.length;) {
    const id = map.readUIntBE(at, idBytes);
    const count = map.readUInt8(at + idBytes);
    const first = at + idBytes + 1;
    at = first + count * indexBytes;
    if (id !== wanted) continue;
    // The highest bit of an index says whether the property is essential.
    const indices = Array.from(
      { length: count },
      (_, each) =>
        map.readUIntBE(first + each * indexBytes, indexBytes) % 2 ** (8 * indexBytes - 1),
    );
    return new Map(all.filter((_, index) => indices.includes(index + 1)));
  }
  return new Map();
}

const boxIn = (bytes: Buffer | undefined, name: string): Buffer | undefined =>
  boxesIn(bytes).find(([each]) => each === name)?.[1];

/** The boxes that are whole in `bytes`. */
function boxesIn(bytes: Buffer = Buffer.alloc(0)): Box[] {
  const boxes: Box[] = [];
  for (let at = 0; at + 8 <= bytes.length;) {
    const short = bytes.readUInt32BE(at);
    const size = short === 1 ? Number(bytes.readBigUInt64BE(at + 8)) : short;
    if (size < 8 || at + size > bytes.length) break;
    boxes.push([
      bytes.toString('latin1', at + 4, at + 8),
      bytes.subarray(at + (short === 1 ? 16 : 8), at + size),
    ]);
    at += size;
  }
  return boxes;
}
