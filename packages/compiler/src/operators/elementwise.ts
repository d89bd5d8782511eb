/**
 * Element-wise operators, which broadcast their operands. A bool is the float32 0 or 1. Whatever
 * returns a number returns NaN for a NaN, apart from what `where` does not choose.
 */
import { defineFormula, type Formula, type Scalar, scalar } from '../graph/formula.ts';
import { filled, map, type Node } from '../graph/node.ts';
import * as functions from './functions.ts';
import { broadcastShape, broadcastTo } from './movement.ts';
import * as trigonometry from './trigonometry.ts';

const { add, subtract, multiply, divide, sqrt, fma, floor, round } = scalar;
const { ifLess, ifAtMost, ifEqual, toInt, toFloat, and, xor, addInts, multiplyInts } = scalar;
const { abs, atLeast, atMost, expm1, negate, sigmoid } = functions;

/** GELU in its tanh form is x sigmoid(x (linear + cubic x^2)). */
const linear = 2 * Math.sqrt(2 / Math.PI);
const cubic = 0.044_715 * linear;
const geluShare = (x: Scalar): Scalar => sigmoid(multiply(x, fma(multiply(x, x), cubic, linear)));

const subtractInts = (a: Scalar, b: Scalar): Scalar =>
  addInts(addInts(a, xor(b, { word: -1 })), { word: 1 });

const definitions = {
  add: (a, b) => add(a, b),
  subtract: (a, b) => subtract(a, b),
  multiply: (a, b) => multiply(a, b),
  divide: (a, b) => divide(a, b),
  fma: (a, b, c) => fma(a, b, c),
  negate,
  abs,
  square: (x) => multiply(x, x),
  sqrt: (x) => sqrt(x),
  rsqrt: (x) => divide(1, sqrt(x)),
  floor: (x) => floor(x),
  ceil: (x) => negate(floor(negate(x))),
  round: (x) => round(x),
  sign: (x) => ifLess(0, x, 1, ifLess(x, 0, -1, ifEqual(x, 0, 0, x))),
  maximum: functions.maximum,
  minimum: functions.minimum,
  clip: (x, low, high) => atMost(high, atLeast(low, x)),

  exp: functions.exp,
  expm1,
  log: functions.log,
  log1p: functions.log1p,
  erf: functions.erf,
  pow: functions.pow,
  mod: functions.mod,
  sinh: functions.sinh,
  cosh: functions.cosh,
  asinh: functions.asinh,
  acosh: functions.acosh,
  atanh: functions.atanh,
  sin: trigonometry.sin,
  cos: trigonometry.cos,
  tan: trigonometry.tan,
  asin: trigonometry.asin,
  acos: trigonometry.acos,
  atan2: trigonometry.atan2,

  sigmoid,
  tanh: functions.tanh,
  softplus: functions.softplus,
  relu: (x) => atLeast(0, x),
  leakyRelu: (x, slope) => ifLess(0, x, x, multiply(x, slope)),
  /** The derivative of `leakyRelu`. */
  step: (x, slope) => ifAtMost(x, 0, slope, ifLess(0, x, 1, x)),
  elu: (x, scale) => ifLess(0, x, x, multiply(expm1(x), scale)),
  eluGradient: (dy, y) => ifLess(0, y, dy, multiply(dy, add(y, 1))),
  gelu: (x) => multiply(x, geluShare(x)),
  geluGradient(dy, x) {
    const share = geluShare(x);
    const inner = fma(multiply(x, x), 3 * cubic, linear);
    return multiply(dy, multiply(share, fma(multiply(x, subtract(1, share)), inner, 1)));
  },

  less: (a, b) => ifLess(a, b, 1, 0),
  lessEqual: (a, b) => ifAtMost(a, b, 1, 0),
  equal: (a, b) => ifEqual(a, b, 1, 0),
  notEqual: (a, b) => ifEqual(a, b, 0, 1),
  where: (condition, then, otherwise) => ifEqual(condition, 0, otherwise, then),
  whereEqual: (a, b, then, otherwise) => ifEqual(a, b, then, otherwise),
  /** The index of an element if it is the maximum or a NaN, and else infinity. */
  indexIfMaximum: (x, maximum, index) => ifEqual(x, maximum, index, ifEqual(x, x, Infinity, index)),

  toInt: (x) => toInt(x),
  toFloat: (x) => toFloat(x),
  /** Chooses by whether two int32 are equal. */
  whereEqualInts: (a, b, then, otherwise) => ifEqual(toFloat(xor(a, b)), 0, then, otherwise),
  /** Chooses by whether one int32 is less than another. Two that round to one float32 are close. */
  whereLessInts(a, b, then, otherwise) {
    const difference = subtract(toFloat(a), toFloat(b));
    const exact = ifEqual(difference, 0, toFloat(subtractInts(a, b)), difference);
    return ifLess(exact, 0, then, otherwise);
  },
  addInts: (a, b) => addInts(a, b),
  subtractInts,
  multiplyInts: (a, b) => multiplyInts(a, b),
  andInts: (a, b) => and(a, b),
  /** Sets what is smaller than a bound to +0. */
  flushBelow: (x, bound) => ifLess(abs(x), bound, 0, x),
  /** Gives all NaNs the same bits, whichever processor has made them. */
  canonicalize: (x) => ifEqual(x, x, x, Number.NaN),
} satisfies Record<string, (a: Scalar, b: Scalar, c: Scalar, d: Scalar) => Scalar>;

export type ElementwiseName = keyof typeof definitions;

export const formulas = Object.fromEntries(
  Object.entries(definitions).map(([name, define]) => [name, defineFormula(name, define)]),
) as Readonly<Record<ElementwiseName, Formula>>;

/** Applies an operator. A number stands for a float32 scalar. */
export function apply(name: ElementwiseName, ...operands: readonly (Node | number)[]): Node {
  const nodes = operands.map((each) => (typeof each === 'number' ? filled(each) : each));
  const shape = nodes.map((node) => node.shape).reduce(broadcastShape);
  return map(
    formulas[name],
    nodes.map((node) => broadcastTo(node, shape)),
  );
}

/** Whether a node is the result of an operator. */
export const isApplied = (name: ElementwiseName, node: Node): boolean =>
  node.kind === 'map' && node.formula === formulas[name];
