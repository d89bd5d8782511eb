/**
 * Products of matrices, and the bias and activation that TF.js fuses with them and with
 * convolutions.
 */
import type { Value } from '../graph.ts';
import { asFloats, type Call, type Operand, type Translation, type Translations } from './call.ts';
import { elementwise } from './elementwise.ts';

function multiply(call: Call<{ transposeA: boolean; transposeB: boolean }>): Value {
  const { graph, inputs, attributes, shape } = call;
  const factorOf = (x: Operand, isTransposed: boolean): Value => {
    // TF.js makes a matrix a batch of one. ONNX Runtime prepares constant weights only if they are
    // a matrix.
    const isMatrix = x.shape.slice(0, -2).every((size) => size === 1);
    const rank = isMatrix ? 2 : x.shape.length;
    const factor = asFloats(
      call,
      x.shape.length === rank ? x : graph.reshape(x, x.shape.slice(-2)),
    );
    return isTransposed
      ? graph.op('Transpose', [factor], { perm: [...Array(rank - 2).keys(), rank - 1, rank - 2] })
      : factor;
  };
  return graph.reshape(
    graph.op('MatMul', [
      factorOf(inputs['a']!, attributes.transposeA),
      factorOf(inputs['b']!, attributes.transposeB),
    ]),
    shape,
  );
}

/** The kernel of each activation that can be fused. */
const activations = {
  relu: 'Relu',
  relu6: 'Relu6',
  elu: 'Elu',
  sigmoid: 'Sigmoid',
  leakyrelu: 'LeakyRelu',
  prelu: 'Prelu',
} as const;

/** Adds the bias and the activation of a fused kernel to its product. */
export function fused(product: (call: Call<never>) => Value): Translation {
  return (
    call: Call<{ activation?: keyof typeof activations | 'linear'; leakyreluAlpha?: number }>,
  ) => {
    const {
      graph,
      inputs: { bias, preluActivationWeights },
      attributes: { activation = 'linear', leakyreluAlpha },
      shape,
    } = call;
    const plain = product(call as Call<never>);
    const x = {
      ...(bias === undefined ? plain : graph.op('Add', [plain, asFloats(call, bias)])),
      shape,
    };
    if (activation === 'linear') return x;
    const all = activation === 'prelu' ? [x, preluActivationWeights!] : [x];
    return elementwise[activations[activation]]!({
      ...call,
      x,
      all,
      attributes: { alpha: leakyreluAlpha } as never,
    });
  };
}

export const products: Translations = { BatchMatMul: multiply, _FusedMatMul: fused(multiply) };
