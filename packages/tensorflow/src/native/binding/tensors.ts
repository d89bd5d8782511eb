/**
 * TensorFlow's tensors, by the numbers under which tfjs-node knows them.
 *
 * On the CPU, TensorFlow reads an array in place if it begins at a multiple of 64 bytes, and copies
 * any other. It cannot tell us when it has let go of such memory: a callback into JavaScript from
 * one of its threads would wait for the main thread, which waits for them. So a tensor keeps the
 * array that it borrows alive, and so does each result that lies in it, as those of Reshape,
 * Identity and Slice do. Whoever lets TensorFlow keep a tensor in another way, as in a resource
 * variable, must keep its array.
 */
import { elementCount } from '@lockstep/shared';
import { dataTypes, type Pointer } from './c-api.ts';
import { execute } from './operations.ts';
import type { Runtime } from './runtime.ts';

interface BorrowedValues {
  readonly values: ArrayBufferView;
  readonly start: Pointer;
  readonly end: Pointer;
}

export interface HeldTensor {
  /** The TFE_TensorHandle. */
  readonly handle: Pointer;
  readonly borrowed: BorrowedValues | undefined;
}

/** The description from which tfjs-node makes a tensor of TF.js. */
export interface Description {
  readonly id: number;
  readonly shape: number[];
  readonly dtype: number;
}

export interface Tensors {
  /**
   * Makes a tensor of an array, or of strings as their bytes. A 64-bit integer is two elements of
   * an Int32Array.
   */
  readonly create: (
    shape: readonly number[],
    type: number,
    values: ArrayBufferView | readonly Uint8Array[],
  ) => number;
  /** Takes over the handle of a result, which may lie in the memory of `inputs`. */
  readonly adopt: (handle: Pointer, inputs?: readonly HeldTensor[]) => Description;
  readonly get: (id: number) => HeldTensor;
  /** Returns a copy of the elements. */
  readonly read: (id: number) => ArrayBufferView | Uint8Array[];
  readonly remove: (id: number) => void;
  readonly count: () => number;
}

const { TF_FLOAT, TF_INT32, TF_UINT8, TF_STRING, TF_COMPLEX64, TF_INT64, TF_BOOL, TF_RESOURCE } =
  dataTypes;

/** The array that a tensor of each type is made of, and the bytes of one element. */
const sources: Readonly<Record<number, { readonly array: string; readonly elementBytes: number }>> =
  {
    [TF_FLOAT]: { array: 'Float32Array', elementBytes: 4 },
    [TF_INT32]: { array: 'Int32Array', elementBytes: 4 },
    [TF_INT64]: { array: 'Int32Array', elementBytes: 8 },
    [TF_UINT8]: { array: 'Uint8Array', elementBytes: 1 },
    [TF_BOOL]: { array: 'Uint8Array', elementBytes: 1 },
  };

/** The array that a tensor of each type is read as. */
const readAs: Readonly<Record<number, new (buffer: ArrayBuffer) => ArrayBufferView>> = {
  [TF_FLOAT]: Float32Array,
  [TF_COMPLEX64]: Float32Array,
  [TF_INT32]: Int32Array,
  [TF_INT64]: BigInt64Array,
  [TF_UINT8]: Uint8Array,
  [TF_BOOL]: Uint8Array,
  [TF_RESOURCE]: Uint8Array,
};

const TF_VARIANT = 21;
/**
 * Types whose elements are objects of C++. They lie in no array, and TensorFlow ends the process if
 * it is asked for their address.
 */
const objectTypes: ReadonlySet<number> = new Set([TF_STRING, TF_RESOURCE, TF_VARIANT]);

/** sizeof(TF_TString). */
const stringBytes = 24;

export function createTensors(runtime: Runtime): Tensors {
  const { c, status, checked } = runtime;
  const tensors = new Map<number, HeldTensor>();
  let lastId = -1;
  const hold = (held: HeldTensor): number => {
    tensors.set((lastId += 1), held);
    return lastId;
  };
  const get = (id: number): HeldTensor => {
    const held = tensors.get(id);
    if (held === undefined) throw new Error(`Tensor not referenced (tensor_id: ${id})`);
    return held;
  };
  return {
    create: (shape, type, values) =>
      hold(
        ArrayBuffer.isView(values)
          ? fromArray(runtime, shape, type, values)
          : fromStrings(runtime, shape, values),
      ),
    adopt(handle, inputs = []) {
      const shape: number[] = [];
      const rank = c.TFE_TensorHandleNumDims(handle, status);
      if (rank < 0) checked(undefined);
      for (let axis = 0; axis < rank; axis += 1)
        shape.push(c.TFE_TensorHandleDim(handle, axis, status));
      const dtype = c.TFE_TensorHandleDataType(handle);
      const borrowed = objectTypes.has(dtype) ? undefined : borrowedBy(runtime, handle, inputs);
      return { id: hold({ handle, borrowed }), shape, dtype };
    },
    get,
    read: (id) => (runtime.gpu === undefined ? read : readCopy)(runtime, get(id).handle),
    remove(id) {
      c.TFE_DeleteTensorHandle(get(id).handle);
      tensors.delete(id);
    },
    count: () => tensors.size,
  };
}

function fromArray(
  runtime: Runtime,
  shape: readonly number[],
  type: number,
  values: ArrayBufferView,
): HeldTensor {
  const { c, status, checked, gpu } = runtime;
  const bytes = checkedBytes(shape, type, values);
  // Kernels for GPUs want int32 on the host. It is copied there: asking whether a result lies in it
  // would wait for the device.
  if (bytes === 0 || (gpu !== undefined && type === TF_INT32)) {
    const tensor = c.TF_AllocateTensor(type, shape, shape.length, bytes);
    if (bytes > 0) runtime.copy(c.TF_TensorData(tensor), values, bytes);
    return { handle: handleOf(runtime, tensor), borrowed: undefined };
  }
  const start = runtime.addressOf(values);
  const tensor = c.TF_NewTensor(type, shape, shape.length, start, bytes, runtime.doNothing, null);
  const isBorrowed = c.TF_TensorData(tensor) === start;
  const handle = handleOf(runtime, tensor);
  if (gpu === undefined)
    return {
      handle,
      borrowed: isBorrowed ? { values, start, end: start + BigInt(bytes) } : undefined,
    };
  // It returns when the copy is done.
  const onDevice = c.TFE_TensorHandleCopyToDevice(handle, runtime.context, gpu, status);
  c.TFE_DeleteTensorHandle(handle);
  return { handle: checked(onDevice), borrowed: undefined };
}

/**
 * TensorFlow never frees strings that the C interface has made, but it does free its own copy of
 * them.
 */
function fromStrings(
  runtime: Runtime,
  shape: readonly number[],
  values: readonly Uint8Array[],
): HeldTensor {
  const { c } = runtime;
  if (values.length !== elementCount(shape))
    throw new Error(
      `A tensor of shape [${shape.join()}] cannot be created from ${values.length} strings`,
    );
  const tensor = c.TF_AllocateTensor(TF_STRING, shape, shape.length, values.length * stringBytes);
  const strings = stringsOf(runtime, tensor);
  strings.forEach((each, index) => {
    c.TF_StringInit(each);
    c.TF_StringCopy(each, values[index], values[index]!.length);
  });
  const handle = handleOf(runtime, tensor);
  try {
    return { handle: execute(runtime, 'DeepCopy', [], [{ handle }], 1)[0]!, borrowed: undefined };
  } finally {
    for (const each of strings) c.TF_StringDealloc(each);
    c.TFE_DeleteTensorHandle(handle);
  }
}

function stringsOf({ c }: Runtime, tensor: Pointer): Pointer[] {
  const start = c.TF_TensorData(tensor);
  return Array.from(
    { length: c.TF_TensorByteSize(tensor) / stringBytes },
    (_, index) => start + BigInt(index * stringBytes),
  );
}

function read(runtime: Runtime, handle: Pointer): ArrayBufferView | Uint8Array[] {
  const { c, status, checked } = runtime;
  const copyOf = (start: Pointer, bytes: number): ArrayBuffer => {
    const memory = Buffer.allocUnsafeSlow(bytes);
    if (bytes > 0) runtime.copy(memory, start, bytes);
    return memory.buffer;
  };
  const type = c.TFE_TensorHandleDataType(handle);
  const tensor = checked(c.TFE_TensorHandleResolve(handle, status));
  try {
    if (type === TF_STRING)
      return stringsOf(runtime, tensor).map(
        (each) => new Uint8Array(copyOf(c.TF_StringGetDataPointer(each), c.TF_StringGetSize(each))),
      );
    const TypedArray = readAs[type];
    if (TypedArray === undefined) throw new Error(`Unhandled TF_DataType: ${type}`);
    return new TypedArray(copyOf(c.TF_TensorData(tensor), c.TF_TensorByteSize(tensor)));
  } finally {
    c.TF_DeleteTensor(tensor);
  }
}

/**
 * Reads a copy on the host. A handle on a GPU would keep the values of its first reading, although
 * Lockstep's kernels overwrite weights and inputs in place.
 */
function readCopy(runtime: Runtime, handle: Pointer): ArrayBufferView | Uint8Array[] {
  const { c, status, checked, context } = runtime;
  const copy = checked(c.TFE_TensorHandleCopyToDevice(handle, context, '/device:CPU:0', status));
  try {
    return read(runtime, copy);
  } finally {
    c.TFE_DeleteTensorHandle(copy);
  }
}

/** The array of an input that a result lies in, if any. */
function borrowedBy(
  { c, status, checked }: Runtime,
  result: Pointer,
  inputs: readonly HeldTensor[],
): BorrowedValues | undefined {
  let start: Pointer | undefined;
  for (const { borrowed } of inputs) {
    if (borrowed === undefined) continue;
    start ??= checked(c.TFE_TensorHandleDevicePointer(result, status)) ?? 0n;
    if (start >= borrowed.start && start < borrowed.end) return borrowed;
  }
  return undefined;
}

/** Exchanges a TF_Tensor for a TFE_TensorHandle of the same memory. */
export function handleOf({ c, status, checked }: Runtime, tensor: Pointer): Pointer {
  const handle = c.TFE_NewTensorHandle(tensor, status);
  c.TF_DeleteTensor(tensor);
  return checked(handle);
}

/**
 * The bytes of a tensor. Throws unless the array has just those: TensorFlow would read beyond its
 * end.
 */
function checkedBytes(shape: readonly number[], type: number, values: ArrayBufferView): number {
  const source = sources[type];
  const array = (values as Uint8Array)[Symbol.toStringTag];
  if (source?.array !== array) throw new Error(`Tensor type does not match ${array}`);
  const bytes = elementCount(shape) * source.elementBytes;
  if (bytes === values.byteLength) return bytes;
  throw new Error(
    `Shape does not match typed-array: [${shape.join()}] needs ${bytes} bytes, but the array has ${values.byteLength}`,
  );
}
