/**
 * The outputs of an exported model, in the user's own names and units. Each is made of the
 * function's one result twice: by `convert` in the graph, and by `write` as Lockstep does it.
 */
import type { NumberSpec, Recipe, Translation } from '@lockstep/shared';
import type { Graph, ModelOutput, Port, Value } from '@lockstep/tensorflow';
import { toPixelBytes } from '../../common/pixel-byte.ts';
import type { ImageLayout } from '../../image/layout.ts';
import { dateFormats } from '../../common/date-formats.ts';
import { answerOf } from '../../predict/predictor.ts';
import type { Elements } from '../../common/onnx/inputs.ts';

export interface Output extends ModelOutput {
  /** The elements of one sample, from the function's result for it. */
  readonly write: (result: Float32Array) => Elements;
  readonly names?: readonly string[] | undefined;
}

const outputOf = (
  port: Port,
  convert: (graph: Graph, result: Value) => Value,
  write: Output['write'],
): Output => ({
  port,
  convert: (graph, { result }) => convert(graph, result!),
  write,
});

const nameAt = (graph: Graph, names: readonly string[], index: Value): Value =>
  graph.op('Gather', [graph.constant('string', [names.length], names), index]);

/** The result as it is. */
export function plainOutput(name: string, shape: Port['shape'], description?: string): Output {
  const port = {
    name,
    type: 'float32',
    shape: ['batch', ...shape],
    ...(description && { description }),
  } as const;
  return outputOf(
    port,
    (_, result) => result,
    (result) => result,
  );
}

/** A predicted number, from what the network gives: [n, 1]. */
export function numberOutput(name: string, target: NumberSpec): Output {
  return outputOf(
    { name, type: 'float32', shape: ['batch'], description: 'in the units of the data' },
    (graph, result) => {
      const x = graph.reshape(result, [-1]);
      return target.standardize === true
        ? graph.op('Add', [graph.op('Mul', [x, Number(target.deviation)]), Number(target.mean)])
        : x;
    },
    (result) => [Number(answerOf(target, result).prediction)],
  );
}

/** A predicted class, from the probabilities of all: [n, classes]. */
export function classOutputs(name: string, target: NumberSpec): Output[] {
  const { names, classes } = target;
  const likeliest = outputOf(
    {
      name,
      type: names === undefined ? 'int32' : 'string',
      shape: ['batch'],
      description: 'the likeliest class',
    },
    (graph, result) => {
      const index = graph.op('ArgMax', [result], { axis: 1, keepdims: 0 });
      return names === undefined ? graph.cast(index, 'int32') : nameAt(graph, names, index);
    },
    (result) => {
      const { prediction } = answerOf(target, result);
      return names === undefined ? [Number(prediction)] : [String(prediction)];
    },
  );
  const description =
    names === undefined ? 'of each class' : 'of each class, in the order of classes.json';
  return [likeliest, { ...plainOutput('probabilities', [classes!], description), names }];
}

/** Rounds numbers from `black` to `white` to bytes. */
function bytesIn(graph: Graph, images: Value, [black, white]: ImageLayout['range']): Value {
  const levels = graph.op('Mul', [graph.op('Sub', [images, black]), 255 / (white - black)]);
  const bytes = graph.op('Floor', [graph.op('Add', [graph.op('Clip', [levels, 0, 255]), 0.5])]);
  return graph.cast(bytes, 'uint8');
}

/** The images of a translation, at the size of its `input`: the input's padding is cut off. */
export function anySizeImageOutput({ target, scale }: Translation, input: Port): Output {
  const { shape, range } = target.spec;
  const sides = ['height', 'width'].map((side) => (scale === 1 ? side : `${scale}*${side}`));
  return outputOf(
    { name: 'output', type: 'uint8', shape: ['batch', ...sides, shape[2]!], description: 'pixels' },
    (graph, result) => {
      const size = graph.op('Shape', [input], { start: 1, end: 3 });
      const [starts, axes] = [graph.integers([0, 0]), graph.integers([1, 2])];
      const cut = graph.op('Slice', [result, starts, graph.op('Mul', [size, scale]), axes]);
      return bytesIn(graph, cut, range);
    },
    (result) => toPixelBytes(result, range),
  );
}

export function imageOutput(
  name: string,
  { shape, range }: { readonly shape: readonly number[]; readonly range: ImageLayout['range'] },
): Output {
  const [height, width, channels = 1] = shape as [number, number, number?];
  return outputOf(
    { name, type: 'uint8', shape: ['batch', height, width, channels], description: 'pixels' },
    (graph, result) => graph.reshape(bytesIn(graph, result, range), [-1, height, width, channels]),
    (result) => toPixelBytes(result, range),
  );
}

/** The columns of generated rows, from [n, columns]. */
export function columnOutputs(columns: NonNullable<Recipe['columns']>): Output[] {
  return columns.map(({ name, names, format }, index) => {
    const column = (
      type: Port['type'],
      description: string,
      convert: (graph: Graph, x: Value) => Value,
      write: (x: number) => Elements,
    ) =>
      outputOf(
        { name, type, shape: ['batch'], description },
        (graph, result) =>
          convert(graph, graph.op('Gather', [result, graph.scalar(index, 'int64')], { axis: 1 })),
        (result) => write(result[index]!),
      );
    if (names !== undefined) {
      const indexOf = (graph: Graph, x: Value): Value =>
        graph.cast(graph.op('Where', [graph.op('IsNaN', [x]), names.length, x]), 'int64');
      const named = (graph: Graph, x: Value): Value =>
        nameAt(graph, [...names, ''], indexOf(graph, x));
      return {
        ...column('string', "a category; '' if missing", named, (x) => [names[x] ?? '']),
        names,
      };
    }
    if (format?.date === undefined)
      return column(
        'float32',
        'NaN if missing',
        (_, x) => x,
        (x) => [x],
      );
    // Days are rounded as in samples.csv.
    const [stepSeconds] = dateFormats[format.date];
    const stepsPerDay = 86_400 / stepSeconds;
    const seconds = (graph: Graph, days: Value): Value => {
      const whole = graph.op('Floor', [days]);
      const steps = graph.op('Floor', [
        graph.op('Add', [graph.op('Mul', [graph.op('Sub', [days, whole]), stepsPerDay]), 0.5]),
      ]);
      return graph.op('Add', [
        graph.op('Mul', [graph.cast(whole, 'float64'), 86_400]),
        graph.op('Mul', [graph.cast(steps, 'float64'), stepSeconds]),
      ]);
    };
    return column('float64', 'a date, in seconds since 1970; NaN if missing', seconds, (days) => [
      Math.round(days * stepsPerDay) * stepSeconds,
    ]);
  });
}
