/** Kernels that compute each element by itself. */
import type { Value } from '../graph.ts';
import type { Size } from '../sizes.ts';
import { asFloats, asNumbers, type Call, type Translation, type Translations } from './call.ts';

/** The inputs as numbers of one type. */
function numbersOf(call: Call, inputs: readonly Value[] = call.all): Value[] {
  return inputs.map((each) =>
    inputs.some(({ type }) => type === 'float32') ? asFloats(call, each) : asNumbers(call, each),
  );
}

const floatsOf = (call: Call): Value[] => call.all.map((each) => asFloats(call, each));
const onFloats =
  (operator: string): Translation =>
  (call: Call) =>
    call.graph.op(operator, floatsOf(call));
const onNumbers =
  (operator: string): Translation =>
  (call: Call) =>
    call.graph.op(operator, numbersOf(call));
const onBools =
  (operator: string): Translation =>
  (call: Call) =>
    call.graph.op(operator, call.all);

/** Kernels whose operator has the same name. */
const alike = (names: string, translate: (operator: string) => Translation): Translations =>
  Object.fromEntries(names.split(' ').map((name) => [name, translate(name)]));

/** A formula of float32. */
const formula =
  (compute: (op: Call['graph']['op'], x: Value, y: Value) => Value): Translation =>
  (call: Call) =>
    compute(call.graph.op.bind(call.graph), ...(floatsOf(call) as [Value, Value]));

const squared = ({ graph }: Call, x: Value): Value => graph.op('Mul', [x, x]);

/**
 * The remainder with the sign of the divisor. For floats, ONNX has only that with the sign of the
 * dividend.
 */
function remainder({ graph }: Call, a: Value, b: Value): Value {
  if (a.type !== 'float32') return graph.op('Mod', [a, b]);
  return graph.op('Sub', [a, graph.op('Mul', [graph.op('Floor', [graph.op('Div', [a, b])]), b])]);
}

export const elementwise: Translations = {
  ...alike('Elu Selu Sigmoid Softplus Tanh Relu Erf Exp Log Sqrt Reciprocal Pow', onFloats),
  ...alike(
    'Sin Cos Tan Asin Acos Atan Sinh Cosh Asinh Acosh Atanh Floor Ceil Round IsInf',
    onFloats,
  ),
  ...alike('Add Sub Neg Abs Sign Equal Greater Less', onNumbers),
  Multiply: onNumbers('Mul'),
  RealDiv: onFloats('Div'),
  Maximum: onNumbers('Max'),
  Minimum: onNumbers('Min'),
  GreaterEqual: onNumbers('GreaterOrEqual'),
  LessEqual: onNumbers('LessOrEqual'),
  NotEqual: (call: Call) => call.graph.op('Not', [call.graph.op('Equal', numbersOf(call))]),
  LogicalAnd: onBools('And'),
  LogicalOr: onBools('Or'),
  LogicalNot: onBools('Not'),
  IsNan: onFloats('IsNaN'),
  IsFinite: formula((op, x) => op('Less', [op('Abs', [x]), Infinity])),
  // Every result is cast to its type.
  Cast: ({ x }: Call) => x,
  AddN: (call: Call) => numbersOf(call).reduce((sum, each) => call.graph.op('Add', [sum, each])),
  Square: (call: Call) => squared(call, asNumbers(call, call.x)),
  SquaredDifference: (call: Call) => squared(call, call.graph.op('Sub', numbersOf(call))),
  Rsqrt: formula((op, x) => op('Reciprocal', [op('Sqrt', [x])])),
  Log1p: formula((op, x) => op('Log', [op('Add', [x, 1])])),
  Expm1: formula((op, x) => op('Sub', [op('Exp', [x]), 1])),
  Relu6: formula((op, x) => op('Clip', [x, 0, 6])),
  Prelu: formula((op, x, alpha) => op('Where', [op('Less', [x, 0]), op('Mul', [x, alpha]), x])),
  LeakyRelu: (call: Call<{ alpha: number }>) =>
    call.graph.op('LeakyRelu', floatsOf(call), { alpha: { float: call.attributes.alpha } }),
  Step({ graph, x, attributes: { alpha } }: Call<{ alpha: Size }>) {
    return graph.op('Where', [
      graph.op('Greater', [graph.cast(x, 'float32'), 0]),
      1,
      graph.scalar(alpha, 'float32'),
    ]);
  },
  ClipByValue({ graph, x, attributes }: Call<{ clipValueMin: Size; clipValueMax: Size }>) {
    const bounds = [attributes.clipValueMin, attributes.clipValueMax].map((bound) =>
      graph.scalar(bound, 'float32'),
    );
    return graph.op('Clip', [graph.cast(x, 'float32'), ...bounds]);
  },
  Mod: (call: Call) => remainder(call, ...(numbersOf(call) as [Value, Value])),
  FloorDiv(call: Call) {
    const { graph } = call;
    const [a, b] = numbersOf(call) as [Value, Value];
    if (a.type === 'float32') return graph.op('Floor', [graph.op('Div', [a, b])]);
    // ONNX rounds a quotient of integers towards 0.
    return graph.op('Div', [graph.op('Sub', [a, remainder(call, a, b)]), b]);
  },
  Select(call: Call) {
    const { condition, t, e } = call.inputs;
    return call.graph.op('Where', [condition, ...numbersOf(call, [t!, e!])]);
  },
  FusedBatchNorm({
    graph,
    x,
    inputs: { mean, variance, scale, offset },
    attributes,
  }: Call<{ varianceEpsilon: Size }>) {
    const deviation = graph.op('Sqrt', [
      graph.op('Add', [variance, graph.scalar(attributes.varianceEpsilon, 'float32')]),
    ]);
    const scaled = graph.op('Mul', [
      graph.op('Sub', [x, mean]),
      graph.op('Div', [scale ?? 1, deviation]),
    ]);
    return offset === undefined ? scaled : graph.op('Add', [scaled, offset]);
  },
};
