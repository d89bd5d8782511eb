/**
 * Adds gradients on a GPU, with the bits of `sumInto`.
 *
 * TensorFlow's kernels take subnormal numbers for zero, where `sumInto` follows IEEE 754. So each
 * shard's gradient first loses its elements below `smallestAddend`, on whichever worker: no sum of
 * the others is subnormal, and both ways agree. Grappler does not see these graphs: it would
 * reorder their additions.
 */
import { type Rounded, scaledBlock, smallestAddend, type Tensor } from '@lockstep/shared';
import type { Accelerator, Terms } from '../../backend/backend.ts';
import type { Graph } from './trace.ts';
import type { Functions } from './functions.ts';
import { buildGraph, type GraphBuilder, typeOf } from './graph-builder.ts';

export function createSums(functions: Functions): Pick<Accelerator, 'sum'> {
  return {
    sum(terms, rounded) {
      const leaves: Tensor[] = [];
      const formOf = (each: Terms): string => {
        if ('left' in each) return `(${formOf(each.left)} ${formOf(each.right)})`;
        leaves.push('sum' in each ? each.sum : each.gradient);
        return 'sum' in each ? 'sum' : 'gradient';
      };
      const form = formOf(terms);
      const { size } = leaves[0]!;
      const graphOf = (): Graph =>
        buildGraph(
          leaves.map(() => [size]),
          (builder, inputs) => [adding(builder, terms, inputs.values(), size, rounded)],
        );
      return functions.call(
        `${form} ${size} ${rounded.format} ${rounded.count}`,
        leaves,
        graphOf,
      )[0]!;
    },
  };
}

/**
 * Adds the operations of a summation tree to a graph, and returns its root. `inputs`: the leaves,
 * from left to right.
 */
function adding(
  builder: GraphBuilder,
  terms: Terms,
  inputs: Iterator<string, undefined>,
  length: number,
  rounded: Rounded,
): string {
  if ('left' in terms) {
    const addends = [terms.left, terms.right].map((each) =>
      adding(builder, each, inputs, length, rounded),
    );
    return roundFlat(builder, builder.op('AddV2', addends), length, rounded);
  }
  const flat = inputs.next().value!;
  return 'sum' in terms ? flat : prepareAddend(builder, flat, length, rounded);
}

/** Adds the operations that treat a shard's gradient as `flushTiny` and `roundFlat` do. */
export function prepareAddend(
  builder: GraphBuilder,
  flat: string,
  length: number,
  rounded: Rounded,
): string {
  const { op, constant } = builder;
  const isTiny = op('Less', [op('Abs', [flat]), constant(Float32Array.of(smallestAddend), [])]);
  const flushed = op('SelectV2', [isTiny, constant(Float32Array.of(0), []), flat]);
  return roundFlat(builder, flushed, length, rounded);
}

function roundFlat(
  builder: GraphBuilder,
  flat: string,
  length: number,
  { format, count }: Rounded,
): string {
  if (count === 0) return flat;
  const { cast, slice, concat } = builder;
  const nearest = (input: string): string =>
    format === 'bf16'
      ? cast(cast(input, 'float32', 'bfloat16'), 'bfloat16', 'float32')
      : nearestByte(builder, input, format, count);
  return count === length
    ? nearest(flat)
    : concat([nearest(slice(flat, 0, count)), slice(flat, count, length - count)]);
}

/**
 * As `roundToInt8` and `roundToFp8` of shared/assembly, in operations on floats: TensorFlow
 * computes with int32 on the host.
 */
function nearestByte(
  builder: GraphBuilder,
  flat: string,
  format: 'fp8' | 'int8',
  count: number,
): string {
  const { op, constant, list, concat, reshape, beginning } = builder;
  const withNumber = (name: string, input: string, number: number): string =>
    op(name, [input, constant(Float32Array.of(number), [])]);
  /**
   * A 64th of the power of two below a number, by Rump's "unit in the first place" of a smaller one
   * that cannot overflow. NaN of infinity.
   */
  const unitOf = (size: string, least: number): string => {
    const raised = withNumber(
      'Mul',
      withNumber('Mul', withNumber('Maximum', size, least), 2 ** -29),
      2 ** 23 + 1,
    );
    return withNumber('Mul', op('Sub', [raised, withNumber('Mul', raised, 1 - 2 ** -24)]), 2 ** 23);
  };
  const length = Math.ceil(count / scaledBlock) * scaledBlock;
  const zeros = length === count ? [] : [constant(new Float32Array(length - count))];
  const rows = reshape(concat([flat, ...zeros]), [length / scaledBlock, scaledBlock]);
  const largest = op('Max', [op('Abs', [rows]), list(1)], {
    T: typeOf('float32'),
    keep_dims: { b: true },
  });
  const scale = unitOf(largest, smallestAddend * 2 ** (format === 'int8' ? 6 : 17));
  const scaled = op('RealDiv', [rows, scale]);
  const spacing =
    format === 'int8' ? undefined : withNumber('Mul', unitOf(op('Abs', [scaled]), 2 ** -8), 8);
  const nearest =
    spacing === undefined
      ? op('Rint', [scaled])
      : op('Mul', [op('Rint', [op('RealDiv', [scaled, spacing])]), spacing]);
  const most = format === 'int8' ? 127 : 120;
  const bounded = withNumber('Maximum', withNumber('Minimum', nearest, most), -most);
  // Adding zero turns a negative zero into zero.
  return beginning(op('Mul', [withNumber('AddV2', bounded, 0), scale]), length, [count]);
}
