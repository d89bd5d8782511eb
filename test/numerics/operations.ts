/**
 * Random calls of every operation of TF.js that a recipe can call: shapes, types and attributes.
 * `operation-properties.ts` checks them.
 */
import type { Tensor, Tf } from '@lockstep/shared';

export type Dtype = 'float32' | 'int32' | 'bool';

/** A tensor among the arguments of a call. */
export class Input {
  readonly shape: readonly number[];
  readonly dtype: Dtype;
  readonly values: readonly number[];
  /** Whether the tensor keeps its type and gets no gradient, as indices, labels and boxes. */
  readonly isConstant: boolean;

  constructor(
    shape: readonly number[],
    dtype: Dtype,
    values: readonly number[],
    isConstant = false,
  ) {
    [this.shape, this.dtype, this.values, this.isConstant] = [shape, dtype, values, isConstant];
  }
}

/** Replaces the inputs among arguments, also within lists and objects. */
export function mapInputs(value: unknown, replace: (input: Input) => unknown): unknown {
  if (value instanceof Input) return replace(value);
  if (Array.isArray(value)) return value.map((each) => mapInputs(each, replace));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, mapInputs(each, replace)]),
  );
}

export const shownCall = (name: string, args: readonly unknown[]): string =>
  `${name}${JSON.stringify(mapInputs(args, ({ dtype, shape }) => `${dtype}[${shape.join()}]`)).replaceAll('"', '')}`;

export function runOperation(
  tf: Tf,
  name: string,
  args: readonly unknown[],
  tensorFor: (input: Input) => Tensor,
): Tensor[] {
  const operation = name
    .split('.')
    .reduce<unknown>((inside, key) => (inside as Record<string, unknown>)[key], tf) as (
    ...all: unknown[]
  ) => object;
  const result = operation(...(mapInputs(args, tensorFor) as unknown[]));
  return result instanceof tf.Tensor ? [result] : (Object.values(result) as Tensor[]);
}

/**
 * Returns the arguments of one call of each operation, by its name below `tf`. `next` gives random
 * numbers from 0 to below 1.
 */
export function operationsWith(next: () => number): Readonly<Record<string, () => unknown[]>> {
  const int = (least: number, most: number): number =>
    least + Math.floor(next() * (most - least + 1));
  const pick = <T>(...options: T[]): T => options[int(0, options.length - 1)]!;
  const flag = (): boolean => pick(true, false);
  const list = <T>(length: number, make: (index: number) => T): T[] =>
    Array.from({ length }, (_, index) => make(index));
  const shuffled = <T>(items: readonly T[]): T[] =>
    items
      .map((item) => [next(), item] as const)
      .toSorted((left, right) => left[0] - right[0])
      .map(([, item]) => item);
  const sizeOf = (shape: readonly number[]): number =>
    shape.reduce((product, size) => product * size, 1);

  const dtype = (): Dtype => pick('float32', 'float32', 'int32', 'bool');
  const shape = (least = 0, most = 4): number[] =>
    list(int(least, most), () => (next() < 0.02 ? 0 : int(1, 4)));
  /**
   * Floats lie apart from one another and from whole numbers, where many operations have a kink.
   */
  const tensor = (
    sizes: readonly number[],
    type: Dtype = 'float32',
    [low, high] = [-3, 3],
  ): Input => {
    const size = sizeOf(sizes);
    const floats = (): number[] =>
      shuffled(
        list(size, (index) =>
          Math.fround(low + ((index + 0.2 + 0.6 * next()) * (high - low)) / size),
        ),
      );
    const whole = (): number[] =>
      list(size, () => (type === 'bool' ? int(0, 1) : int(Math.ceil(low), Math.floor(high))));
    return new Input(sizes, type, type === 'float32' ? floats() : whole());
  };
  const any = (least?: number, most?: number, range?: [number, number]): Input =>
    tensor(shape(least, most), dtype(), range);
  const fixed = (input: Input): Input => new Input(input.shape, input.dtype, input.values, true);
  const indices = (sizes: readonly number[], count: number): Input =>
    fixed(tensor(sizes, 'int32', [0, Math.max(0, count - 1)]));
  const constant = (sizes: readonly number[], range?: [number, number]): Input =>
    fixed(tensor(sizes, 'float32', range));
  /** A shape that can be broadcast to this one. */
  const within = (sizes: readonly number[]): number[] =>
    sizes.slice(flag() ? 0 : int(0, sizes.length)).map((size) => pick(size, size, 1));
  const axisOf = ({ shape: { length } }: Input): number => int(0, length - 1) - pick(0, 0, length);
  const axesOf = (x: Input): number[] =>
    shuffled([...x.shape.keys()]).slice(0, int(1, x.shape.length));
  const each = (names: string, make: () => unknown[]) =>
    Object.fromEntries(names.split(' ').map((name) => [name, make]));
  const withAny =
    (make: (x: Input) => unknown[], least = 1, most = 4) =>
    (): unknown[] => {
      const x = any(least, most);
      return [x, ...make(x)];
    };
  const pair =
    (type: () => Dtype, left?: [number, number], right?: [number, number]) => (): unknown[] => {
      const sizes = shape();
      const first = type();
      return [
        tensor(within(sizes), first, left),
        tensor(within(sizes), pick(first, first, type()), right),
      ];
    };

  const images = (channels = int(1, 3)): Input =>
    tensor([int(1, 2), int(1, 6), int(1, 6), channels]);
  const two = (most: number): number[] =>
    flag() ? list(2, () => int(1, most)) : Array<number>(2).fill(int(1, most));
  const padding = (): unknown => pick<unknown>('same', 'valid', 'same', 'valid', 1);
  /** Strides, padding, layout and dilations. TF.js refuses strides beside dilations. */
  const sliding = (): unknown[] =>
    next() < 0.75 ? [two(3), padding(), 'NHWC', 1] : [1, padding(), 'NHWC', two(2)];
  const filter = (x: Input, outputs = pick(1, 2, 8)): Input =>
    tensor([...two(3), x.shape[3]!, outputs], 'float32', [-1, 1]);
  const volume = (): Input => tensor([int(1, 2), int(1, 3), int(2, 4), int(2, 4), int(1, 2)]);
  const fused = (x: Input, isDepthwise: boolean): unknown[] => {
    const weights = filter(x);
    const [strides, pad, , dilations] = sliding();
    const bias = tensor([weights.shape[3]! * (isDepthwise ? x.shape[3]! : 1)]);
    return [
      { x, filter: weights, strides, pad, dilations, ...(flag() && { bias }), ...activation() },
    ];
  };
  const activation = (): object => ({
    activation: pick('linear', 'relu', 'relu6', 'elu', 'leakyrelu', 'sigmoid'),
    leakyreluAlpha: 0.3,
  });
  const loss = (range?: [number, number]) => (): unknown[] => {
    const sizes = [int(1, 4), int(2, 4)];
    return [
      constant(sizes, [0, 1]),
      tensor(sizes, 'float32', range),
      pick(undefined, constant(sizes, [0, 2])),
    ];
  };
  const product = (): [Input, Input, boolean, boolean] => {
    const batch = shape(0, 2);
    const rows = int(1, 5);
    const shared = int(1, 5);
    const columns = int(1, 5);
    const flipA = flag();
    const flipB = flag();
    const type = pick<Dtype>('float32', 'float32', 'float32', 'int32');
    const a = tensor([...within(batch), ...(flipA ? [shared, rows] : [rows, shared])], type);
    return [
      a,
      tensor([...within(batch), ...(flipB ? [columns, shared] : [shared, columns])], type),
      flipA,
      flipB,
    ];
  };
  const resize = (): unknown[] => [
    tensor(images().shape, pick('float32', 'float32', 'int32')),
    two(9),
    ...pick([false, false], [true, false], [false, true]),
  ];
  const scattered = (): [Input, Input, number[]] => {
    const sizes = [4, ...shape(0, 2)];
    const count = int(1, 4);
    return [
      new Input([count, 1], 'int32', shuffled([0, 1, 2, 3]).slice(0, count), true),
      tensor([count, ...sizes.slice(1)], dtype()),
      sizes,
    ];
  };

  return {
    ...each(
      'abs asinh atan ceil clone cos cosh elu erf exp expm1 floor isFinite isInf isNaN logSigmoid neg onesLike',
      () => [any()],
    ),
    ...each('relu round selu sigmoid sign sin sinh softplus square tanh zerosLike', () => [any()]),
    ...each('acos asin atanh tan', () => [any(0, 4, [-0.8, 0.8])]),
    ...each('acosh log log1p reciprocal rsqrt sqrt', () => [any(0, 4, [1.3, 4])]),
    relu6: () => [any(0, 4, [-3, 9])],
    ...each('leakyRelu step', () => [any(), pick(0, 0.25, -0.5, 2)]),
    clipByValue: () => [any(), pick(-1, -0.5, 0), pick(0.5, 1, 2)],
    cast: () => [any(), dtype()],
    ...each(
      'add sub mul maximum minimum squaredDifference equal notEqual greater greaterEqual less lessEqual',
      pair(dtype),
    ),
    ...each('div divNoNan floorDiv mod atan2', () =>
      pair(() => pick('float32', 'int32'), [-7, 7], pick([1, 3], [-3, -1]))(),
    ),
    pow: () =>
      pick(
        pair(() => 'float32', [0.5, 3]),
        pair(() => 'int32', [-3, 3], [0, 3]),
        () => [any(), pick(2, 3)],
      )(),
    ...each(
      'logicalAnd logicalOr logicalXor',
      pair(() => 'bool'),
    ),
    logicalNot: () => [tensor(shape(), 'bool')],
    bitwiseAnd: () => list(2, () => tensor([3, 2], 'int32', [0, 15])),
    prelu: withAny((x) => [tensor(within(x.shape))]),
    addN: () => {
      const x = any();
      return [[x, ...list(int(0, 2), () => tensor(x.shape, x.dtype))]];
    },
    where() {
      const sizes = shape();
      const type = dtype();
      return [
        fixed(tensor(within(sizes), 'bool')),
        tensor(within(sizes), type),
        tensor(within(sizes), pick(type, type, dtype())),
      ];
    },

    ...each(
      'sum mean max min prod logSumExp euclideanNorm moments',
      withAny((x) => [pick<unknown>(undefined, axisOf(x), axesOf(x)), flag()]),
    ),
    ...each('all any', () => {
      const x = tensor(shape(1), 'bool');
      return [x, pick<unknown>(undefined, axesOf(x)), flag()];
    }),
    ...each(
      'argMax argMin',
      withAny((x) => [axisOf(x)]),
    ),
    ...each(
      'cumsum cumprod',
      withAny((x) => [axisOf(x), flag(), flag()]),
    ),
    norm: withAny((x) => [
      pick<unknown>(1, 2, Infinity, -Infinity, 'euclidean'),
      pick(undefined, axisOf(x)),
      flag(),
    ]),
    ...each('softmax logSoftmax', () => [any(1)]),
    topk: withAny((x) => [int(0, x.shape.at(-1)!)]),
    unique: () => [tensor([int(1, 6)], 'int32')],
    bincount: () => [indices([6], 5), pick(tensor([0]), tensor([6])), int(1, 6)],
    denseBincount: () => [indices([2, 3], 5), tensor([0]), int(1, 6), flag()],
    searchSorted: () => [
      new Input([4], 'float32', [-2, -1, 1, 2], true),
      constant([5]),
      pick('left', 'right'),
    ],

    reshape: withAny((x) => [shuffled([...x.shape, 1])], 0),
    ...each('squeeze', () => [any()]),
    expandDims: withAny((x) => [axisOf(x)]),
    transpose: withAny((x) => [pick(undefined, shuffled([...x.shape.keys()]))], 1, 5),
    reverse: withAny((x) => [pick<unknown>(undefined, axisOf(x), axesOf(x))]),
    tile: withAny((x) => [x.shape.map(() => int(1, 3))]),
    broadcastTo: () => {
      const sizes = shape();
      return [tensor(within(sizes), dtype()), sizes];
    },
    pad: withAny((x) => [
      x.shape.map(() => [int(0, 2), int(0, 2)]),
      x.dtype === 'bool' ? 0 : pick(0, 2),
    ]),
    mirrorPad: withAny((x) => [
      x.shape.map((size) => list(2, () => int(0, Math.max(0, size - 1)))),
      pick('reflect', 'symmetric'),
    ]),
    slice: withAny((x) => {
      const begin = x.shape.map((size) => int(0, size - 1));
      return [begin, begin.map((start, axis) => pick(-1, int(1, x.shape[axis]! - start)))];
    }),
    stridedSlice: withAny(({ shape: sizes }) => [
      sizes.map((size) => int(-size, size)),
      sizes.map((size) => int(-size, size)),
      sizes.map(() => pick(1, 2, -1)),
      int(0, 15),
      int(0, 15),
    ]),
    concat() {
      const x = any(1);
      const axis = int(0, x.shape.length - 1);
      return [
        [x, ...list(int(1, 2), () => tensor(x.shape.with(axis, int(0, 3)), x.dtype))],
        axis - pick(0, x.shape.length),
      ];
    },
    stack: () => {
      const x = any(0, 3);
      return [[x, tensor(x.shape, x.dtype)], int(0, x.shape.length)];
    },
    unstack: withAny((x) => [axisOf(x)]),
    split: withAny((x) => {
      const axis = axisOf(x);
      return [pick<unknown>(x.shape.at(axis), [1, -1]), axis];
    }),
    gather() {
      const x = any(1, 3);
      const axis = int(0, x.shape.length - 1);
      const batchDims = axis > 0 ? int(0, 1) : 0;
      return [
        x,
        indices([...x.shape.slice(0, batchDims), ...shape(0, 2)], x.shape[axis]!),
        axis,
        batchDims,
      ];
    },
    gatherND: withAny((x) => [indices([int(1, 3), int(1, x.shape.length)], Math.min(...x.shape))]),
    scatterND: scattered,
    tensorScatterUpdate: () => {
      const [at, updates, sizes] = scattered();
      return [tensor(sizes, updates.dtype), at, updates];
    },
    sparseToDense: () => [new Input([2], 'int32', [0, 2], true), tensor([2], dtype()), [4]],
    unsortedSegmentSum: withAny((x) => [indices([x.shape[0]!], 3), 3], 1, 3),
    oneHot: () => [
      fixed(tensor(shape(0, 3), 'int32', [-1, 3])),
      int(3, 5),
      ...pick([], [2, -1], [0.9, 0.1, 'float32'], [1, 0, 'bool']),
    ],
    diag: () => [any(1, 2)],
    'linalg.bandPart': withAny((x) => [int(-1, x.shape.at(-2)!), int(-1, x.shape.at(-1)!)], 2, 3),
    spaceToBatchND: () => [
      tensor([int(1, 2), 3, 4, int(1, 2)], dtype()),
      [2, 2],
      [pick([1, 0], [0, 1]), pick([0, 0], [1, 1])],
    ],
    batchToSpaceND: () => [
      tensor([4, 2, 2, int(1, 2)], dtype()),
      [2, 2],
      [pick([1, 0], [0, 0]), pick([0, 0], [1, 1])],
    ],
    depthToSpace: () => [tensor([1, int(1, 3), int(1, 3), pick(4, 8)], dtype()), 2],

    matMul: product,
    'fused.matMul'() {
      const [a, b, transposeA, transposeB] = product();
      return [
        {
          a,
          b,
          transposeA,
          transposeB,
          ...(flag() && { bias: tensor([b.shape.at(transposeB ? -2 : -1)!]) }),
          ...activation(),
        },
      ];
    },
    dot: () => [tensor(pick([3], [2, 3])), tensor(pick([3], [3, 4]))],
    outerProduct: () => [tensor([int(1, 3)]), tensor([int(1, 3)])],
    einsum: () => [pick('ij,jk->ik', 'ij,kj->ki', 'ij,ij->i'), tensor([3, 3]), tensor([3, 3])],
    'linalg.qr': () => [tensor([3, 2])],
    'linalg.gramSchmidt': () => [tensor([2, 3])],

    conv1d: () => [
      tensor([int(1, 2), int(1, 6), 2]),
      tensor([int(1, 3), 2, pick(1, 8)]),
      int(1, 2),
      pick('same', 'valid'),
    ],
    conv2d: () => {
      const x = images();
      return [x, filter(x), ...sliding()];
    },
    depthwiseConv2d: () => {
      const x = images();
      return [x, filter(x, int(1, 2)), ...sliding()];
    },
    separableConv2d: () => [
      images(2),
      tensor([...two(3), 2, 1]),
      tensor([1, 1, 2, 3]),
      int(1, 2),
      pick('same', 'valid'),
    ],
    'fused.conv2d': () => fused(images(), false),
    'fused.depthwiseConv2d': () => fused(images(), true),
    conv2dTranspose() {
      const x = images();
      const window = two(4);
      const strides = two(2);
      const pad = pick('same', 'valid');
      const sides = [0, 1].map(
        (axis) =>
          (x.shape[axis + 1]! - 1) * strides[axis]! + (pad === 'same' ? strides : window)[axis]!,
      );
      return [x, tensor([...window, 2, x.shape[3]!]), [x.shape[0], ...sides, 2], strides, pad];
    },
    conv3d: () => {
      const x = volume();
      return [x, tensor([int(1, 2), ...two(3), x.shape[4]!, 2]), int(1, 2), pick('same', 'valid')];
    },
    conv3dTranspose: () => [
      tensor([1, 2, 2, 2, 2]),
      tensor([2, 2, 2, 1, 2]),
      [1, 4, 4, 4, 1],
      2,
      pick('same', 'valid'),
    ],
    dilation2d: () => {
      const x = images();
      return [x, tensor([...two(3), x.shape[3]!]), two(2), pick('same', 'valid')];
    },
    ...each('avgPool maxPool', () => [images(), two(3), two(3), padding()]),
    maxPoolWithArgmax: () => [images(), two(3), two(3), pick('same', 'valid'), flag()],
    pool: () => [
      images(),
      two(3),
      pick('avg', 'max'),
      pick('same', 'valid'),
      ...pick([two(2), 1], [1, two(2)]),
    ],
    ...each('avgPool3d maxPool3d', () => [
      volume(),
      [int(1, 2), ...two(2)],
      int(1, 2),
      pick('same', 'valid'),
    ]),
    batchNorm() {
      const x = tensor(shape(2));
      const sizes = pick([x.shape.at(-1)!], [x.shape.at(-1)!], within(x.shape));
      return [
        x,
        tensor(sizes),
        tensor(sizes, 'float32', [0.5, 2]),
        pick(undefined, tensor(sizes)),
        pick(undefined, tensor(sizes)),
        pick(1e-3, 0.1),
      ];
    },
    localResponseNormalization: () => [
      images(int(1, 5)),
      int(1, 2),
      pick(1, 2),
      pick(1, 0.3),
      pick(0.5, 0.75, 1),
    ],
    basicLSTMCell: () => [
      constant([]),
      tensor([5, 8], 'float32', [-1, 1]),
      tensor([8]),
      tensor([2, 3]),
      tensor([2, 2]),
      tensor([2, 2]),
    ],
    movingAverage: () => [tensor([3]), tensor([3]), 0.9, 2],

    ...each('image.resizeBilinear image.resizeNearestNeighbor', resize),
    ...each('image.flipLeftRight image.rgbToGrayscale', () => [
      tensor(images(3).shape, pick('float32', 'int32')),
    ]),
    'image.grayscaleToRGB': () => [images(1)],
    'image.rotateWithOffset': () => [images(pick(1, 3)), pick(0.4, 2.1), pick(0, 2)],
    'image.cropAndResize': () => [
      images(),
      constant([2, 4], [-0.2, 1.2]),
      indices([2], 1),
      two(4),
      pick('bilinear', 'nearest'),
      pick(0, 2),
    ],
    'image.transform': () => [
      images(),
      new Input([1, 8], 'float32', [...constant([6], [-1, 1]).values, 0, 0], true),
      pick('nearest', 'bilinear'),
      pick('constant', 'reflect', 'wrap', 'nearest'),
      pick(0, 2),
    ],

    ...each(
      'losses.absoluteDifference losses.computeWeightedLoss losses.hingeLoss losses.huberLoss',
      loss(),
    ),
    ...each('losses.meanSquaredError', loss()),
    'losses.logLoss': loss([0.2, 0.8]),
    'losses.sigmoidCrossEntropy': () => [...loss()(), pick(0, 0.1)],
    'losses.softmaxCrossEntropy'() {
      const rows = int(1, 3);
      const classes = int(2, 4);
      // As in TensorFlow, the labels of a row must add up to 1.
      const labels = new Input(
        [rows, classes],
        'float32',
        list(rows * classes, (index) => [0.25, 0.75][index % classes] ?? 0),
        true,
      );
      return [
        labels,
        tensor([rows, classes]),
        pick(undefined, constant([rows], [0, 2])),
        pick(0, 0.1),
      ];
    },
    'losses.cosineDistance': () => [...loss()().slice(0, 2), 1],
    'signal.frame': () => [tensor([int(3, 8)]), int(1, 3), int(1, 3), flag()],
  };
}

/**
 * Operations whose result depends on the type of their inputs: `div` of int32 rounds down. All
 * others take int32 and bool as numbers.
 */
export const typed = /^(div|divNoNan|logical.*|bitwiseAnd|all|any|image\.rgbToGrayscale)$/;

/** Operations that are not checked, and why. */
export const unchecked: Readonly<Record<string, RegExp>> = {
  'they call one that is checked':
    /^(batchNorm|concat|pad|reverse|slice)\dd$|^multiRNNCell$|^ensureShape$/,
  'recipes get their random numbers as inputs': /^rand|^dropout$|^multinomial$|^truncatedNormal$/,
  'they take no tensor of numbers': /^eye$|^broadcastArgs$|Window$|^string\./,
  'they compute with complex numbers, which added-gradients.ts checks':
    /fft$|stft$|^complex$|^real$|^imag$/,
  'they read values or give shapes that depend on them, which phases cannot':
    /^ragged|^sparse\.|nonMaxSuppression|^image\.threshold$/,
};
