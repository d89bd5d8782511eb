/**
 * Builds an ONNX graph. Equal constants and equal nodes exist once, so a network that is called
 * twice has its weights once.
 */
import { createHash } from 'node:crypto';
import {
  type Attribute,
  type ElementType,
  elementTypes,
  type GraphData,
  type Initializer,
  type NodeData,
  type Port,
} from './model-file.ts';
import { type Axis, FreeSize, type Size, StepNumber } from './sizes.ts';

/** A tensor of a graph. */
export interface Value {
  readonly name: string;
  readonly type: ElementType;
}

/**
 * An input of a node. A number becomes a scalar of the type of the node's other inputs. Undefined:
 * an optional one is left out.
 */
type Operand = Value | number | undefined;
type Attributes = Readonly<Record<string, Attribute>>;

/** Operators whose result has another type than their inputs. */
const resultTypes: Readonly<Record<string, ElementType>> = {
  ...Object.fromEntries(
    'Equal Greater GreaterOrEqual Less LessOrEqual IsNaN IsInf'
      .split(' ')
      .map((name) => [name, 'bool']),
  ),
  ...Object.fromEntries(
    'ArgMax ArgMin Shape ai.onnx.ml.LabelEncoder'.split(' ').map((name) => [name, 'int64']),
  ),
};

const arraysOf = {
  // Weights are not copied.
  float32: (values) => (values instanceof Float32Array ? values : Float32Array.from(values)),
  float64: (values) => Float64Array.from(values),
  int32: (values) => Int32Array.from(values),
  int64: (values) => BigInt64Array.from(Array.from(values), BigInt),
  uint8: (values) => Uint8Array.from(values),
  bool: (values) => Uint8Array.from(values),
} satisfies Readonly<Record<string, (values: ArrayLike<number>) => ArrayBufferView>>;

/** The state that a graph shares with the bodies of its loops. */
interface SharedGraphState {
  readonly initializers: Map<string, Initializer>;
  /** For each free axis, a tensor that has it, where, and how many times. */
  readonly axes: Map<Axis, readonly [x: Value, position: number, factor: number]>;
  names: number;
}

export class Graph {
  readonly #shared: SharedGraphState;
  /** The number of the step, in the body of a loop. */
  readonly #step: Value | undefined;
  readonly #nodes = new Map<string, NodeData>();

  constructor(
    shared: SharedGraphState = { initializers: new Map(), axes: new Map(), names: 0 },
    step?: Value,
  ) {
    [this.#shared, this.#step] = [shared, step];
  }

  /** Adds a node with one result. `name` is for a runtime's error message. */
  op(
    operator: string,
    operands: readonly Operand[],
    attributes: Attributes = {},
    name?: string,
  ): Value {
    const { type } = operands
      .slice(operator === 'Where' ? 1 : 0)
      .find((each) => typeof each === 'object')!;
    const inputs = operands.map((each) =>
      typeof each === 'number' ? this.scalar(each, type) : each,
    );
    return this.node({ operator, attributes, name }, inputs, [resultTypes[operator] ?? type])[0]!;
  }

  /** Adds a node with results of these types. */
  node(
    node: Omit<NodeData, 'inputs' | 'outputs'>,
    operands: readonly (Value | undefined)[],
    types: readonly ElementType[],
  ): Value[] {
    const inputs = operands.map((each) => each?.name ?? '');
    const key = JSON.stringify([node, inputs]);
    if (!this.#nodes.has(key))
      this.#nodes.set(key, { ...node, inputs, outputs: types.map(() => this.#newName()) });
    return this.#nodes.get(key)!.outputs.map((name, index) => ({ name, type: types[index]! }));
  }

  constant(
    type: ElementType,
    shape: readonly number[],
    values: ArrayLike<number> | readonly string[],
  ): Value {
    const array = type === 'string' ? undefined : arraysOf[type](values as ArrayLike<number>);
    const data =
      array === undefined
        ? (values as readonly string[])
        : new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
    const hash = createHash('sha256').update(
      data instanceof Uint8Array ? data : JSON.stringify(data),
    );
    const key = `${type} ${shape.join()} ${hash.digest('hex')}`;
    const { initializers } = this.#shared;
    if (!initializers.has(key)) initializers.set(key, { name: this.#newName(), type, shape, data });
    return { name: initializers.get(key)!.name, type };
  }

  scalar(value: Size, type: ElementType): Value {
    if (value instanceof StepNumber)
      return this.ofStep(this.constant(type, [value.values.length], value.values));
    return value instanceof FreeSize
      ? this.cast(this.reshape(this.#freeSize(value), []), type)
      : this.constant(type, [], [value]);
  }

  fill(value: Size, type: ElementType, shape: readonly Size[]): Value {
    return this.op('Expand', [this.scalar(value, type), this.integers(shape)]);
  }

  /** A list of int64, as operators take shapes, axes and positions. */
  integers(values: readonly Size[]): Value {
    if (values.every((each) => typeof each === 'number'))
      return this.constant('int64', [values.length], values);
    const listOf = (each: Size): Value => {
      if (each instanceof StepNumber) return this.reshape(this.scalar(each, 'int64'), [1]);
      return each instanceof FreeSize ? this.#freeSize(each) : this.integers([each]);
    };
    return this.op('Concat', values.map(listOf), { axis: 0 });
  }

  cast(x: Value, type: ElementType): Value {
    return x.type === type
      ? x
      : this.node({ operator: 'Cast', attributes: { to: elementTypes[type] } }, [x], [type])[0]!;
  }

  reshape(x: Value, shape: readonly Size[]): Value {
    // A constant shape lets runtimes fuse the nodes around it.
    const isInferred =
      shape.filter((size) => typeof size !== 'number').length === 1 && !shape.includes(0);
    const sizes = shape.map((size) => (isInferred && typeof size !== 'number' ? -1 : size));
    return this.op('Reshape', [x, this.integers(sizes)], shape.includes(0) ? { allowzero: 1 } : {});
  }

  /** The size of one axis of a tensor, as a list of one int64. */
  sizeOf(x: Value, axis: number): Value {
    return this.op('Shape', [x], { start: axis, end: axis + 1 });
  }

  /** Says where the size of a free axis is to be found, multiplied by `factor`. */
  bindAxis(axis: Axis, x: Value, position: number, factor = 1): void {
    if (!this.#shared.axes.has(axis)) this.#shared.axes.set(axis, [x, position, factor]);
  }

  /** In the body of a loop: the current step's row of a table. */
  ofStep(table: Value): Value {
    return this.op('Gather', [table, this.reshape(this.#step!, [])]);
  }

  /**
   * Adds a loop, and returns its last state. `body` adds one step to a graph of its own, which can
   * use all values of this one.
   */
  loop(
    steps: number,
    first: readonly (Value & Pick<Port, 'shape'>)[],
    body: (graph: Graph, state: Value[]) => Value[],
  ): Value[] {
    const portOf = ({ type, shape }: Omit<Port, 'name'>): Port => ({
      name: this.#newName(),
      type,
      shape,
    });
    const step = portOf({ type: 'int64', shape: [] });
    const goesOn = portOf({ type: 'bool', shape: [] });
    const state = first.map(portOf);
    const graph = new Graph(this.#shared, step);
    const next = [goesOn, ...body(graph, state)];
    const outputs = [goesOn, ...state].map((port, index) => [portOf(port), next[index]!] as const);
    const data = { ...graph.finish('step', [step, goesOn, ...state], outputs), initializers: [] };
    const inputs = [this.scalar(steps, 'int64'), this.scalar(1, 'bool'), ...first];
    return this.node(
      { operator: 'Loop', attributes: { body: { graph: data } } },
      inputs,
      first.map(({ type }) => type),
    );
  }

  /** The graph with these inputs and outputs, without what the outputs do not depend on. */
  finish(
    name: string,
    inputs: readonly Port[],
    outputs: readonly (readonly [Port, Value])[],
  ): GraphData {
    const named = outputs.map(([port, value]) => ({
      operator: 'Identity',
      inputs: [value.name],
      outputs: [port.name],
      attributes: {},
    }));
    const needed = new Set(outputs.map(([port]) => port.name));
    const nodes = [...this.#nodes.values(), ...named].toReversed().filter((node) => {
      const isNeeded = node.outputs.some((each) => needed.has(each));
      if (isNeeded) for (const each of namesReadBy(node)) needed.add(each);
      return isNeeded;
    });
    const initializers = [...this.#shared.initializers.values()].filter((each) =>
      needed.has(each.name),
    );
    return {
      name,
      inputs,
      initializers,
      nodes: nodes.toReversed(),
      outputs: outputs.map(([port]) => port),
    };
  }

  #freeSize({ axes, factor, offset }: FreeSize): Value {
    const sizes = axes.map((axis) => {
      const [x, position, times] = this.#shared.axes.get(axis)!;
      const size = this.sizeOf(x, position);
      return times === 1 ? size : this.op('Div', [size, times]);
    });
    const product = [...sizes, ...(factor === 1 ? [] : [this.integers([factor])])].reduce(
      (left, right) => this.op('Mul', [left, right]),
    );
    return offset === 0 ? product : this.op('Add', [product, offset]);
  }

  /** The prefix keeps these names apart from those of inputs and outputs, which are the user's. */
  #newName(): string {
    return `/lockstep/${this.#shared.names++}`;
  }
}

function namesReadBy({ inputs, attributes }: NodeData): string[] {
  const bodies = Object.values(attributes).flatMap((each) =>
    typeof each === 'object' && 'graph' in each ? each.graph.nodes : [],
  );
  return [...inputs, ...bodies.flatMap(namesReadBy)];
}
