/**
 * Rewrites a graph of float32 so that a part of it computes in 16 bits. Its inputs and outputs stay
 * float32. Pure.
 */
import { packedSource } from '../frozen.ts';
import { allTypes, type GraphNode, tensorValue } from './graph-def.ts';
import { ancestors } from './graph-walks.ts';
import type { Graph } from './trace.ts';

const { float32, int32, bfloat16, float16 } = allTypes;

/**
 * The operations that are computed in 16 bits.
 *
 * - `bf16`: products of matrices and convolutions, in bfloat16.
 * - `bf16 activations`: also the element-wise operations that follow them, as in a PyTorch model of
 *   bfloat16. Reductions are float32.
 * - `fp16`: products with the matrices of a frozen base, in float16, for GPUs whose tensor cores
 *   take no bfloat16.
 */
export type MixedPrecision = 'bf16' | 'bf16 activations' | 'fp16';

/**
 * TensorFlow's operations that multiply matrices or convolve, and which of their inputs are the
 * factors.
 */
const factorsOf: Readonly<Record<string, readonly number[]>> = {
  MatMul: [0, 1],
  BatchMatMulV2: [0, 1],
  Conv2D: [0, 1],
  Conv2DBackpropInput: [1, 2],
  Conv2DBackpropFilter: [0, 2],
};

/** Operations whose first input alone has the type of the result. */
const unary = [
  'Reshape',
  'ExpandDims',
  'Slice',
  'Transpose',
  'ReverseV2',
  'Neg',
  'Sigmoid',
  'Tanh',
  'Softmax',
];

/**
 * The inputs that have the type of the result, for an operation that keeps activations in 16 bits.
 * None for any other.
 */
function operandsOf({ op, input }: GraphNode): readonly number[] {
  if (unary.includes(op)) return [0];
  if (op === 'Select') return [1, 2];
  if (op === 'ConcatV2') return [...input.keys()].slice(0, -1);
  return ['Add', 'AddV2', 'AddN', 'Sub', 'Mul'].includes(op) ? [...input.keys()] : [];
}

/** A tensor of the new graph, in 16 bits. */
interface Narrow {
  readonly name: string;
  readonly type: number;
}

export function withMixedPrecision(graph: Graph, precision: MixedPrecision): Graph {
  const byName = new Map(graph.nodes.map((node) => [node.name, node]));
  const isProductWithBase = ({ op, input, attr }: GraphNode): boolean =>
    op === 'MatMul' &&
    attr['transpose_a']?.b !== true &&
    packedSource(byName, input[1]!) !== undefined;
  const writer = createWriter();
  for (const node of graph.nodes) {
    const { op, input, attr, name } = node;
    if (op === 'Cast' && ([bfloat16, float16] as unknown[]).includes(attr['SrcT']?.type))
      writer.narrow.set(name, { name: input[0]!, type: attr['SrcT']!.type! });
    const first = writer.narrow.get(input[0]!);
    const operands = precision === 'bf16 activations' ? operandsOf(node) : [];
    if (attr['T']?.type !== float32) writer.keep(node);
    else if (op === 'Reshape' && first !== undefined) writer.computeIn(first.type, node, [0]);
    else if (precision === 'fp16' && isProductWithBase(node)) scaledProduct(writer, node);
    else if (precision !== 'fp16' && op in factorsOf)
      writer.computeIn(bfloat16, node, factorsOf[op]!);
    else if (operands.some((index) => writer.narrow.get(input[index]!)?.type === bfloat16))
      writer.computeIn(bfloat16, node, operands);
    else writer.keep(node);
  }
  const needed = ancestors(writer.nodes, graph.outputs);
  const nodes = writer.nodes.filter(({ name, op }) => op === 'Placeholder' || needed.has(name));
  return { ...graph, nodes };
}

type Writer = ReturnType<typeof createWriter>;

function createWriter() {
  const nodes: GraphNode[] = [];
  /**
   * For tensors of the old graph that are only widened from 16 bits: what they are widened from.
   */
  const narrow = new Map<string, Narrow>();
  const written = new Set<string>();
  /** Adds a node, unless one with its name is there, and returns the name. */
  const add = (
    name: string,
    op: string,
    input: readonly string[],
    attr: GraphNode['attr'] = { T: { type: float32 } },
  ): string => {
    if (!written.has(name)) nodes.push({ name, op, input, attr });
    written.add(name);
    return name;
  };
  const cast = (name: string, source: string, from: number, to: number): string =>
    add(name, 'Cast', [source], {
      SrcT: { type: from },
      DstT: { type: to },
      Truncate: { b: false },
    });
  const rounded = (source: string, type: number): string => {
    const from = narrow.get(source) ?? { name: source, type: float32 };
    return from.type === type
      ? from.name
      : cast(derivedName(source, 'rounded'), from.name, from.type, type);
  };
  /** A node that only has to wait for a tensor need not have it widened. */
  const awaited = (source: string): string =>
    source.startsWith('^') ? `^${narrow.get(source.slice(1))?.name ?? source.slice(1)}` : source;
  return {
    nodes,
    narrow,
    add,
    cast,
    rounded,
    keep: (node: GraphNode): void => void nodes.push({ ...node, input: node.input.map(awaited) }),
    /**
     * Computes a node in a type of 16 bits. Under its own name, the result is float32 as before.
     */
    computeIn(
      type: number,
      { name, op, input, attr }: GraphNode,
      operands: readonly number[],
    ): void {
      const sources = input.map((source, index) =>
        operands.includes(index) ? rounded(source, type) : source,
      );
      const result = add(derivedName(name, 'narrow'), op, sources, { ...attr, T: { type } });
      narrow.set(name, { name: result, type });
      cast(name, result, type, float32);
    },
  };
}

const derivedName = (source: string, suffix: string): string =>
  `${source.replace(':', '-')}-${suffix}`;

/**
 * The L2 norm to which each row is scaled. No result then exceeds 16 times the norm of the matrix's
 * row or column, and float16 ends at 65,504.
 */
const rowNorm = 16;

/**
 * A product in float16, whose range is too small for gradients. Each row of the first factor has a
 * scale of its own, which is found anew for every product: unlike a GradScaler, this keeps no state
 * and never skips a step.
 */
function scaledProduct({ add, cast, rounded }: Writer, { name, input, attr }: GraphNode): void {
  const [x, matrix] = input as [string, string];
  const constant = (label: string, type: number, values: Float32Array | Int32Array): string =>
    add(label, 'Const', [], { dtype: { type }, value: { tensor: tensorValue(type, [], values) } });
  const ofX = (suffix: string): string => derivedName(x, suffix);
  const reduction = { T: { type: float32 }, Tidx: { type: int32 }, keep_dims: { b: true } };
  const squares = add(
    ofX('squares'),
    'Sum',
    [add(ofX('squared'), 'Square', [x]), constant('columns', int32, Int32Array.of(1))],
    reduction,
  );
  // A row of zeros gets a finite scale.
  const positive = add(ofX('positive'), 'AddV2', [
    squares,
    constant('tiny', float32, Float32Array.of(1e-30)),
  ]);
  const scale = add(ofX('scale'), 'Mul', [
    add(ofX('unit'), 'Rsqrt', [positive]),
    constant('row-norm', float32, Float32Array.of(rowNorm)),
  ]);
  const factors = [
    rounded(add(ofX('scaled'), 'Mul', [x, scale]), float16),
    rounded(matrix, float16),
  ];
  const product = add(derivedName(name, 'narrow'), 'MatMul', factors, {
    ...attr,
    T: { type: float16 },
  });
  add(name, 'RealDiv', [cast(derivedName(name, 'wide'), product, float16, float32), scale]);
}
