/**
 * Adds gradients on a GPU, with the bits of `sumInto`.
 *
 * TensorFlow's kernels take subnormal numbers for zero, where `sumInto` follows IEEE 754. So each shard's gradient first loses its elements
 * below `smallestAddend`, on whichever worker: no sum of the others is subnormal, and both ways agree. Each addition is a function of its
 * own, since Grappler would reorder those of one graph.
 */
import { smallestAddend, type Tensor } from '@lockstep/shared';
import type { Accelerator } from '../backend.ts';
import type { Functions } from './functions.ts';
import { buildGraph, type GraphBuilder } from './graph-builder.ts';

export function createSums(functions: Functions): Pick<Accelerator, 'addend' | 'add'> {
  /** Runs an operation on flat tensors of one length, and rounds the first `rounded` elements of its result to bfloat16. */
  const rounding = (name: string, flats: Tensor[], rounded: number, compute: Parameters<typeof buildGraph>[1]): Tensor => {
    const { size } = flats[0]!;
    const shapes = flats.map(() => [size]);
    return functions.call(`${name} ${size} ${rounded}`, flats, () =>
      buildGraph(shapes, (builder, inputs) => compute(builder, inputs).map((flat) => roundToBfloat16(builder, flat, size, rounded))),
    )[0]!;
  };
  return {
    addend: (gradient, rounded) =>
      rounding('addend', [gradient], rounded, ({ op, constant }, [flat]) => {
        const isTiny = op('Less', [op('Abs', [flat!]), constant(Float32Array.of(smallestAddend), [])]);
        return [op('SelectV2', [isTiny, constant(Float32Array.of(0), []), flat!])];
      }),
    add: (left, right, rounded) => rounding('add', [left, right], rounded, ({ op }, inputs) => [op('AddV2', inputs)]),
  };
}

function roundToBfloat16({ cast, slice, concat }: GraphBuilder, flat: string, length: number, rounded: number): string {
  if (rounded === 0) return flat;
  const nearest = (input: string): string => cast(cast(input, 'float32', 'bfloat16'), 'bfloat16', 'float32');
  return rounded === length ? nearest(flat) : concat([nearest(slice(flat, 0, rounded)), slice(flat, rounded, length - rounded)]);
}
