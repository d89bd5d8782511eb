/**
 * Reads headers of NumPy's array files, versions 1 to 3:
 * https://numpy.org/doc/stable/reference/generated/numpy.lib.format.html
 */
import { type DataType, elementCount, float16Table, LockstepError } from '@lockstep/shared';
import type { DataFile } from '../common/data-file.ts';
import type { StoredAs } from '../common/file-dataset.ts';
import { maximumFortranBytes } from './fortran-order.ts';

/** NumPy makes an array of objects of samples whose lengths differ. */
const raggedAdvice =
  "If the samples differ in length, cut them or numpy.pad them to one shape; then save numpy.stack(samples).astype('float32')";

interface NpyHeader {
  readonly shape: readonly [number, ...number[]];
  readonly dtype: DataType;
  readonly isBoolean: true | undefined;
  readonly storedAs: StoredAs | undefined;
  readonly offset: number;
  readonly isFortranOrder: boolean;
}

/**
 * The error for an array that holds something else than numbers for each sample, such as names of
 * classes.
 */
export class NoSamples extends LockstepError {}

const maximumHeaderBytes = 65_536;

interface ElementType {
  readonly dtype: DataType;
  readonly get: (view: DataView, offset: number, isLittle: boolean) => number;
}

/**
 * How NumPy's types are read, by letter and size in bytes. Wide integers are refused if int32
 * cannot hold them; float64 is rounded to float32.
 */
const types: Readonly<Record<string, ElementType>> = {
  b1: { dtype: 'uint8', get: (view, at) => view.getUint8(at) },
  u1: { dtype: 'uint8', get: (view, at) => view.getUint8(at) },
  i1: { dtype: 'int32', get: (view, at) => view.getInt8(at) },
  u2: { dtype: 'int32', get: (view, at, little) => view.getUint16(at, little) },
  i2: { dtype: 'int32', get: (view, at, little) => view.getInt16(at, little) },
  u4: { dtype: 'int32', get: (view, at, little) => view.getUint32(at, little) },
  i4: { dtype: 'int32', get: (view, at, little) => view.getInt32(at, little) },
  u8: { dtype: 'int32', get: (view, at, little) => Number(view.getBigUint64(at, little)) },
  i8: { dtype: 'int32', get: (view, at, little) => Number(view.getBigInt64(at, little)) },
  f2: { dtype: 'float32', get: (view, at, little) => float16Table()[view.getUint16(at, little)]! },
  f4: { dtype: 'float32', get: (view, at, little) => view.getFloat32(at, little) },
  f8: { dtype: 'float32', get: (view, at, little) => view.getFloat64(at, little) },
};

/** Matches the types whose elements need no conversion. */
const native = /^(.[bu]1|[^>][if]4)$/;

const failureOf =
  ({ path }: DataFile) =>
  (problem: string, Refusal = LockstepError): never => {
    throw new Refusal(
      'data-invalid',
      `${path} cannot be used: ${problem}. Save it again, or point --data elsewhere.`,
    );
  };

/** Reads the header of an array of any plain type. `descr` is that type, such as `<f4`. */
export function parseNpyHeader(
  file: DataFile,
  readsFortranOrder = false,
): Pick<NpyHeader, 'shape' | 'offset' | 'isFortranOrder'> & { readonly descr: string } {
  const fail = failureOf(file);
  const { text, offset } = headerText(file, fail);
  // A Python dictionary, of which NumPy writes these three entries.
  const descr = /'descr'\s*:\s*'([^']*)'/.exec(text)?.[1];
  const order = /'fortran_order'\s*:\s*(True|False)/.exec(text)?.[1];
  // Python 2 wrote long numbers as 60000L.
  const dimensions = /'shape'\s*:\s*\(([\d\s,L]*)\)/.exec(text)?.[1]?.replaceAll('L', '');
  if (descr === undefined)
    return fail('its header has no numeric dtype (structured arrays cannot be used)', NoSamples);
  if (order === undefined || dimensions === undefined)
    return fail("its header lacks 'shape' or 'fortran_order'");
  const isFortranOrder = order === 'True';
  if (isFortranOrder && (!readsFortranOrder || file.size > maximumFortranBytes))
    fail('it is in Fortran order. Save numpy.ascontiguousarray(x)');
  return { descr, shape: shapeOf(dimensions, fail), offset, isFortranOrder };
}

/** Reads the header of an array of numbers. */
export function readNpyHeader(file: DataFile, readsFortranOrder = false): NpyHeader {
  const fail = failureOf(file);
  const { descr, shape, offset, isFortranOrder } = parseNpyHeader(file, readsFortranOrder);
  const type =
    /^[<>|=]/.test(descr) && Object.hasOwn(types, descr.slice(1))
      ? types[descr.slice(1)]
      : undefined;
  if (type === undefined)
    return fail(
      `its dtype is '${descr}'; ${Object.keys(types).join(', ')} can be read. ${descr === '|O' ? raggedAdvice : "Save x.astype('float32') or 'int32'"}`,
      /^[<>|=]?[OSUVMm]/.test(descr) ? NoSamples : LockstepError,
    );
  const { dtype, get } = type;
  const bytes = Number(descr[2]);
  const wanted = elementCount(shape) * bytes;
  const found = file.size - offset;
  if (found !== wanted)
    fail(
      `its shape ${shape.join(' x ')} needs ${wanted} bytes after the header, found ${found}${found < wanted ? ': it is truncated' : ''}`,
    );
  const isLittle = !descr.startsWith('>');
  const storedAs = native.test(descr)
    ? undefined
    : { bytes, get: (view: DataView, at: number) => get(view, at, isLittle) };
  return {
    shape,
    dtype,
    isBoolean: descr.endsWith('b1') || undefined,
    storedAs,
    offset,
    isFortranOrder,
  };
}

/** Parses and checks the dimensions in a header: `60000, 28, 28`. */
function shapeOf(
  dimensions: string,
  fail: (problem: string, Refusal?: typeof LockstepError) => never,
): NpyHeader['shape'] {
  const shape = dimensions.split(',').flatMap((each) => (each.trim() === '' ? [] : [Number(each)]));
  const shown = `its shape ${shape.join(' x ')}`;
  const [count, ...rest] = shape;
  if (count === undefined)
    return fail(
      'the array is a scalar, and needs a first axis with one entry for each sample',
      NoSamples,
    );
  if (shape.includes(0)) fail(`${shown} is empty`);
  if (count >= 2 ** 32 || !Number.isSafeInteger(8 * elementCount(shape)))
    fail(`${shown} is impossibly large`);
  return [count, ...rest];
}

/** Reads the text of a .npy file's header, and the offset of the elements after it. */
function headerText(
  file: DataFile,
  fail: (problem: string) => never,
): { readonly text: string; readonly offset: number } {
  const start = new Uint8Array(Math.min(file.size, 12));
  file.read(0, start);
  if (String.fromCharCode(...start.subarray(0, 6)) !== '\x93NUMPY')
    fail('the file does not begin with the magic string of a .npy file');
  const version = start[6]!;
  if (file.size < 12 || version < 1 || version > 3)
    fail(`its format version is ${version ?? 'missing'}; 1 to 3 can be read`);
  const view = new DataView(start.buffer);
  const [from, length] =
    version === 1 ? [10, view.getUint16(8, true)] : [12, view.getUint32(8, true)];
  if (length > maximumHeaderBytes || from + length > file.size)
    fail(`its header of ${length} bytes is longer than the file or the limit`);
  const text = new Uint8Array(length);
  file.read(from, text);
  return { text: Buffer.from(text).toString('utf8'), offset: from + length };
}
