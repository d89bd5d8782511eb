/** Kernels of TF.js that reduce along axes, and its products of matrices. */
import {
  apply,
  matMul,
  mean,
  type Node,
  reduce,
  reducers,
  reshape,
  softmax,
} from '@lockstep/compiler';
import { activate } from './elementwise.ts';
import { axesOf, type Call, forFloats, type Rule, type Rules } from './rule.ts';

interface Reduction {
  readonly axis?: number | number[] | null;
  /** The name of the axes in the kernel Max. */
  readonly reductionIndices?: number | number[] | null;
  readonly keepDims: boolean;
}

function reducing(compute: (x: Node, axes: number[]) => Node): Rule<Reduction> {
  return ({
    inputs: { x },
    attributes: { reductionIndices, axis = reductionIndices, keepDims },
  }) => {
    const axes = axesOf(x!, axis);
    const result = compute(x!, axes);
    return keepDims
      ? result
      : reshape(
          result,
          x!.shape.filter((_, each) => !axes.includes(each)),
        );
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

export const reductionRules: Rules = forFloats({
  Sum: reducing((x, axes) => reduce(reducers.sum, x, axes)),
  Max: reducing((x, axes) => reduce(reducers.max, x, axes)),
  Min: reducing((x, axes) => reduce(reducers.min, x, axes)),
  Mean: reducing(mean),
  Softmax: ({ inputs: { logits } }) => softmax(logits!),
  BatchMatMul: multiply,
  _FusedMatMul: multiply,
});
