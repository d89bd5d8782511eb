/**
 * Frozen weights on a backend. With TensorFlow, matrices of 16, 8 or 4 bits stay so in memory, and
 * become float32 for the length of one product. TF.js has no such types: the bytes of each row lie
 * in a row of a float32 tensor.
 */
import { free, type Tensor, type Tf } from '@lockstep/shared';
import { frozen } from '../recording/is-frozen.ts';
import { bindingOf } from './binding/binding.ts';
import type { OpAttribute } from './binding/operations.ts';
import { allTypes, type GraphNode } from './graph/graph-def.ts';
import { nodeBackendOf } from './graph/tfjs-node.ts';
import { backendName } from './kernels/node-op.ts';

const { float32, int32, uint8, int8 } = allTypes;
/** The types of 16 bits, by their names in safetensors. */
const halfTypes: Readonly<Record<string, number>> = {
  BF16: allTypes.bfloat16,
  F16: allTypes.float16,
};

/** Whether this backend can keep matrices in fewer than 32 bits. */
export function keepsPacked(tf: Tf): boolean {
  return tf.getBackend() === backendName;
}

/**
 * Whether a weight stays in its type of 16 bits on this backend. Others are widened once, when they
 * are loaded.
 */
export function staysPacked(tf: Tf, dtype: string, shape: readonly number[]): boolean {
  return keepsPacked(tf) && dtype in halfTypes && shape.length === 2 && shape[1]! % 2 === 0;
}

/**
 * Makes the tensor of a frozen weight. `values` are given away, and must not be used afterwards.
 * `onGpu` makes a tensor that lies on the GPU of `jit`.
 *
 * @example
 * const gain = frozenTensor(tf, Float32Array.of(1, 2), [2]);
 */
export function frozenTensor(
  tf: Tf,
  values: Float32Array,
  shape: readonly number[],
  onGpu?: (values: Float32Array, shape: readonly number[]) => Tensor,
): Tensor {
  const tensor = onGpu?.(values, shape) ?? tf.tensor(values, [...shape]);
  frozen.add(tensor.dataId);
  // tfjs-node would hand all arrays over at their first use, and a base would be in memory twice.
  // TensorFlow may share this one's memory.
  const [id] = keepsPacked(tf) ? nodeBackendOf(tf).getInputTensorIds([tensor]) : [];
  const held = id === undefined ? undefined : bindingOf(tf)?.tensors.get(id);
  const isCopied = held === undefined ? tf.getBackend() === 'wasm' : held.borrowed === undefined;
  if (isCopied) free(values);
  return tensor;
}

/**
 * Turns packed numbers [..., columns / 2] into float32 [..., columns]. Call it within `tf.tidy`.
 *
 * @example
 * const rows = widen(tf, tf.gather(packed, ids), 'BF16');
 */
export function widen(tf: Tf, packed: Tensor, dtype: string): Tensor {
  const half = halfTypes[dtype]!;
  const halves = operation(tf, 'Bitcast', { T: float32, type: half }, packed);
  const wide = operation(tf, 'Cast', { SrcT: half, DstT: float32 }, halves);
  halves.dispose();
  return tf.reshape(wide, [...packed.shape.slice(0, -1), 2 * packed.shape.at(-1)!]);
}

/**
 * Turns rows of a quantized matrix into float32: `codes * scales - offsets`, in the layout of
 * `Quantized` (models/src/formats/quantized.ts). `parts`: these two or three tensors. Call it
 * within `tf.tidy`.
 *
 * @example
 * const matrix = dequantize(tf, 4, [codes, scales, offsets]);
 */
export function dequantize(tf: Tf, bits: 4 | 8, parts: readonly Tensor[]): Tensor {
  const [codes, scales, offsets] = parts as [Tensor, Tensor, Tensor?];
  const rows = codes.shape[0];
  // Each step in a scope of its own, so that no more than two copies of the matrix are in memory.
  const numbers = tf.tidy(() => {
    const bytes = operation(tf, 'Bitcast', { T: float32, type: bits === 8 ? int8 : uint8 }, codes);
    if (bits === 8) return operation(tf, 'Cast', { SrcT: int8, DstT: float32 }, bytes);
    const pairs = operation(
      tf,
      'Reshape',
      { T: uint8, Tshape: int32 },
      bytes,
      tf.tensor1d([rows, -1], 'int32'),
    );
    const byte = (value: number): Tensor =>
      operation(tf, 'Cast', { SrcT: float32, DstT: uint8 }, tf.scalar(value));
    const halves = [
      operation(tf, 'BitwiseAnd', { T: uint8 }, pairs, byte(15)),
      operation(tf, 'RightShift', { T: uint8 }, pairs, byte(4)),
    ];
    const whole = operation(
      tf,
      'ConcatV2',
      { T: uint8, Tidx: int32, N: 2 },
      ...halves,
      tf.scalar(1, 'int32'),
    );
    return operation(tf, 'Cast', { SrcT: uint8, DstT: float32 }, whole);
  });
  const scaled = tf.tidy(() =>
    tf.mul(tf.reshape(numbers, [scales.size, -1]), tf.reshape(scales, [-1, 1])),
  );
  numbers.dispose();
  const matrix = tf.reshape(
    offsets === undefined ? scaled : tf.sub(scaled, tf.reshape(offsets, [-1, 1])),
    [rows, -1],
  );
  scaled.dispose();
  return matrix;
}

/**
 * Runs an operation of TensorFlow on types that TF.js lacks. `attributes`: types, and the count
 * `N`. tfjs-node would refuse the result, and is told that it is float32: it only goes on to
 * operations that know better.
 */
function operation(
  tf: Tf,
  name: string,
  attributes: Readonly<Record<string, number>>,
  ...inputs: Tensor[]
): Tensor {
  const backend = nodeBackendOf(tf);
  const { TF_ATTR_INT, TF_ATTR_TYPE } = backend.binding;
  const typed = Object.entries(attributes).map(([key, value]): OpAttribute => ({
    name: key,
    type: key === 'N' ? TF_ATTR_INT : TF_ATTR_TYPE,
    value,
  }));
  const own = Object.getOwnPropertyDescriptor(backend, 'createOutputTensor');
  const create = backend.createOutputTensor.bind(backend);
  backend.createOutputTensor = (description) => create({ ...description, dtype: float32 });
  try {
    return backend.executeSingleOutput(name, typed, inputs);
  } finally {
    if (own === undefined) Reflect.deleteProperty(backend, 'createOutputTensor');
    else Object.defineProperty(backend, 'createOutputTensor', own);
  }
}

/** The operations between a packed matrix and its product, along each operation's first input. */
const widening = new Set(['Reshape', 'Cast', 'ConcatV2', 'BitwiseAnd', 'Mul', 'Sub']);

/**
 * The node of a graph at which the widening of a packed matrix begins. Undefined if `source` is no
 * such matrix.
 */
export function packedSource(
  byName: ReadonlyMap<string, GraphNode>,
  source: string,
): GraphNode | undefined {
  let node = byName.get(source);
  while (node !== undefined && widening.has(node.op)) node = byName.get(node.input[0]!);
  // Rows that were gathered from a matrix are activations.
  return node?.op === 'Bitcast' && byName.get(node.input[0]!)?.op !== 'GatherV2' ? node : undefined;
}

/**
 * Has a graph widen each matrix only when the other factor is there. It would widen all at once,
 * and keep them for the backward pass. A slice of a matrix also waits for the product before it.
 */
export function widenedLate<T extends { readonly nodes: readonly GraphNode[] }>(graph: T): T {
  const byName = new Map(graph.nodes.map((node) => [node.name, node]));
  const after = new Map<string, string[]>();
  let lastProduct: string[] = [];
  for (const { name, op, input } of graph.nodes) {
    const source = op === 'MatMul' ? packedSource(byName, input[1]!) : undefined;
    if (source === undefined || after.has(source.name)) continue;
    after.set(source.name, [
      input[0]!.split(':')[0]!,
      ...(byName.get(source.input[0]!)?.op === 'Slice' ? lastProduct : []),
    ]);
    lastProduct = [name];
  }
  const order = new Map(graph.nodes.map(({ name }, index) => [name, index]));
  const nodes = graph.nodes.map((node, index) => {
    // A factor that was computed later may depend on the matrix.
    const awaited = after.get(node.name)?.filter((each) => order.get(each)! < index) ?? [];
    return awaited.length === 0
      ? node
      : { ...node, input: [...node.input, ...awaited.map((each) => `^${each}`)] };
  });
  return { ...graph, nodes };
}
