/** Kernels that work along axes. */
import type { Value } from '../graph.ts';
import { asFloats, asNumbers, axisOf, type Call, type Translations } from './call.ts';

type Axes = number | readonly number[] | null | undefined;
/** Max calls its axes `reductionIndices`. */
type Reduction = Call<{ axis?: Axes; reductionIndices?: Axes; keepDims?: boolean }>;

function reduce(call: Reduction, operator: string, x: Value = asNumbers(call, call.x)): Value {
  const { graph, attributes } = call;
  const axes = [attributes.axis ?? attributes.reductionIndices ?? [...call.x.shape.keys()]]
    .flat()
    .map((axis) => axisOf(axis, call.x));
  return axes.length === 0
    ? x
    : graph.op(operator, [x, graph.integers(axes)], {
        keepdims: attributes.keepDims === true ? 1 : 0,
      });
}

const position = (operator: string) => (call: Call<{ axis: number }>) =>
  call.graph.op(operator, [asNumbers(call, call.x)], { axis: call.attributes.axis, keepdims: 0 });

export const reductions: Translations = {
  Sum: (call: Reduction) => reduce(call, 'ReduceSum'),
  Prod: (call: Reduction) => reduce(call, 'ReduceProd'),
  Mean: (call: Reduction) => reduce(call, 'ReduceMean', asFloats(call, call.x)),
  Max: (call: Reduction) => reduce(call, 'ReduceMax'),
  Min: (call: Reduction) => reduce(call, 'ReduceMin'),
  Any: (call: Reduction) => reduce(call, 'ReduceMax'),
  All: (call: Reduction) => reduce(call, 'ReduceMin'),
  ArgMax: position('ArgMax'),
  ArgMin: position('ArgMin'),
  Softmax: ({ graph, x, attributes }: Call<{ dim: number }>) =>
    graph.op('Softmax', [x], { axis: attributes.dim }),
  Cumsum(call: Call<{ axis: number; exclusive: boolean; reverse: boolean }>) {
    const { axis, exclusive, reverse } = call.attributes;
    const inputs = [asNumbers(call, call.x), call.graph.scalar(axis, 'int64')];
    return call.graph.op('CumSum', inputs, {
      exclusive: Number(exclusive),
      reverse: Number(reverse),
    });
  },
  TopK({ graph, x, attributes }: Call<{ k: number }>) {
    return graph.node(
      { operator: 'TopK', attributes: {} },
      [x, graph.integers([attributes.k])],
      [x.type, 'int64'],
    );
  },
};
