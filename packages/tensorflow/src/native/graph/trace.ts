/** Phases on tfjs-node: the TensorFlow ops of one eager run as a graph. */
import { LockstepError, msg, option } from '@lockstep/shared';
import type { Addon } from '../binding/binding.ts';
import type { OpAttribute } from '../binding/operations.ts';
import type { Recordable, Recording, TensorDescription, Use } from '../../recording/recording.ts';
import {
  type AttributeValue,
  type DataType,
  dataTypes,
  type GraphNode,
  shapeOf,
  tensorValue,
} from './graph-def.ts';
import type { NodeBackend, OpInput } from './tfjs-node.ts';

export interface Graph {
  readonly nodes: readonly GraphNode[];
  /** The name of each input's placeholder; undefined if nothing uses the input. */
  readonly inputs: readonly (string | undefined)[];
  readonly outputs: readonly string[];
}

type Attributes = GraphNode['attr'];

export function recordableOps(backend: NodeBackend): Recordable<Attributes> {
  return {
    backend,
    watch(ran) {
      const single = backend.executeSingleOutput.bind(backend);
      const multiple = backend.executeMultipleOutputs.bind(backend);
      const watched: { -readonly [Member in keyof NodeBackend]?: NodeBackend[Member] } = backend;
      watched.executeSingleOutput = (name, attributes, inputs) => {
        const given = inputs.map((input) => described(backend, input));
        const output = single(name, attributes, inputs);
        ran(name, toAttributes(backend.binding, attributes), given, [output]);
        return output;
      };
      watched.executeMultipleOutputs = (name, attributes, inputs, count) => {
        const given = inputs.map((input) => described(backend, input));
        const outputs = multiple(name, attributes, inputs, count);
        ran(name, toAttributes(backend.binding, attributes), given, outputs);
        return outputs;
      };
      return {
        stop() {
          delete watched.executeSingleOutput;
          delete watched.executeMultipleOutputs;
        },
      };
    },
  };
}

/**
 * Describes an input before its op runs: the values of a new constant are then still in JavaScript,
 * and need not be read from a GPU.
 */
function described(
  { tensorMap }: NodeBackend,
  { dataId, shape, dtype, valueArray }: OpInput,
): TensorDescription {
  const values = valueArray ?? (dataId && tensorMap.get(dataId).values);
  return {
    shape,
    dtype: valueArray ? 'int64' : dtype,
    ...(dataId && { dataId }),
    ...(values && { values }),
  };
}

/**
 * Turns an op's attributes into those of a graph's node. Those that only eager execution infers are
 * missing.
 */
function toAttributes(addon: Addon, attributes: readonly OpAttribute[]): Attributes {
  const members = new Map<number, keyof AttributeValue>([
    [addon.TF_ATTR_STRING, 's'],
    [addon.TF_ATTR_INT, 'i'],
    [addon.TF_ATTR_FLOAT, 'f'],
    [addon.TF_ATTR_BOOL, 'b'],
    [addon.TF_ATTR_TYPE, 'type'],
    [addon.TF_ATTR_SHAPE, 'shape'],
  ]);
  const valueOf = ({ name, type, value }: OpAttribute): AttributeValue => {
    const member = members.get(type);
    if (member === undefined)
      throw new Error(
        `the op attribute '${name}' has the type ${type}, which the TensorFlow binding does not support`,
      );
    // A shape is itself an array; the addon has no lists of shapes.
    if (member === 'shape') return { shape: shapeOf(value as number[]) };
    const convert = (each: unknown): unknown =>
      member === 's' ? Buffer.from(each as string) : each;
    return Array.isArray(value)
      ? { list: { [member]: value.map(convert) } }
      : { [member]: convert(value) };
  };
  return Object.fromEntries(attributes.map((attribute) => [attribute.name, valueOf(attribute)]));
}

/**
 * Turns recorded operations into a graph. Throws LockstepError 'recipe-invalid' for types that a
 * graph cannot hold.
 */
export function graphOf({ inputCount, steps, outputs }: Recording<Attributes>): Graph {
  const nodes: GraphNode[] = [];
  /**
   * The output of a graph's node that each recorded tensor comes from, by the number (slot) of the
   * tensor's data.
   */
  const sources: string[] = [];
  const add = (name: string, op: string, input: readonly string[], attr: Attributes): string => {
    nodes.push({ name, op, input, attr });
    return name;
  };
  const sourceOf = ({ slot, dtype, shape }: Use): string =>
    (sources[slot] ??= add(`input${slot}`, 'Placeholder', [], {
      dtype: typeOf(dtype),
      shape: { shape: shapeOf(shape) },
    }));

  for (const step of steps) {
    if ('values' in step) {
      const dtype = typeOf(step.dtype);
      const value = { tensor: tensorValue(dtype.type, step.shape, step.values) };
      sources[step.slot] = add(`constant${nodes.length}`, 'Const', [], { dtype, value });
      continue;
    }
    const { name, call, inputs, results } = step;
    const uses = inputs as readonly Use[];
    // The one type that tfjs-node leaves to eager execution to find out.
    const type = name === 'ExpandDims' ? { T: typeOf(uses[0]!.dtype) } : {};
    const input = uses.map(sourceOf);
    const node = add(`op${nodes.length}`, name, input, { ...type, ...call });
    results.forEach((slot, output) => (sources[slot] = output === 0 ? node : `${node}:${output}`));
  }
  // Each output has a node of its own, since it may also be an input, a constant, or another
  // output.
  const names = outputs.map((use) => {
    const source = sourceOf(use);
    return add(`output${nodes.length}`, 'Identity', [source], { T: typeOf(use.dtype) });
  });
  return {
    nodes,
    inputs: Array.from({ length: inputCount }, (_, slot) => sources[slot]),
    outputs: names,
  };
}

function typeOf(dtype: string): { readonly type: number } {
  if (Object.hasOwn(dataTypes, dtype)) return { type: dataTypes[dtype as DataType] };
  throw new LockstepError(
    'recipe-invalid',
    msg`A phase that computes with ${dtype} tensors cannot be compiled; use float32, int32 or bool, or run with ${option({ execution: 'eager' })}.`,
  );
}
