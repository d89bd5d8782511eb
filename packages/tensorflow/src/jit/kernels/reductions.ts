/** Kernels of TF.js that reduce along axes, and its products of matrices. */
import {
  apply,
  filled,
  findExtreme,
  matMul,
  mean,
  type Node,
  reduce,
  reducers,
  reshape,
  reverse,
  scan,
  softmax,
  sumPool,
} from '@lockstep/compiler';
import { elementCount } from '@lockstep/shared';
import { activate, anyPower } from './elementwise.ts';
import { axesOf, type Call, forDtype, forFloats, type Rule, type Rules } from './rule.ts';

interface Reduction {
  readonly axis?: number | number[] | null;
  /** The name of the axes in the kernel Max. */
  readonly reductionIndices?: number | number[] | null;
  readonly keepDims: boolean;
}

/** The result has the dtype of the input. */
function reducing(compute: (x: Node, axes: number[]) => Node): Rule<Reduction> {
  return ({
    inputs: { x },
    dtypes,
    attributes: { reductionIndices, axis = reductionIndices, keepDims },
  }) => {
    const axes = axesOf(x!, axis);
    const result = compute(x!, axes);
    const shape = keepDims ? result.shape : x!.shape.filter((_, each) => !axes.includes(each));
    return { node: reshape(result, shape), dtype: dtypes['x']! };
  };
}

export interface Fused {
  readonly activation?: string;
  readonly leakyreluAlpha?: number;
}

/** Adds the bias of a fused kernel, if it has one, and applies its activation. */
export function finishFused(product: Node, { inputs, attributes }: Call<Fused>): Node | undefined {
  const { bias, preluActivationWeights: slopes } = inputs;
  const { activation = 'linear', leakyreluAlpha = 0 } = attributes;
  return activate(
    activation,
    bias ? apply('add', product, bias) : product,
    slopes ?? leakyreluAlpha,
  );
}

function multiply(
  call: Call<Fused & Record<'transposeA' | 'transposeB', boolean>>,
): Node | undefined {
  const { inputs, attributes } = call;
  return finishFused(
    matMul(inputs['a']!, inputs['b']!, attributes.transposeA, attributes.transposeB),
    call,
  );
}

type Reducer = keyof typeof reducers;

const finding =
  (reducer: Reducer): Rule<{ axis: number }> =>
  ({ inputs: { x }, attributes }) => {
    const [axis] = axesOf(x!, attributes.axis) as [number];
    // The indices pass through float32.
    if (x!.shape[axis]! > 2 ** 24) return undefined;
    const indices = apply('toInt', findExtreme(reducers[reducer], x!, axis));
    return { node: reshape(indices, x!.shape.toSpliced(axis, 1)), dtype: 'int32' };
  };

const scanning =
  (reducer: Reducer): Rule<{ axis: number; exclusive: boolean; reverse: boolean }> =>
  ({ inputs: { x }, dtypes, attributes }) => {
    if (x!.shape.length === 0) return undefined;
    const axes = axesOf(x!, attributes.axis);
    const inOrder = (node: Node): Node => (attributes.reverse ? reverse(node, axes) : node);
    const totals = scan(reducers[reducer], inOrder(x!), axes[0]!, attributes.exclusive);
    return { node: inOrder(totals), dtype: dtypes['x']! };
  };

type Normalization = Record<'depthRadius' | 'bias' | 'alpha' | 'beta', number>;

/** For each element, the sum of those whose channels are within a radius of its own. */
function sumNeighbours(x: Node, depthRadius: number): Node {
  const size = x.shape.at(-1)!;
  const before = Math.min(depthRadius, size - 1);
  const slide = { size, positions: size, taps: 2 * before + 1, stride: 1, dilation: 1, before };
  return reshape(sumPool(reshape(x, [elementCount(x.shape) / size, size, 1]), [slide]), x.shape);
}

/** Local response normalization multiplies x by `scale`, a power of `norm`. */
function responseOf(x: Node, { depthRadius, bias, alpha, beta }: Normalization) {
  const norm = apply('fma', sumNeighbours(apply('square', x), depthRadius), alpha, bias);
  return { norm, scale: anyPower(norm, filled(-beta)) };
}

function responseGradient({ inputs: { x, y, dy }, attributes }: Call<Normalization>): Node {
  const { norm, scale } = responseOf(x!, attributes);
  const shares = apply('divide', apply('multiply', dy!, y!), norm);
  const factor = apply('multiply', x!, -2 * attributes.alpha * attributes.beta);
  const sums = sumNeighbours(shares, attributes.depthRadius);
  return apply('fma', factor, sums, apply('multiply', dy!, scale));
}

/** A table for each dtype. */
export const reductionRules: readonly Rules[] = [
  forFloats({
    Sum: reducing((x, axes) => reduce(reducers.sum, x, axes)),
    Max: reducing((x, axes) => reduce(reducers.max, x, axes)),
    Min: reducing((x, axes) => reduce(reducers.min, x, axes)),
    Mean: reducing(mean),
    Softmax: ({ inputs: { logits } }) => softmax(logits!),
    BatchMatMul: multiply,
    _FusedMatMul: multiply,
    Prod: reducing((x, axes) => reduce(reducers.product, x, axes)),
    ArgMax: finding('max'),
    ArgMin: finding('min'),
    Cumsum: scanning('sum'),
    Cumprod: scanning('product'),
    LRN: ({ inputs: { x }, attributes }: Call<Normalization>) =>
      apply('multiply', x!, responseOf(x!, attributes).scale),
    LRNGrad: responseGradient,
  }),
  forDtype('int32', {
    Sum: reducing((x, axes) => reduce(reducers.sumInts, x, axes)),
    Cumsum: scanning('sumInts'),
  }),
  forDtype('bool', {
    All: reducing((x, axes) => reduce(reducers.min, x, axes)),
    Any: reducing((x, axes) => reduce(reducers.max, x, axes)),
  }),
];
