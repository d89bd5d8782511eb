/**
 * Reads headers of IDX files: 00 00, the type of the elements, the number of dimensions, and their
 * sizes as big-endian uint32.
 */
import type { DataFile } from '../common/data-file.ts';
import { refuseData } from '../common/refuse-data.ts';

interface IdxHeader {
  readonly shape: readonly [number, ...number[]];
  readonly offset: number;
}

const elementTypes = {
  bytes: { code: 0x0800, size: 1 },
  int32: { code: 0x0c00, size: 4 },
} as const;

/**
 * Reads and checks the header of an IDX file. `allowed`: possible numbers of dimensions. Errors
 * name an offset in the unpacked file.
 */
export function readIdxHeader(
  file: DataFile,
  allowed: readonly number[],
  type: keyof typeof elementTypes = 'bytes',
): IdxHeader {
  const { path, size } = file;
  const fail = (offset: number, problem: string): never =>
    refuseData(
      `${path}, offset ${offset}: ${problem}. Fetch the file again, or point --data elsewhere.`,
    );
  if (size < 4)
    fail(
      size,
      `the file ends after ${size} bytes, inside the magic number; expected a header of ${4 + 4 * allowed[0]!} bytes`,
    );
  const start = new Uint8Array(Math.min(size, 4 + 4 * Math.max(...allowed)));
  file.read(0, start);
  const view = new DataView(start.buffer);
  const magic = view.getUint32(0);
  const { code, size: elementSize } = elementTypes[type];
  const dimensions = allowed.find((each) => magic === (code | each));
  if (dimensions === undefined) {
    const expected = allowed
      .map((each) => `${hexadecimal(code | each)} (${type} in ${each} dimensions)`)
      .join(' or ');
    return fail(0, `wrong magic number, expected ${expected}, found ${hexadecimal(magic)}`);
  }
  const offset = 4 + 4 * dimensions;
  if (size < offset)
    fail(size, `the file ends after ${size} bytes, inside the header of ${offset} bytes`);
  const shape = Array.from({ length: dimensions }, (_, axis) => view.getUint32(4 + 4 * axis)) as [
    number,
    ...number[],
  ];
  let length: number = elementSize;
  shape.forEach((dimension, axis) => {
    const at = 4 + 4 * axis;
    if (dimension === 0) fail(at, describeEmpty(axis));
    length *= dimension;
    if (length > Number.MAX_SAFE_INTEGER)
      fail(at, `the dimensions ${shape.join(' x ')} are impossibly large`);
  });
  const found = size - offset;
  const wanted = `dimensions ${shape.join(' x ')} need`;
  if (found < length)
    fail(
      size,
      `the file is truncated, its ${wanted} ${length} bytes after the header, found ${found}`,
    );
  if (found > length)
    fail(
      offset + length,
      `${found - length} extra bytes follow the ${length} bytes that the ${wanted}`,
    );
  return { shape, offset };
}

function hexadecimal(value: number): string {
  return `0x${value.toString(16).padStart(8, '0')}`;
}

const describeEmpty = (axis: number): string =>
  axis === 0
    ? 'the file holds no items, its count is 0'
    : `dimension ${axis} is 0, and must be at least 1`;
