/** Runs one operation of TensorFlow, or one function of its eager context. */
import { attributeTypes, type Pointer } from './c-api.ts';
import type { Runtime } from './runtime.ts';

/** An attribute of a TensorFlow op. `type` is one of the TF_ATTR_ numbers. */
export interface OpAttribute {
  readonly name: string;
  readonly type: number;
  readonly value: unknown;
}

/**
 * Where TFE_Execute leaves its results, and their number. They are kept, since making a typed array
 * takes longer than a call.
 */
let results = new BigUint64Array(16);
const resultCount = new Int32Array(1);

/** An operation that has its inputs, and keeps them alive until it is closed. */
export interface PreparedOp {
  /** Returns the handles of the results, which the caller owns. Throws TensorFlow's error. */
  readonly run: (outputCount: number) => Pointer[];
  readonly close: () => void;
}

export function prepareOp(
  runtime: Runtime,
  name: string,
  attributes: readonly OpAttribute[],
  inputs: readonly { readonly handle: Pointer }[],
): PreparedOp {
  const { c, status, checked } = runtime;
  const op = checked(c.TFE_NewOp(runtime.context, name, status));
  const close = (): void => c.TFE_DeleteOp(op);
  try {
    for (const { handle } of inputs) checked(c.TFE_OpAddInput(op, handle, status));
    for (const attribute of attributes) setAttribute(runtime, op, attribute);
  } catch (error) {
    close();
    throw error;
  }
  return {
    run(outputCount) {
      if (outputCount > results.length) results = new BigUint64Array(outputCount);
      resultCount[0] = outputCount;
      checked(runtime.guarded(() => c.TFE_Execute(op, results, resultCount, status)));
      const handles: Pointer[] = [];
      for (let index = 0; index < resultCount[0]; index += 1) handles.push(results[index]!);
      return handles;
    },
    close,
  };
}

/** Prepares an operation, and runs it at once. */
export function execute(
  runtime: Runtime,
  name: string,
  attributes: readonly OpAttribute[],
  inputs: readonly { readonly handle: Pointer }[],
  outputCount: number,
): Pointer[] {
  const { run, close } = prepareOp(runtime, name, attributes, inputs);
  try {
    return run(outputCount);
  } finally {
    close();
  }
}

function setAttribute(
  { c, status, checked }: Runtime,
  op: Pointer,
  { name, type, value }: OpAttribute,
): void {
  const isList = Array.isArray(value);
  switch (type) {
    case attributeTypes.TF_ATTR_TYPE:
      return c.TFE_OpSetAttrType(op, name, value);
    case attributeTypes.TF_ATTR_STRING:
      return c.TFE_OpSetAttrString(op, name, value, Buffer.byteLength(value as string));
    case attributeTypes.TF_ATTR_INT:
      return isList
        ? c.TFE_OpSetAttrIntList(op, name, value, value.length)
        : c.TFE_OpSetAttrInt(op, name, value);
    case attributeTypes.TF_ATTR_FLOAT:
      return isList
        ? c.TFE_OpSetAttrFloatList(op, name, value, value.length)
        : c.TFE_OpSetAttrFloat(op, name, value);
    case attributeTypes.TF_ATTR_BOOL:
      return isList
        ? c.TFE_OpSetAttrBoolList(op, name, value, value.length)
        : c.TFE_OpSetAttrBool(op, name, value);
    case attributeTypes.TF_ATTR_SHAPE:
      return checked(
        c.TFE_OpSetAttrShape(op, name, value, (value as readonly number[]).length, status),
      );
    default:
      throw new Error(`Unhandled TF_AttrType: ${type}`);
  }
}
