/** Reads NumPy's arrays of strings, which have a fixed width and are padded with zeros. */
import {
  createDecoder,
  decodeText,
  elementCount,
  EncodingError,
  msg,
  option,
} from '@lockstep/shared';
import { type DataFile, maximumResidentBytes } from '../common/data-file.ts';
import type { StringArray } from '../common/dataset.ts';
import { asRefusal, refuseData } from '../common/refuse-data.ts';
import { checkedText } from '../common/utf8-check.ts';
import { parseNpyHeader } from './npy.ts';
import { readPickledStrings } from './pickled-strings.ts';

const highestCodePoint = 0x10ffff;
const replacementCharacter = 0xfffd;
const shownBytes = 80;

/** Undefined unless the file is an intact array of `str`, `bytes` or objects, one in each row. */
export function openNpyStrings(
  file: DataFile,
  encoding?: string,
): Pick<StringArray, 'count' | 'read'> | undefined {
  let header: ReturnType<typeof parseNpyHeader>;
  try {
    header = parseNpyHeader(file);
  } catch (error) {
    asRefusal(error);
    return undefined;
  }
  const { descr, shape, offset } = header;
  const [, order, kind, length] = /^([<>|=])([US])([1-9]\d*)$/.exec(descr) ?? [];
  const [count] = shape;
  if (elementCount(shape) !== count) return undefined;
  // pandas keeps strings as objects, which NumPy saves with pickle.
  const pickled = `${file.path} holds pickled Python objects that are not all strings. Save it as numpy.array(labels, dtype=str).`;
  const readRest = (): Buffer => {
    const bytes = Buffer.alloc(file.size - offset);
    file.read(offset, bytes);
    return bytes;
  };
  const isSmall = file.size <= maximumResidentBytes;
  if (descr === '|O')
    return {
      count,
      read: () =>
        (isSmall ? readPickledStrings(readRest(), count) : undefined) ?? refuseData(pickled),
    };
  const rowBytes = Number(length) * (kind === 'U' ? 4 : 1);
  const isIntact = count * rowBytes === file.size - offset;
  if (!isIntact || !isSmall) return undefined;
  return {
    count,
    read() {
      const bytes = readRest();
      if (kind === 'U' && order === '>') bytes.swap32();
      return Array.from({ length: count }, (_, index) => {
        const row = bytes.subarray(index * rowBytes, (index + 1) * rowBytes);
        return kind === 'U' ? decodeUtf32(row) : decodeBytes(file.path, row, encoding);
      });
    },
  };
}

const lengthWithoutPadding = (row: Buffer): number => row.findLastIndex((byte) => byte !== 0) + 1;

function decodeBytes(path: string, row: Buffer, named: string | undefined): string {
  const bytes = row.subarray(0, lengthWithoutPadding(row));
  const decode = createDecoder(named, true);
  const text = checkedText(() => decode(bytes) + decode());
  if (text !== undefined) return text;
  const encoding = 'windows-1252';
  const shown = JSON.stringify(decodeText(bytes.subarray(0, shownBytes), encoding));
  if (named !== undefined || bytes.includes(0))
    refuseData(
      `${path}: the byte string ${shown} is not text in ${named ?? 'UTF-8'}. Save the array with the dtype str.`,
    );
  throw new EncodingError(
    msg`${path}: a byte string is not UTF-8. In Windows-1252 it reads ${shown}. If that is wrong, name another encoding, such as windows-1250, cp932 or gbk. Otherwise add ${option({ encoding })}.`,
    encoding,
  );
}

function decodeUtf32(row: Buffer): string {
  return Array.from({ length: Math.ceil(lengthWithoutPadding(row) / 4) }, (_, index) => {
    const point = row.readUInt32LE(4 * index);
    return String.fromCodePoint(point > highestCodePoint ? replacementCharacter : point);
  }).join('');
}
