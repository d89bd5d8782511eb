/**
 * The inputs of an exported model, in the user's own names and units. Each is prepared twice: by
 * `convert` in the graph, and by `read` as Lockstep does it. The example of an export compares the
 * two.
 */
import type { InputOrigin } from '@lockstep/data/inputs';
import {
  conditionRows,
  type DataSpec,
  elementCount,
  gridColumns,
  inputRows,
  type InputSpec,
  learnedClass,
  type NumberSpec,
  realRows,
  type RealSpec,
  type Recipe,
  standardized,
  streams,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { AxisSizes, Graph, ModelInput, Port, Value } from '@lockstep/tensorflow';
import { scaledIn } from './scale-images.ts';

/** The elements of a tensor, row by row. */
export type Elements = ArrayLike<number> | readonly string[];

export interface Input extends ModelInput {
  /**
   * The shape of a made-up value, and its elements. They tell no more of the data than the recipe
   * does, since it may be private.
   */
  readonly example: (sizes: AxisSizes) => {
    readonly shape: readonly number[];
    readonly elements: Elements;
  };
  /**
   * Converts these elements to the recipe's input. `shape` is its shape behind the batch axis, if
   * that is not the example's.
   */
  readonly read: (elements: never) => Float32Array | Int32Array;
  readonly shape?: readonly number[];
  readonly names?: readonly string[] | undefined;
}

/** The examples of some inputs, as the recipe gets them. */
export function tensorsOf(
  tf: Tf,
  inputs: Readonly<Record<string, Input>>,
  sizes: AxisSizes,
): Record<string, Tensor> {
  const tensorOf = (input: Input): Tensor => {
    const { shape, elements } = input.example(sizes);
    return tf.tensor(input.read(elements as never), [
      sizes.batch,
      ...(input.shape ?? shape.slice(1)),
    ]);
  };
  return Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, tensorOf(input)]));
}

/**
 * Makes examples of this shape. `elementAt` gets a random number from 0 to below 1, which depends
 * on `name`, and the element's index.
 */
export function madeUp(
  name: string,
  shape: Port['shape'],
  elementAt: (random: number, index: number) => number | string,
): Input['example'] {
  const seed = Buffer.from(name).reduce((sum, byte) => (31 * sum + byte) >>> 0, 0);
  return (sizes) => {
    const own = shape.map((size) =>
      typeof size === 'number' ? size : sizes[size as keyof AxisSizes],
    );
    const random = inputRows(
      { shape: own.slice(1), distribution: 'uniform' },
      seed,
      0,
      0,
      0,
      sizes.batch,
    );
    return { shape: own, elements: Array.from(random, elementAt) as Elements };
  };
}

/** An input that the recipe gets as it is. `below`: examples of int32 are less than this. */
export function plainInput(port: Port, below = 2): Input {
  const isWhole = port.type === 'int32';
  return {
    port,
    convert: (_, input) => input,
    example: madeUp(port.name, port.shape, (random) =>
      isWhole ? Math.floor(random * below) : random,
    ),
    read: (elements: ArrayLike<number>) => (isWhole ? Int32Array : Float32Array).from(elements),
  };
}

/**
 * The `index`-th random input of a recipe. Its example is what the first samples of the run's grids
 * are made of.
 */
export function noiseInput(name: string, spec: InputSpec, seed: number, index: number): Input {
  const description =
    spec.distribution === 'normal'
      ? 'standard normal random numbers'
      : 'uniform random numbers from 0 to below 1';
  return {
    ...plainInput({ name, type: 'float32', shape: ['batch', ...spec.shape], description }),
    example: ({ batch }) => ({
      shape: [batch, ...spec.shape],
      elements: inputRows(spec, seed, streams.samples + index, 0, 0, batch),
    }),
  };
}

/** The class or the caption that a sample is to have. The example has those of a grid's rows. */
export function conditionInput(recipe: Recipe): Input {
  const name = recipe.conditionedOn!;
  const { shape, classes, names } = recipe.data![name] as NumberSpec;
  const isCaption = shape.length > 0;
  // The word 0 of a caption is no word.
  const words = names?.map((each, index) => (isCaption && index === 0 ? '' : each));
  const input = classInput(name, {
    shape,
    dtype: 'int32',
    classes: classes!,
    ...(words && { names: words }),
  });
  const rowOf = (row: number): number[] => [...conditionRows(recipe, row * gridColumns, 1)[name]!];
  return {
    ...input,
    ...(isCaption &&
      words && {
        port: {
          ...input.port,
          description: "the words of a caption in lower case, filled up with ''",
        },
      }),
    example({ batch }) {
      const numbers = Array.from({ length: batch }, (_, row) => rowOf(row)).flat();
      return {
        shape: [batch, ...shape],
        elements: words === undefined ? numbers : numbers.map((number) => words[number]!),
      };
    },
  };
}

/** A field of the data that is no column of a table. */
export function dataInput(field: string, spec: DataSpec, origin: InputOrigin): Input {
  if ('range' in spec) return bytesInput(field, spec, origin.kind === 'image' ? origin : undefined);
  return spec.dtype === 'int32' ? classInput(field, spec) : numberInput(field, spec);
}

/** Images of any size, padded as `translateImage` does it to multiples of `step`. */
export function anySizeImageInput(spec: RealSpec, step: number): Input {
  const [black, white] = spec.range;
  const shape = ['batch', 'height', 'width', spec.shape[2]!];
  const example = madeUp('image', shape, (random) => Math.floor(random * 256));
  return {
    port: { name: 'image', type: 'uint8', shape, description: 'pixels of any size' },
    convert(graph, input) {
      const size = graph.op('Shape', [input], { start: 1, end: 3 });
      const steps = graph.op('Div', [graph.op('Add', [size, step - 1]), step]);
      const padded = graph.op('Mul', [graph.op('Max', [steps, 2]), step]);
      const after = graph.op('Sub', [padded, size]);
      const pads = graph.op(
        'Concat',
        [graph.integers([0, 0, 0, 0, 0]), after, graph.integers([0])],
        { axis: 0 },
      );
      const bytes = graph.op('Pad', [graph.cast(input, 'float32'), pads], { mode: 'edge' });
      return graph.op('Add', [graph.op('Mul', [bytes, (white - black) / 255]), black]);
    },
    example: (sizes) =>
      example({ ...sizes, height: step * sizes.height, width: step * sizes.width }),
    read: (elements: ArrayLike<number>) => realRows(spec, Uint8Array.from(elements)),
  };
}

function bytesInput(
  name: string,
  spec: RealSpec,
  image: Extract<InputOrigin, { kind: 'image' }> | undefined,
): Input {
  const [black, white] = spec.range;
  const description =
    image &&
    `pixels of any size: ${image.isCropped ? 'the middle' : 'all of it'} is scaled to ${image.shape[1]} x ${image.shape[0]}`;
  const shape = image === undefined ? spec.shape : ['height', 'width', image.shape[2]];
  return {
    port: { name, type: 'uint8', shape: ['batch', ...shape], description: description ?? 'bytes' },
    convert(graph, input) {
      const bytes =
        image === undefined
          ? graph.cast(input, 'float32')
          : graph.reshape(scaledIn(graph, input, image), [-1, ...spec.shape]);
      return graph.op('Add', [graph.op('Mul', [bytes, (white - black) / 255]), black]);
    },
    example: madeUp(name, ['batch', ...(image?.shape ?? spec.shape)], (random) =>
      Math.floor(random * 256),
    ),
    read: (elements: ArrayLike<number>) => realRows(spec, Uint8Array.from(elements)),
    shape: spec.shape,
  };
}

/**
 * Passes `x` on, but has the runtime fail with `problem` in its message if `isWrong` anywhere. ONNX
 * has no assertion, so an index is out of range.
 */
function unless(graph: Graph, isWrong: Value, problem: string, x: Value): Value {
  return graph.op('Add', [
    x,
    graph.op(
      'Gather',
      [graph.constant(x.type, [1], [0]), graph.cast(isWrong, 'int32')],
      {},
      problem,
    ),
  ]);
}

export function classInput(
  name: string,
  spec: NumberSpec,
  spellings = new Map(spec.names?.map((each, index) => [each, index])) as ReadonlyMap<
    string,
    number
  >,
): Input {
  const { shape, classes, names, missing } = spec;
  const port = { name, type: 'int32', shape: ['batch', ...shape] } as const;
  if (names === undefined)
    return plainInput(
      classes === undefined ? port : { ...port, description: `0 to ${classes - 1}` },
      classes,
    );
  const ofMissing = typeof missing === 'number' ? missing : undefined;
  const description = `one of ${names.length} names, such as '${names[0]!}'${ofMissing === undefined ? '' : '; any other counts as missing'}`;
  return {
    port: { ...port, type: 'string', description },
    convert(graph, input) {
      const table = {
        keys_strings: { strings: [...spellings.keys()] },
        values_int64s: [...spellings.values()].map((each) => learnedClass(spec, each)),
        default_int64: ofMissing === undefined ? -1 : learnedClass(spec, ofMissing),
      };
      const index = graph.cast(graph.op('ai.onnx.ml.LabelEncoder', [input], table), 'int32');
      return ofMissing === undefined
        ? unless(
            graph,
            graph.op('Less', [index, 0]),
            `${name} has a name that the model does not know`,
            index,
          )
        : index;
    },
    example: madeUp(name, port.shape, (random) => names[Math.floor(random * names.length)]!),
    read: (elements: readonly string[]) =>
      Int32Array.from(elements, (each) => learnedClass(spec, spellings.get(each)!)),
    names,
  };
}

const listOf = (values: number | readonly number[] | undefined, fallback: number): number[] =>
  [values ?? fallback].flat();
const missingOf = ({ missing, mean }: NumberSpec): number[] =>
  listOf(missing === 'mean' ? mean : missing, NaN);
export const missingNote = ({ missing }: NumberSpec): string =>
  missing === undefined ? '' : '; NaN if missing';

/** Replaces missing numbers and standardizes them, in the graph. */
export function preparedIn(
  graph: Graph,
  name: string,
  spec: NumberSpec,
  x: Value,
  isMissing: Value,
): Value {
  const constant = (values: readonly number[]): Value =>
    graph.constant('float32', values.length === 1 ? [] : spec.shape, values);
  const filled =
    spec.missing === undefined
      ? unless(graph, isMissing, `${name} is NaN, and the model needs a number`, x)
      : graph.op('Where', [isMissing, constant(missingOf(spec)), x]);
  if (spec.standardize !== true) return filled;
  // Lockstep subtracts in float64. A mean in two parts keeps as many digits.
  const means = listOf(spec.mean, 0);
  const centered = graph.op('Sub', [
    graph.op('Sub', [filled, constant(means)]),
    constant(means.map((mean) => mean - Math.fround(mean))),
  ]);
  const scaled = graph.op('Div', [centered, constant(listOf(spec.deviation, 1))]);
  const { elements } = spec.unvaried ?? {};
  if (elements === undefined) return scaled;
  return graph.op('Mul', [scaled, constant(means.map((_, at) => Number(!elements.includes(at))))]);
}

/** Fills in missing numbers and standardizes them on the host, as the exported graph does. */
export function prepared(spec: NumberSpec, numbers: ArrayLike<number>): Float32Array {
  const missing = missingOf(spec);
  const filled = Float32Array.from(numbers, (number, index) =>
    Number.isNaN(number) ? missing[index % missing.length]! : number,
  );
  return spec.standardize === true ? standardized(spec, filled) : filled;
}

/** A number near the usual ones of the `index`-th element. */
export function typicalNumber(spec: NumberSpec, random: number, index: number): number {
  const means = listOf(spec.mean, 0);
  const deviations = listOf(spec.deviation, 1);
  return means[index % means.length]! + (2 * random - 1) * deviations[index % deviations.length]!;
}

export function numberInput(name: string, spec: NumberSpec): Input {
  const shape = ['batch', ...spec.shape];
  return {
    port: { name, type: 'float32', shape, description: `as in the data${missingNote(spec)}` },
    convert: (graph, input) => preparedIn(graph, name, spec, input, graph.op('IsNaN', [input])),
    example: madeUp(name, shape, (random, index) =>
      Math.fround(typicalNumber(spec, random, index % elementCount(spec.shape))),
    ),
    read: (elements: ArrayLike<number>) => prepared(spec, elements),
  };
}
