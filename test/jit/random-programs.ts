/**
 * Random programs of TensorFlow.js, as data: a few lines of calls that share values, between weights
 * and inputs of awkward shapes. They leave out what TensorFlow.js's own `cpu` backend gets wrong or
 * refuses, such as the gradient of a padded average pooling.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';

type Shape = readonly number[];

/** A weight, an input, the result of a line, or the argument of a function that is differentiated. */
export class Variable {
  readonly name: string;
  readonly shape: Shape;
  readonly dtype: 'float32' | 'int32' | 'bool';
  /** Draws an element of a weight or an input. */
  readonly draw: () => number;

  constructor(name: string, shape: Shape, dtype: Variable['dtype'] = 'float32', draw = () => 0) {
    [this.name, this.shape, this.dtype, this.draw] = [name, shape, dtype, draw];
  }
}

/** `name` is that of a function below `tf`, or one of `ownFunctions`. */
class Call {
  readonly name: string;
  readonly args: readonly unknown[];

  constructor(name: string, args: readonly unknown[]) {
    [this.name, this.args] = [name, args];
  }
}

type Expression = Variable | Call;
const call = (name: string, ...args: unknown[]): Call => new Call(name, args);

export interface Program {
  readonly weights: readonly Variable[];
  readonly inputs: readonly Variable[];
  readonly lines: readonly (readonly [result: Variable, value: Call])[];
  /** The loss is the sum of each of these results times an input. */
  readonly outputs: readonly (readonly [result: Variable, factor: Variable])[];
}

export type Scope = ReadonlyMap<Variable, Tensor>;
/** Replaces the result of every call. */
export type Disturb = (result: Tensor) => Tensor;

function evaluate(tf: Tf, value: unknown, scope: Scope, disturb: Disturb): unknown {
  const inner = (each: unknown): unknown => evaluate(tf, each, scope, disturb);
  if (value instanceof Variable) return scope.get(value);
  if (Array.isArray(value)) return value.map(inner);
  if (!(value instanceof Call)) return value;
  const [first, second, third] = value.args;
  const ownFunctions: Record<string, () => unknown> = {
    at: () => (inner(first) as Record<string, Tensor>)[second as string],
    // As a gradient penalty has it: `second` is a function of `first`, differentiated at `third`.
    gradientOfSquares: () =>
      tf.grad((z) => {
        const withArgument = new Map(scope).set(first as Variable, z);
        return tf.sum(tf.square(evaluate(tf, second, withArgument, disturb) as Tensor));
      })(inner(third) as Tensor),
  };
  const operation = value.name
    .split('.')
    .reduce<unknown>((inside, key) => (inside as Record<string, unknown>)[key], tf);
  const result =
    ownFunctions[value.name]?.() ??
    (operation as (...args: unknown[]) => unknown)(...value.args.map(inner));
  return result instanceof tf.Tensor && result.dtype === 'float32' ? disturb(result) : result;
}

/** `given` has the weights and the inputs. */
export function runProgram(
  tf: Tf,
  { lines, outputs }: Program,
  given: Scope,
  disturb: Disturb = (result) => result,
): { readonly loss: Tensor; readonly results: Tensor[] } {
  const scope = new Map(given);
  for (const [result, value] of lines)
    scope.set(result, evaluate(tf, value, scope, disturb) as Tensor);
  const terms = outputs.map(([each, factor]) => tf.mul(scope.get(each)!, scope.get(factor)!));
  return {
    loss: tf.addN(terms.map((term) => tf.sum(term))),
    results: outputs.map(([result]) => scope.get(result)!),
  };
}

/** The program as text, for a failure. */
export function showProgram({ weights, inputs, lines }: Program): string {
  const show = (value: unknown): string => {
    if (value instanceof Variable) return value.name;
    if (value instanceof Call) return `${value.name}(${value.args.map(show).join(', ')})`;
    return Array.isArray(value) ? `[${value.map(show).join(', ')}]` : String(value);
  };
  return [
    [...weights, ...inputs]
      .map(({ name, dtype, shape }) => `${name}: ${dtype}${show(shape)}`)
      .join(', '),
    ...lines.map(([{ name, shape }, value]) => `${name} = ${show(value)}  // ${show(shape)}`),
  ].join('\n');
}

export interface ProgramOptions {
  /** Gives random numbers from 0 to below 1. */
  readonly next: () => number;
  /**
   * Whether all numbers are a few multiples of a half, and no operation rounds. Such a program is
   * full of ties, and of values on the kinks of functions.
   */
  readonly isExact: boolean;
  /** The most elements of the first tensor, which has at least an eighth as many. */
  readonly mostElements: number;
}

function createDice(next: () => number) {
  const int = (least: number, most: number): number =>
    least + Math.floor(next() * (most - least + 1));
  return {
    int,
    flag: (): boolean => next() < 0.5,
    pick: <T>(...options: T[]): T => options[int(0, options.length - 1)]!,
    shuffled: <T>(items: readonly T[]): T[] =>
      items
        .map((item) => [next(), item] as const)
        .toSorted((left, right) => left[0] - right[0])
        .map(([, item]) => item),
  };
}

/** Makes the operands of a line. */
interface Operands {
  /** A new weight, whose elements are at most twice `scale` in size, unless the program is exact. */
  readonly weight: (shape: Shape, scale?: number) => Variable;
  readonly input: (shape: Shape) => Variable;
  readonly indices: (shape: Shape, count: number) => Variable;
  readonly mask: (shape: Shape) => Variable;
  /** The results of earlier lines. */
  readonly earlier: () => readonly Variable[];
}

/** Makes a call from a value and its shape. */
type Step = (x: Expression, shape: Shape) => Call;

/** The steps that a program may take: lists of one kind each, which are equally likely. */
function createSteps({ next, isExact }: ProgramOptions, operands: Operands): Step[][] {
  const { int, flag, pick, shuffled } = createDice(next);
  const { weight, input, indices, mask, earlier } = operands;
  const oneOf = (names: string): string => pick(...names.split(' '));
  const axis = (shape: Shape): number => int(0, shape.length - 1);
  const axes = (shape: Shape): number[] => shuffled([...shape.keys()]).slice(0, 1 + axis(shape));
  const pair = (most: number): number[] => [int(1, most), int(1, most)];
  const channels = (): number => pick(1, 2, 3, 5, 8, 16, 19, 33);
  const positive = (x: unknown): Call => call('add', call('abs', x), 0.5);
  /** A shape that can be broadcast to this one. */
  const within = (shape: Shape): Shape =>
    shape.slice(flag() ? 0 : int(0, shape.length)).map((side) => pick(side, side, 1));
  const other = (shape: Shape): Variable => {
    const fits = (own: Shape): boolean =>
      own.length <= shape.length &&
      own.every((side, at) => side === 1 || side === shape.at(at - own.length));
    const known = earlier().filter((each) => fits(each.shape));
    return known.length > 0 && flag() ? pick(...known) : pick(weight, input)(within(shape));
  };
  /** Deals the prime factors of a shape's size out to so many axes. */
  const reshaped = (shape: Shape, rank: number): number[] => {
    const sides = Array<number>(rank).fill(1);
    for (let rest = elementCount(shape), factor = 2; rest > 1; factor += 1)
      for (; rest % factor === 0; rest /= factor) sides[int(0, rank - 1)]! *= factor;
    return sides;
  };
  const ofRank =
    (rank: number, step: Step): Step =>
    (x, shape) => {
      if (shape.length === rank) return step(x, shape);
      const sides = reshaped(shape, rank);
      return step(call('reshape', x, sides), sides);
    };
  /** A weight that keeps the size of sums of so many products. */
  const kernel = (shape: Shape, products: number): Variable => weight(shape, products ** -0.5);
  /** Strides and padding. */
  const sliding = (): unknown[] => [pair(3), oneOf('same same valid')];
  const rounding = (...steps: Step[]): Step[] => (isExact ? [] : steps);

  const unary: Step[] = [
    (x) => call(oneOf('abs neg relu relu6 square clone'), x),
    (x) => call('leakyRelu', x, pick(0, 0.25, -0.5, 2)),
    (x) => call('clipByValue', x, pick(-1, 0, -0.5), pick(0.5, 1)),
    (x) => call('add', x, call(oneOf('floor ceil round sign step zerosLike onesLike'), x)),
    ...rounding(
      (x) => call(oneOf('elu selu sigmoid tanh softplus erf atan asinh'), x),
      (x) => call(oneOf('exp expm1 sinh cosh sin cos tan'), call('tanh', x)),
      (x) => call(oneOf('log log1p sqrt rsqrt reciprocal'), positive(x)),
      (x) => call('pow', positive(x), pick(-2, -1, -0.5, 0, 0.5, 1.5, 3)),
      (x) => call('mul', x, call(oneOf('sigmoid tanh'), x)),
    ),
  ];
  const binary: Step[] = [
    (x, s) => call(oneOf('add sub mul'), ...shuffled([x, other(s)])),
    // Their gradients do not broadcast.
    (x, s) =>
      call(
        oneOf('maximum minimum squaredDifference'),
        ...shuffled([x, pick<Expression>(weight(s), call('neg', x))]),
      ),
    (x, s) => call('addN', [x, weight(s), x]),
    (x, s) => call('prelu', x, weight(s.slice(-1))),
    (x, s) => call('where', mask(s), x, weight(s)),
    (x, s) => call('where', call('greaterEqual', x, other(s)), input(s), x),
    (x, s) => {
      const both = call(oneOf('logicalAnd logicalOr'), mask(within(s)), mask(within(s)));
      return call('mul', x, call('cast', both, 'float32'));
    },
    (x, s) => {
      const whole = call(
        oneOf('add sub mul less equal'),
        indices(within(s), 4),
        indices(within(s), 4),
      );
      return call('add', x, call('cast', whole, 'float32'));
    },
    ...rounding(
      (x, s) => call(oneOf('div atan2'), x, positive(other(s))),
      (x, s) => call('pow', positive(x), call('tanh', other(s))),
    ),
  ];
  const reductions: Step[] = [
    (x, s) => call(oneOf('sum max min'), x, axes(s), flag()),
    (x, s) => call('sub', x, call('max', x, axes(s), true)),
    (x, s) => call('cumsum', x, s.length - 1, flag(), flag()),
    (x, s) => call('mul', x, call('oneHot', call(oneOf('argMax argMin'), x, -1), s.at(-1))),
    ...rounding(
      (x, s) => call(oneOf('mean logSumExp'), x, axes(s), flag()),
      (x, s) => call('sub', x, call('mean', x, axes(s), true)),
      (x, s) =>
        call(
          'at',
          call(
            'moments',
            x,
            axes(s).toSorted((a, b) => a - b),
            true,
          ),
          'variance',
        ),
      (x) => call(oneOf('softmax logSoftmax'), x),
      (x, s) => {
        const loss = oneOf('meanSquaredError huberLoss hingeLoss sigmoidCrossEntropy');
        return call(`losses.${loss}`, call('cast', mask(s), 'float32'), x);
      },
    ),
  ];
  const movements: Step[] = [
    (x, s) => call('reshape', x, reshaped(s, int(1, 5))),
    (x, s) => call('transpose', x, shuffled([...s.keys()])),
    (x, s) => call('reverse', x, axes(s)),
    (x, s) =>
      call(
        'pad',
        x,
        s.map(() => pick([0, 0], [int(0, 2), int(0, 2)])),
        pick(0, 1.5),
      ),
    (x, s) => {
      const start = s.map((side) => pick(0, int(0, side - 1)));
      return call(
        'slice',
        x,
        start,
        s.map((side, at) => pick(-1, int(1, side - start[at]!))),
      );
    },
    (x, s) => {
      const at = axis(s);
      return call(
        'concat',
        shuffled([x, pick(x, call('relu', x), weight(s.with(at, int(1, 5))))]),
        at,
      );
    },
    (x, s) => call('stack', [x, pick(x, call('neg', x), weight(s))], int(0, s.length)),
  ];
  const selections: Step[] = [
    ofRank(3, (x, s) =>
      call(
        'tile',
        x,
        s.map(() => pick(1, 1, 2, 3)),
      ),
    ),
    ofRank(3, (x, s) => call('broadcastTo', call('expandDims', x, 0), [int(2, 3), ...s])),
    (x, s) => call('at', call('split', x, 2, axis(s)), int(0, 1)),
    ofRank(3, (x, s) => {
      const at = axis(s);
      return call('gather', x, indices([int(1, 20)], s[at]!), at);
    }),
    (x, s) => call('unsortedSegmentSum', x, indices([s[0]!], 4), 4),
    ofRank(2, (x, [count, width]) =>
      call('add', x, call('gather', weight([7, width!]), indices([count!], 7))),
    ),
    // An embedding so large that its gradient is returned as rows. Some are looked up twice.
    (x) => {
      const [count, width] = [int(1, 6), pick(257, 512)];
      const rows = call(
        'gather',
        weight([128, width]),
        call('mul', indices([count], 4), indices([count], 40)),
      );
      return call(
        'add',
        x,
        call('mul', call('sum', call('mul', rows, input([count, width]))), 1 / 32),
      );
    },
  ];
  const products: Step[] = [
    ofRank(2, (x, s) => {
      const [isLeftTransposed, isRightTransposed] = [flag(), flag()];
      const sides = [s[isLeftTransposed ? 0 : 1]!, channels()];
      const right = kernel(isRightTransposed ? sides.toReversed() : sides, sides[0]!);
      return call('matMul', x, right, isLeftTransposed, isRightTransposed);
    }),
    ofRank(3, (x, s) => call('mul', call('matMul', x, pick(x, weight(s)), false, true), 1 / 16)),
    ofRank(4, (x, s) =>
      call('conv2d', x, kernel([...pair(4), s[3]!, channels()], 6 * s[3]!), ...sliding()),
    ),
  ];
  const images: Step[] = [
    ofRank(3, (x, s) =>
      call(
        'conv1d',
        x,
        kernel([int(1, 7), s[2]!, channels()], 4 * s[2]!),
        int(1, 4),
        oneOf('same valid'),
      ),
    ),
    ofRank(4, (x, s) =>
      call('depthwiseConv2d', x, kernel([...pair(4), s[3]!, int(1, 3)], 6), ...sliding()),
    ),
    ofRank(4, (x, [count, height, width, depth]) => {
      const [strides, outputs] = [pair(3), channels()];
      const shape = [count, height! * strides[0]!, width! * strides[1]!, outputs];
      return call(
        'conv2dTranspose',
        x,
        kernel([...pair(5), outputs, depth!], 4 * depth!),
        shape,
        strides,
        'same',
      );
    }),
    ofRank(4, (x) => call('maxPool', x, pair(3), ...sliding())),
    // The gradient on `cpu` is right only for one image.
    ofRank(3, (x, s) => call('image.resizeNearestNeighbor', x, [2 * s[0]!, 2 * s[1]!])),
    ...rounding(
      ofRank(4, (x) => call('avgPool', x, pair(3), pair(3), 'valid')),
      // The gradient on `cpu` swaps height and width.
      ofRank(4, (x, [, height, width]) => {
        const side = Math.min(height!, width!);
        const square = call('slice', x, [0, 0, 0, 0], [-1, side, side, -1]);
        return call('image.resizeBilinear', square, [int(2, 12), int(2, 12)]);
      }),
      ofRank(4, (x, s) => {
        const [mean, variance, offset, scale] = [0, 1, 2, 3].map(() => weight([s[3]!]));
        return call('batchNorm', x, mean, positive(variance), offset, scale, 0.001);
      }),
      // Attention.
      ofRank(4, (x, s) =>
        call('matMul', call('softmax', call('matMul', x, kernel(s, s[3]!), false, true)), x),
      ),
    ),
  ];
  const penalty: Step = (x, s) => {
    const z = new Variable('z', s);
    const linear = pick(...products, ...movements.slice(0, 4))(z, s);
    return call(
      'gradientOfSquares',
      z,
      call(oneOf(isExact ? 'relu neg' : 'relu softplus atan'), linear),
      x,
    );
  };
  return [unary, binary, reductions, movements, selections, products, images, [penalty]];
}

/** Around the lengths of vectors and tiles. */
const sides = [1, 1, 2, 2, 3, 3, 4, 5, 7, 8, 9, 15, 16, 17, 31, 33, 48, 65, 130, 257, 1030];

/** `tf` tries each line, for the shape of its result. */
export function randomProgram(tf: Tf, options: ProgramOptions): Program {
  const { next, isExact, mostElements } = options;
  const { int, pick } = createDice(next);
  const weights: Variable[] = [];
  const inputs: Variable[] = [];
  const lines: [Variable, Call][] = [];
  const number =
    (scale = 1) =>
    (): number =>
      isExact ? int(-3, 3) / 2 : (4 * next() - 2) * scale;
  const add = (
    shape: Shape,
    dtype: Variable['dtype'],
    draw: () => number,
    to = inputs,
  ): Variable => {
    to.push(new Variable(`${to === inputs ? 'x' : 'w'}${to.length}`, shape, dtype, draw));
    return to.at(-1)!;
  };
  const operands: Operands = {
    weight: (shape, scale) => add(shape, 'float32', number(scale), weights),
    input: (shape) => add(shape, 'float32', number()),
    indices: (shape, count) => add(shape, 'int32', () => int(0, count - 1)),
    mask: (shape) => add(shape, 'bool', () => int(0, 1)),
    earlier: () => lines.map(([result]) => result),
  };

  /** Drops a line that TensorFlow.js refuses, or that is too large, with its operands. */
  function tryLine(make: () => Call): void {
    const [weightCount, inputCount] = [weights.length, inputs.length];
    const value = make();
    const shape = shapeOf(tf, value, 8 * mostElements + 2 ** 16);
    const size = shape === undefined ? 0 : elementCount(shape);
    if (size > 0 && size <= 4 * mostElements && shape!.length <= 5)
      lines.push([new Variable(`v${lines.length}`, shape!), value]);
    else [weights.length, inputs.length] = [weightCount, inputCount];
  }

  const first = Array.from({ length: pick(1, 2, 2, 3, 3, 4, 4, 4, 5) }, () => pick(...sides));
  while (elementCount(first) > mostElements) {
    const at = int(0, first.length - 1);
    first[at] = Math.ceil(first[at]! / 2);
  }
  const stretched = int(0, first.length - 1);
  while (8 * elementCount(first) < mostElements) first[stretched]! *= 3;
  tryLine(() => call(pick('add', 'mul'), operands.input(first), operands.weight(first)));
  const steps = createSteps(options, operands);
  for (const length = int(3, isExact ? 5 : 8); lines.length < length;) {
    const [x] = next() < 0.75 ? lines.at(-1)! : pick(...lines);
    // A scalar has no axis to work along.
    const [value, shape] = x.shape.length === 0 ? [call('reshape', x, [1]), [1]] : [x, x.shape];
    tryLine(() => pick(...pick(...steps))(value, shape));
  }
  const read = new Set(lines.flatMap(([, value]) => variablesIn(value)));
  const outputs = lines
    .filter(([result]) => !read.has(result) || next() < 0.1)
    .map(([result]) => [result, operands.input(result.shape)] as const);
  return { weights, inputs, lines, outputs };
}

function variablesIn(value: unknown): Variable[] {
  if (value instanceof Variable) return [value];
  const parts = value instanceof Call ? value.args : value;
  return Array.isArray(parts) ? parts.flatMap(variablesIn) : [];
}

/** Undefined if the call is refused, or if one of its operands or parts has too many elements. */
function shapeOf(tf: Tf, value: Call, mostElements: number): Shape | undefined {
  const bounded: Disturb = (tensor) => {
    if (tensor.size === 0 || tensor.size > mostElements) throw new RangeError('a bad size');
    return tensor;
  };
  try {
    return tf.tidy(() => {
      const zeros = variablesIn(value).map(
        (each) => [each, bounded(tf.zeros([...each.shape], each.dtype))] as const,
      );
      return (evaluate(tf, value, new Map(zeros), bounded) as Tensor).shape;
    });
  } catch {
    return undefined;
  }
}
