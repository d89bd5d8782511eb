/**
 * Frozen weights on a backend. With TensorFlow, matrices of bfloat16 or float16 stay so in memory, and become float32, which is exact, for
 * the length of one product. TF.js has no such types: two numbers lie in each element of a float32 tensor, [rows, columns / 2].
 */
import { free, type Tensor, type Tf } from '@lockstep/shared';
import type { GraphNode } from './compile/graph-def.ts';
import { type NodeBackend, nodeBackendOf, type OpAttribute } from './compile/tfjs-node.ts';
import { backendName } from './tensorflow-kernels/node-op.ts';

/** TensorFlow's numbers for the types of 16 bits (tensorflow/core/framework/types.proto), by their names in safetensors. */
const halfTypes: Readonly<Record<string, number>> = { BF16: 14, F16: 19 };

const frozen = new WeakSet<object>();

/** Whether a tensor is a frozen weight: it never changes, may be large, and may hold other bits than float32 numbers. */
export function isFrozen({ dataId }: Tensor): boolean {
  return frozen.has(dataId);
}

/** Whether a weight stays in its type of 16 bits on this backend. Others are widened once, when they are loaded. */
export function staysPacked(tf: Tf, dtype: string, shape: readonly number[]): boolean {
  return tf.getBackend() === backendName && dtype in halfTypes && shape.length === 2 && shape[1]! % 2 === 0;
}

/**
 * Makes the tensor of a frozen weight. `values` are given away, and must not be used afterwards.
 *
 * @example
 * const gain = frozenTensor(tf, Float32Array.of(1, 2), [2]);
 */
export function frozenTensor(tf: Tf, values: Float32Array, shape: readonly number[]): Tensor {
  const tensor = tf.tensor(values, [...shape]);
  frozen.add(tensor.dataId);
  // tfjs-node would hand all arrays over at their first use, and a base would be in memory twice. TensorFlow may share this one's memory.
  if (tf.getBackend() === backendName) nodeBackendOf(tf).getInputTensorIds([tensor]);
  if (tf.getBackend() === 'wasm') free(values);
  return tensor;
}

/**
 * Turns packed numbers [..., columns / 2] into float32 [..., columns]. Call it within `tf.tidy`.
 *
 * @example
 * const rows = widen(tf, tf.gather(packed, ids), 'BF16');
 */
export function widen(tf: Tf, packed: Tensor, dtype: string): Tensor {
  const backend = nodeBackendOf(tf);
  const { TF_ATTR_TYPE, TF_FLOAT } = backend.binding;
  const type = (name: string, value: number): OpAttribute => ({ name, type: TF_ATTR_TYPE, value });
  const half = halfTypes[dtype]!;
  const halves = withResultAsFloat(backend, () =>
    backend.executeSingleOutput('Bitcast', [type('T', TF_FLOAT), type('type', half)], [packed]),
  );
  const wide = backend.executeSingleOutput('Cast', [type('SrcT', half), type('DstT', TF_FLOAT)], [halves]);
  halves.dispose();
  return tf.reshape(wide, [...packed.shape.slice(0, -1), 2 * packed.shape.at(-1)!]);
}

/** tfjs-node refuses results of 16 bits, so it is told that this one is float32. It only goes on to Cast, which knows better. */
function withResultAsFloat(backend: NodeBackend, run: () => Tensor): Tensor {
  const own = Object.getOwnPropertyDescriptor(backend, 'createOutputTensor');
  const create = backend.createOutputTensor.bind(backend);
  backend.createOutputTensor = (description) => create({ ...description, dtype: backend.binding.TF_FLOAT });
  try {
    return run();
  } finally {
    if (own === undefined) Reflect.deleteProperty(backend, 'createOutputTensor');
    else Object.defineProperty(backend, 'createOutputTensor', own);
  }
}

/** Has a graph widen each matrix only when the other factor is there. It would widen all at once, and keep them for the backward pass. */
export function widenedLate<T extends { readonly nodes: readonly GraphNode[] }>(graph: T): T {
  const byName = new Map(graph.nodes.map((node) => [node.name, node]));
  const after = new Map<string, string>();
  for (const { op, input } of graph.nodes) {
    let source = op === 'MatMul' ? byName.get(input[1]!) : undefined;
    // ConcatV2: the matrix has padded rows (padded-products.ts).
    while (source !== undefined && ['Reshape', 'Cast', 'ConcatV2'].includes(source.op)) source = byName.get(source.input[0]!);
    if (source?.op === 'Bitcast' && !after.has(source.name)) after.set(source.name, input[0]!.split(':')[0]!);
  }
  const order = new Map(graph.nodes.map(({ name }, index) => [name, index]));
  const nodes = graph.nodes.map((node, index) => {
    const factor = after.get(node.name);
    // A factor that was computed later may depend on the matrix.
    return factor !== undefined && order.get(factor)! < index ? { ...node, input: [...node.input, `^${factor}`] } : node;
  });
  return { ...graph, nodes };
}
