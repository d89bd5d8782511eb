/**
 * Writes small graphs by hand, for operations and types that TF.js lacks. Each method adds nodes,
 * and returns the name of the result.
 */
import { elementCount } from '@lockstep/shared';
import { allTypes, type GraphNode, shapeOf, tensorValue, type TypeName } from './graph-def.ts';
import type { Graph } from './trace.ts';

export const typeOf = (name: TypeName): { readonly type: number } => ({ type: allTypes[name] });

export type GraphBuilder = ReturnType<typeof createBuilder>;

/** Builds a graph whose inputs are float32 tensors of these shapes. `build` returns its outputs. */
export function buildGraph(
  shapes: readonly (readonly number[])[],
  build: (builder: GraphBuilder, inputs: readonly string[]) => readonly string[],
): Graph {
  const nodes: GraphNode[] = [];
  const builder = createBuilder(nodes);
  const inputs = shapes.map(builder.placeholder);
  return { inputs, outputs: build(builder, inputs), nodes };
}

/** A builder that adds to the nodes of a graph. */
export function createBuilder(nodes: GraphNode[]) {
  const op = (
    name: string,
    input: readonly string[],
    attr: GraphNode['attr'] = { T: typeOf('float32') },
    device = '',
  ): string => {
    nodes.push({ name: `node${nodes.length}`, op: name, input, attr, device });
    return nodes.at(-1)!.name;
  };
  const constant = (
    values: Float32Array | Int32Array,
    shape: readonly number[] = [values.length],
  ): string => {
    const dtype = typeOf(values instanceof Int32Array ? 'int32' : 'float32');
    return op('Const', [], { dtype, value: { tensor: tensorValue(dtype.type, shape, values) } });
  };
  const list = (...numbers: number[]): string => constant(Int32Array.from(numbers));
  const firstAxis = (): string => constant(Int32Array.of(0), []);
  const reshape = (input: string, shape: readonly number[], type: TypeName = 'float32'): string =>
    op('Reshape', [input, list(...shape)], { T: typeOf(type) });
  const slice = (flat: string, start: number, length: number): string =>
    op('Slice', [flat, list(start), list(length)], {
      T: typeOf('float32'),
      Index: typeOf('int32'),
    });
  const concat = (flats: readonly string[]): string =>
    flats.length === 1
      ? flats[0]!
      : op('ConcatV2', [...flats, firstAxis()], { T: typeOf('float32'), N: { i: flats.length } });
  return {
    op,
    placeholder: (shape: readonly number[]): string =>
      op('Placeholder', [], { dtype: typeOf('float32'), shape: { shape: shapeOf(shape) } }),
    constant,
    list,
    firstAxis,
    reshape,
    slice,
    concat,
    /**
     * Copies tensors into one in the host's pinned memory. One that the addon reads from the GPU
     * itself goes to pageable memory.
     */
    toHost: (inputs: readonly string[]): string =>
      op(
        'Identity',
        [concat(inputs.map((each) => reshape(each, [-1])))],
        undefined,
        '/device:CPU:0',
      ),
    cast: (input: string, from: TypeName, to: TypeName): string =>
      op('Cast', [input], { SrcT: typeOf(from), DstT: typeOf(to) }),
    /** The first elements of a tensor with `length` elements, in this shape. */
    beginning(input: string, length: number, shape: readonly number[]): string {
      const count = elementCount(shape);
      return reshape(count === length ? input : slice(reshape(input, [length]), 0, count), shape);
    },
  };
}
