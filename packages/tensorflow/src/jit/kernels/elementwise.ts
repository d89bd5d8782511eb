/** Kernels of TF.js that compute element by element. */
import {
  apply,
  broadcastTo,
  constant,
  type ElementwiseName,
  filled,
  floatOf,
  isApplied,
  type Node,
  reshape,
  uniformWord,
} from '@lockstep/compiler';
import { bool, type Call, forDtype, forFloats, type Rule, type Rules, type Typed } from './rule.ts';

const unary = {
  Abs: 'abs',
  Acos: 'acos',
  Acosh: 'acosh',
  Asin: 'asin',
  Asinh: 'asinh',
  Atanh: 'atanh',
  Ceil: 'ceil',
  Cos: 'cos',
  Cosh: 'cosh',
  Erf: 'erf',
  Exp: 'exp',
  Expm1: 'expm1',
  Floor: 'floor',
  Gelu: 'gelu',
  Log: 'log',
  Log1p: 'log1p',
  Neg: 'negate',
  Relu: 'relu',
  Round: 'round',
  Rsqrt: 'rsqrt',
  Sigmoid: 'sigmoid',
  Sign: 'sign',
  Sin: 'sin',
  Sinh: 'sinh',
  Softplus: 'softplus',
  Sqrt: 'sqrt',
  Square: 'square',
  Tan: 'tan',
  Tanh: 'tanh',
} as const;

const binary = {
  Add: 'add',
  Atan2: 'atan2',
  Maximum: 'maximum',
  Minimum: 'minimum',
  Mod: 'mod',
  Sub: 'subtract',
} as const;

const rulesFor = (
  table: Readonly<Record<string, ElementwiseName>>,
  names: readonly string[],
): Rules =>
  Object.fromEntries(
    Object.entries(table).map(([kernel, name]): [string, Rule] => [
      kernel,
      ({ inputs }) => apply(name, ...names.map((each) => inputs[each]!)),
    ]),
  );

function uniformValue(node: Node): number | undefined {
  const word = uniformWord(node);
  return word === undefined ? undefined : floatOf(word);
}

/** TF.js's gradients broadcast by multiplying with ones. */
function multiply(a: Node, b: Node): Node {
  const product = apply('multiply', a, b);
  if (uniformValue(a) === 1) return broadcastTo(b, product.shape);
  return uniformValue(b) === 1 ? broadcastTo(a, product.shape) : product;
}

/** Covers the small whole exponents, which losses and their gradients have. */
function power(base: Node, exponents: Node): Node | undefined {
  const exponent = uniformValue(exponents);
  if (exponent === undefined || !Number.isInteger(exponent) || Math.abs(exponent) > 8)
    return undefined;
  const factors = Array<Node>(Math.abs(exponent)).fill(base);
  const product = factors.reduce(
    multiply,
    apply('add', filled(1, base.shape), filled(0, exponents.shape)),
  );
  return exponent < 0 ? apply('divide', 1, product) : product;
}

/** The constants of SELU (Klambauer et al. 2017). */
const [seluScale, seluAlpha] = [1.050_700_987_355_480_5, 1.673_263_242_354_377_2];

/** The activations that TF.js fuses with a product, by their names there. */
export function activate(name: string, x: Node, slope: Node | number): Node | undefined {
  const activations: Readonly<Record<string, () => Node>> = {
    linear: () => x,
    relu: () => apply('relu', x),
    relu6: () => apply('clip', x, 0, 6),
    elu: () => apply('elu', x, 1),
    sigmoid: () => apply('sigmoid', x),
    leakyrelu: () => apply('leakyRelu', x, slope),
    prelu: () => apply('leakyRelu', x, slope),
  };
  return activations[name]?.();
}

/** A half is a root, as in the gradient of `rsqrt`. */
export function anyPower(base: Node, exponents: Node): Node {
  const exponent = uniformValue(exponents) ?? Number.NaN;
  const whole = power(base, filled(Math.abs(exponent) - 0.5, exponents.shape));
  if (whole === undefined) return power(base, exponents) ?? apply('pow', base, exponents);
  const product = multiply(whole, apply('sqrt', base));
  return exponent < 0 ? apply('divide', 1, product) : product;
}

/** The gradients of a division and of a reciprocal divide by a square, which may be flushed to zero. */
function divideTwice(a: Node, b: Node): Node | undefined {
  const [operand] = b.operands as [Node];
  if (isApplied('square', b)) return apply('divide', apply('divide', a, operand), operand);
  return isApplied('negate', b) ? divideTwice(apply('negate', a), operand) : undefined;
}

const ofFloats = forFloats({
  ...rulesFor(unary, ['x']),
  ...rulesFor(binary, ['a', 'b']),
  Multiply: ({ inputs: { a, b } }) => multiply(a!, b!),
  RealDiv: ({ inputs: { a, b } }) => divideTwice(a!, b!) ?? apply('divide', a!, b!),
  Pow: ({ inputs: { a, b } }) => anyPower(a!, b!),
  FloorDiv: ({ inputs: { a, b } }) => apply('floor', apply('divide', a!, b!)),
  Atan: ({ inputs: { x } }) => apply('atan2', x!, 1),
  SquaredDifference: ({ inputs: { a, b } }) => apply('square', apply('subtract', a!, b!)),
  Reciprocal: ({ inputs: { x } }) => apply('divide', 1, x!),
  AddN: ({ inputs }) => Object.values(inputs).reduce((sum, each) => apply('add', sum, each)),
  ClipByValue: ({
    inputs: { x },
    attributes,
  }: Call<Record<'clipValueMin' | 'clipValueMax', number>>) =>
    apply('clip', x!, attributes.clipValueMin, attributes.clipValueMax),

  Relu6: ({ inputs: { x } }) => apply('clip', x!, 0, 6),
  LeakyRelu: ({ inputs: { x }, attributes }: Call<{ alpha: number }>) =>
    apply('leakyRelu', x!, attributes.alpha),
  Prelu: ({ inputs: { x, alpha } }) => apply('leakyRelu', x!, alpha!),
  Step: ({ inputs: { x }, attributes }: Call<{ alpha: number }>) =>
    apply('step', x!, attributes.alpha),
  Elu: ({ inputs: { x } }) => apply('elu', x!, 1),
  EluGrad: ({ inputs: { dy, y } }) => apply('eluGradient', dy!, y!),
  Selu: ({ inputs: { x } }) => apply('multiply', apply('elu', x!, seluAlpha), seluScale),
  GeluGradient: ({ inputs: { dy, x } }) => apply('geluGradient', dy!, x!),

  FusedBatchNorm({
    inputs: { x, mean, variance, scale, offset },
    attributes,
  }: Call<{ varianceEpsilon?: number }>) {
    const inverse = apply('rsqrt', apply('add', variance!, attributes.varianceEpsilon ?? 0.001));
    return apply(
      'fma',
      apply('subtract', x!, mean!),
      multiply(inverse, scale ?? filled(1)),
      offset ?? 0,
    );
  },

  Less: ({ inputs: { a, b } }) => bool(apply('less', a!, b!)),
  LessEqual: ({ inputs: { a, b } }) => bool(apply('lessEqual', a!, b!)),
  Greater: ({ inputs: { a, b } }) => bool(apply('less', b!, a!)),
  GreaterEqual: ({ inputs: { a, b } }) => bool(apply('lessEqual', b!, a!)),
  IsNan: ({ inputs: { x } }) => bool(apply('notEqual', x!, x!)),
  IsInf: ({ inputs: { x } }) => bool(apply('equal', apply('abs', x!), Infinity)),
  IsFinite: ({ inputs: { x } }) => bool(apply('less', apply('abs', x!), Infinity)),
});

/** A number of this dtype. */
const scalarOf = (value: number, dtype: string): Node =>
  dtype === 'int32' ? constant(Int32Array.of(value), []) : filled(value);

const compare =
  (then: number, otherwise: number): Rule =>
  ({ inputs: { a, b }, dtypes }) => {
    if (dtypes['a'] !== dtypes['b']) return undefined;
    return bool(
      apply(dtypes['a'] === 'int32' ? 'whereEqualInts' : 'whereEqual', a!, b!, then, otherwise),
    );
  };

function cast({ inputs: { x }, dtypes, attributes: { dtype } }: Call<{ dtype: string }>): Typed {
  const from = dtypes['x'];
  if (from === dtype) return { node: x!, dtype };
  const float = from === 'int32' ? apply('toFloat', x!) : x!;
  if (dtype === 'bool') return bool(apply('notEqual', float, 0));
  return { node: dtype === 'int32' ? apply('toInt', float) : float, dtype };
}

function oneHot({
  inputs: { indices },
  attributes: { depth, onValue, offValue, dtype },
}: Call<Record<'depth' | 'onValue' | 'offValue', number> & { dtype: string }>): Typed {
  const classes = constant(
    new Int32Array(depth).map((_, index) => index),
    [depth],
  );
  const column = reshape(indices!, [...indices!.shape, 1]);
  const [on, off] = [onValue, offValue].map((value) => scalarOf(value, dtype));
  return { node: apply('whereEqualInts', column, classes, on!, off!), dtype };
}

export const elementwiseRules: Rules = {
  ...ofFloats,
  Equal: compare(1, 0),
  NotEqual: compare(0, 1),
  LogicalAnd: ({ inputs: { a, b } }) => bool(apply('where', a!, b!, 0)),
  LogicalOr: ({ inputs: { a, b } }) => bool(apply('where', a!, 1, b!)),
  LogicalXor: ({ inputs: { a, b } }) => bool(apply('notEqual', a!, b!)),
  LogicalNot: ({ inputs: { x } }) => bool(apply('equal', x!, 0)),
  Select: ({ inputs: { condition, t, e }, dtypes }) =>
    dtypes['t'] === dtypes['e'] && condition!.shape.length === t!.shape.length
      ? { node: apply('where', condition!, t!, e!), dtype: dtypes['t']! }
      : undefined,
  // Zero has the same bits in every dtype.
  ZerosLike: ({ inputs: { x }, dtypes }) => ({ node: filled(0, x!.shape), dtype: dtypes['x']! }),
  Cast: cast,
  OneHot: oneHot,
};

const integer = (node: Node): Typed => ({ node, dtype: 'int32' });
const ifLess = (...operands: (Node | number)[]): Node => apply('whereLessInts', ...operands);
/** Zero has the same bits in every dtype. */
const negated = (x: Node): Node => apply('subtractInts', 0, x);

/** Integers wrap around. */
export const integerRules: Rules = forDtype('int32', {
  Add: ({ inputs: { a, b } }) => integer(apply('addInts', a!, b!)),
  Sub: ({ inputs: { a, b } }) => integer(apply('subtractInts', a!, b!)),
  Multiply: ({ inputs: { a, b } }) => integer(apply('multiplyInts', a!, b!)),
  BitwiseAnd: ({ inputs: { a, b } }) => integer(apply('andInts', a!, b!)),
  Neg: ({ inputs: { x } }) => integer(negated(x!)),
  Abs: ({ inputs: { x } }) => integer(ifLess(x!, 0, negated(x!), x!)),
  Minimum: ({ inputs: { a, b } }) => integer(ifLess(a!, b!, a!, b!)),
  Maximum: ({ inputs: { a, b } }) => integer(ifLess(a!, b!, b!, a!)),
  Less: ({ inputs: { a, b } }) => bool(ifLess(a!, b!, 1, 0)),
  LessEqual: ({ inputs: { a, b } }) => bool(ifLess(b!, a!, 0, 1)),
  Greater: ({ inputs: { a, b } }) => bool(ifLess(b!, a!, 1, 0)),
  GreaterEqual: ({ inputs: { a, b } }) => bool(ifLess(a!, b!, 0, 1)),
});
