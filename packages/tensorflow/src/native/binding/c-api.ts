/**
 * TensorFlow's C interface, called through koffi: the functions that the binding needs, and their
 * errors as exceptions.
 */
import type { LibraryHandle } from 'koffi';
import { loadKoffi, system } from '@lockstep/shared';
import { loadLibrary } from './load-library.ts';
import { withoutLoadNotices } from './load-notices.ts';

/** An address in the process. */
export type Pointer = bigint;

/** TF_DataType. */
export const dataTypes = {
  TF_FLOAT: 1,
  TF_INT32: 3,
  TF_UINT8: 4,
  TF_STRING: 7,
  TF_COMPLEX64: 8,
  TF_INT64: 9,
  TF_BOOL: 10,
  TF_RESOURCE: 20,
} as const;

/** TF_AttrType. */
export const attributeTypes = {
  TF_ATTR_STRING: 0,
  TF_ATTR_INT: 1,
  TF_ATTR_FLOAT: 2,
  TF_ATTR_BOOL: 3,
  TF_ATTR_TYPE: 4,
  TF_ATTR_SHAPE: 5,
} as const;

/**
 * As in tensorflow/c/c_api.h and tensorflow/c/eager/c_api.h, with `void *` for every opaque type. A
 * TF_Status comes last.
 */
const prototypes = [
  'str TF_Version()',
  'void *TF_NewStatus()',
  'int TF_GetCode(void *)',
  'str TF_Message(void *)',
  'void TF_SetStatus(void *, int, str)',

  'void *TF_NewTensor(int, int64_t *, int, void *, size_t, void *, void *)',
  'void *TF_AllocateTensor(int, int64_t *, int, size_t)',
  'void TF_DeleteTensor(void *)',
  'void *TF_TensorData(void *)',
  'size_t TF_TensorByteSize(void *)',
  'void TF_StringInit(void *)',
  'void TF_StringCopy(void *, void *, size_t)',
  'void *TF_StringGetDataPointer(void *)',
  'size_t TF_StringGetSize(void *)',
  'void TF_StringDealloc(void *)',

  'void *TFE_NewContextOptions()',
  'void TFE_DeleteContextOptions(void *)',
  'void *TFE_NewContext(void *, void *)',
  'void *TFE_ContextListDevices(void *, void *)',
  'int TF_DeviceListCount(void *)',
  'str TF_DeviceListType(void *, int, void *)',
  'str TF_DeviceListName(void *, int, void *)',
  'void TF_DeleteDeviceList(void *)',

  'void *TFE_NewTensorHandle(void *, void *)',
  'void TFE_DeleteTensorHandle(void *)',
  'void *TFE_TensorHandleCopyToDevice(void *, void *, str, void *)',
  'void *TFE_TensorHandleResolve(void *, void *)',
  'void *TFE_TensorHandleDevicePointer(void *, void *)',
  'int TFE_TensorHandleDataType(void *)',
  'int TFE_TensorHandleNumDims(void *, void *)',
  'int64_t TFE_TensorHandleDim(void *, int, void *)',

  'void *TFE_NewOp(void *, str, void *)',
  'void TFE_DeleteOp(void *)',
  'void TFE_OpAddInput(void *, void *, void *)',
  'void TFE_OpSetAttrString(void *, str, str, size_t)',
  'void TFE_OpSetAttrInt(void *, str, int64_t)',
  'void TFE_OpSetAttrIntList(void *, str, int64_t *, int)',
  'void TFE_OpSetAttrFloat(void *, str, float)',
  'void TFE_OpSetAttrFloatList(void *, str, float *, int)',
  'void TFE_OpSetAttrBool(void *, str, bool)',
  'void TFE_OpSetAttrBoolList(void *, str, bool *, int)',
  'void TFE_OpSetAttrType(void *, str, int)',
  'void TFE_OpSetAttrShape(void *, str, int64_t *, int, void *)',
  'void TFE_Execute(void *, void *, void *, void *)',

  'void *TF_NewGraph()',
  'void TF_DeleteGraph(void *)',
  'void *TF_GraphOperationByName(void *, str)',
  'void *TF_NewSessionOptions()',
  'void TF_SetConfig(void *, void *, size_t, void *)',
  'void TF_DeleteSessionOptions(void *)',
  'void *TF_LoadSessionFromSavedModel(void *, void *, str, str *, int, void *, void *, void *)',
  'void *TF_NewSession(void *, void *, void *)',
  'void TF_SessionRun(void *, void *, void *, void *, int, void *, void *, int, void *, int, void *, void *)',
  'void TF_DeleteSession(void *, void *)',

  'void *TF_NewBuffer()',
  'void *TF_NewBufferFromString(void *, size_t)',
  'void TF_DeleteBuffer(void *)',
  'void *TF_NewImportGraphDefOptions()',
  'void TF_DeleteImportGraphDefOptions(void *)',
  'void TF_GraphImportGraphDef(void *, void *, void *, void *)',
  'void *TF_GraphToFunction(void *, str, bool, int, void *, int, void *, int, void *, void *, void *, void *, void *)',
  'void TF_DeleteFunction(void *)',
  'void TFE_ContextAddFunction(void *, void *, void *)',
  'void TFE_ContextRemoveFunction(void *, str, void *)',
  'void TFE_ContextEnableGraphCollection(void *)',
  'void TFE_ContextDisableGraphCollection(void *)',
  'void TFE_ContextExportRunMetadata(void *, void *, void *)',
] as const;

interface Results {
  readonly 'void ': void;
  readonly 'void *': Pointer;
  readonly 'str ': string;
  readonly 'int ': number;
  readonly 'int64_t ': number;
  readonly 'size_t ': number;
}

/**
 * The functions by their names, with the results that their prototypes state. After a failure, a
 * pointer is null.
 */
export type CFunctions = {
  readonly [
    Each in (typeof prototypes)[number] as Each extends `${string}TF${infer Name}(${string}`
      ? `TF${Name}`
      : never
  ]: (
    ...parameters: unknown[]
  ) => Each extends `${infer Result extends keyof Results}TF${string}` ? Results[Result] : never;
};

export interface CApi {
  /**
   * TensorFlow's library, for further functions (`func`) and symbols (`symbol`), also those of
   * libtensorflow_framework.
   */
  readonly library: LibraryHandle;
  readonly c: CFunctions;
  /** The TF_Status to give every call. */
  readonly status: Pointer;
  /**
   * Returns `result` if `status` is OK. Else it clears `status`, and throws an Error with `prefix`
   * and TensorFlow's message.
   */
  readonly checked: <Result>(result: Result, prefix?: string) => Result;
  readonly addressOf: (values: ArrayBufferView) => Pointer;
  /** A deallocator for TF_NewTensor: a function of C that has no effect, whatever it is given. */
  readonly doNothing: Pointer;
  /** C's memcpy. */
  readonly copy: (
    to: Pointer | ArrayBufferView,
    from: Pointer | ArrayBufferView,
    bytes: number,
  ) => void;
}

/**
 * Loads libraries in this order. The last has the C interface, and needs the others. Throws a plain
 * Error if one does not load.
 */
export function openCApi(paths: readonly string[]): CApi {
  const library = withoutLoadNotices(() => paths.map(loadLibrary)).at(-1)!;
  const koffi = loadKoffi()!;
  const c = Object.fromEntries(
    prototypes.map((each) => [/TFE?_\w+/.exec(each)![0], library.func(each)]),
  ) as unknown as CFunctions;
  const status = c.TF_NewStatus();
  return {
    library,
    c,
    status,
    checked(result, prefix) {
      const code = c.TF_GetCode(status);
      if (code === 0) return result;
      // Without a prefix, the wording of tfjs-node's own addon.
      const message = `${prefix ?? `Invalid TF_Status: ${code}\nMessage: `}${c.TF_Message(status)}`;
      c.TF_SetStatus(status, 0, '');
      throw new Error(message);
    },
    addressOf: koffi.address,
    doNothing: library.symbol('TF_Version') as Pointer,
    copy: koffi
      .load(system.api === 'win32' ? 'msvcrt.dll' : null)
      .func('void memcpy(void *, const void *, size_t)'),
  };
}
