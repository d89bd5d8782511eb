/** ONNX's file format: the parts of onnx/onnx.proto that Lockstep writes. */
import { createRequire } from 'node:module';
import type * as Protobuf from 'protobufjs';
import { refuse } from './refuse.ts';
import type { Size } from './sizes.ts';

const schema = `
  syntax = "proto2";
  message Model {
    optional int64 ir_version = 1; optional string producer_name = 2; optional Graph graph = 7; repeated Opset opset_import = 8;
    repeated Entry metadata_props = 14;
  }
  message Opset { optional string domain = 1; optional int64 version = 2; }
  message Entry { optional string key = 1; optional string value = 2; }
  message Graph {
    repeated Node node = 1; optional string name = 2; repeated Tensor initializer = 5; repeated ValueInfo input = 11;
    repeated ValueInfo output = 12;
  }
  message Node {
    repeated string input = 1; repeated string output = 2; optional string name = 3; optional string op_type = 4;
    repeated Attribute attribute = 5; optional string domain = 7;
  }
  message Attribute {
    optional string name = 1; optional float f = 2; optional int64 i = 3; optional string s = 4; optional Graph g = 6;
    repeated int64 ints = 8; repeated string strings = 9; optional int32 type = 20;
  }
  message Tensor {
    repeated int64 dims = 1; optional int32 data_type = 2; repeated string string_data = 6; optional string name = 8; optional bytes raw_data = 9;
  }
  message ValueInfo { optional string name = 1; optional Type type = 2; optional string doc_string = 3; }
  message Type { optional TensorType tensor_type = 1; }
  message TensorType { optional int32 elem_type = 1; optional Shape shape = 2; }
  message Shape { repeated Dimension dim = 1; }
  message Dimension { optional int64 dim_value = 1; optional string dim_param = 2; }
`;

/** ONNX's numbers for the types of elements. */
export const elementTypes = {
  float32: 1,
  uint8: 2,
  int32: 6,
  int64: 7,
  string: 8,
  bool: 9,
  float64: 11,
} as const;
export type ElementType = keyof typeof elementTypes;

/** The versions of the sets of operators. ONNX Runtime has them since 1.14. */
const opsets = { '': 18, 'ai.onnx.ml': 3 } as const;
const irVersion = 8;
/** The most that a message of Protocol Buffers can hold, with a MiB left for the nodes. */
const mostBytes = 2 ** 31 - 2 ** 20;

/** A number is an integer; `{ float }` is not. */
export type Attribute =
  | number
  | string
  | readonly number[]
  | { float: Size }
  | { strings: readonly string[] }
  | { graph: GraphData };

export interface NodeData {
  /**
   * The operator, after its domain if that is not the usual one: `Conv`, `ai.onnx.ml.LabelEncoder`.
   */
  readonly operator: string;
  readonly inputs: readonly string[];
  readonly outputs: readonly string[];
  readonly attributes: Readonly<Record<string, Attribute>>;
  /** A runtime names the node by this when it fails. */
  readonly name?: string | undefined;
}

export interface Initializer {
  readonly name: string;
  readonly type: ElementType;
  readonly shape: readonly number[];
  readonly data: Uint8Array | readonly string[];
}

/** An input or an output of a graph. */
export interface Port {
  readonly name: string;
  readonly type: ElementType;
  /** A free axis has a name in place of its size. */
  readonly shape: readonly (number | string)[];
  readonly description?: string;
}

export interface GraphData {
  readonly name: string;
  readonly inputs: readonly Port[];
  readonly initializers: readonly Initializer[];
  readonly nodes: readonly NodeData[];
  readonly outputs: readonly Port[];
}

/** The bytes of a model.onnx. Throws `recipe-invalid` if the weights do not fit into one. */
export function encodeModel(
  graph: GraphData,
  metadata: Readonly<Record<string, string>>,
): Uint8Array {
  const bytes = graph.initializers.reduce((sum, { data }) => sum + data.length, 0);
  if (bytes > mostBytes)
    refuse(
      `the weights take ${(bytes / 1e9).toFixed(1)} GB, but an ONNX file is limited to 2.1 GB`,
      'Use a smaller model',
    );
  const protobuf = createRequire(import.meta.url)('protobufjs') as typeof Protobuf;
  const used = new Set(['', ...graph.nodes.map(({ operator }) => domainOf(operator))]);
  const model = {
    ir_version: irVersion,
    producer_name: 'Lockstep',
    opset_import: Object.entries(opsets).flatMap(([domain, version]) =>
      used.has(domain) ? [{ domain, version }] : [],
    ),
    graph: graphMessage(graph),
    metadata_props: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  };
  return protobuf.parse(schema, { keepCase: true }).root.lookupType('Model').encode(model).finish();
}

const domainOf = (operator: string): string => operator.split('.').slice(0, -1).join('.');

function graphMessage({ name, inputs, initializers, nodes, outputs }: GraphData): object {
  return {
    name,
    input: inputs.map(portMessage),
    initializer: initializers.map(({ name: own, type, shape, data }) => ({
      name: own,
      dims: shape,
      data_type: elementTypes[type],
      [type === 'string' ? 'string_data' : 'raw_data']: data,
    })),
    node: nodes.map((node) => ({
      name: node.name,
      domain: domainOf(node.operator),
      op_type: node.operator.split('.').at(-1),
      input: node.inputs,
      output: node.outputs,
      attribute: Object.entries(node.attributes).map(([key, value]) => ({
        name: key,
        ...attributeMessage(value),
      })),
    })),
    output: outputs.map(portMessage),
  };
}

function portMessage({ name, type, shape, description }: Port): object {
  const dim = shape.map((size) =>
    typeof size === 'number' ? { dim_value: size } : { dim_param: size },
  );
  return {
    name,
    doc_string: description,
    type: { tensor_type: { elem_type: elementTypes[type], shape: { dim } } },
  };
}

/**
 * Encodes the value of an attribute as ONNX's message. `type`: ONNX's number for the kind of the
 * value. `Number` refuses what is only known when the model runs (`sizes.ts`).
 */
function attributeMessage(value: Attribute): object {
  if (typeof value === 'string') return { type: 3, s: value };
  if (Array.isArray(value)) return { type: 7, ints: value.map(Number) };
  if (typeof value === 'object' && 'float' in value) return { type: 1, f: Number(value.float) };
  if (typeof value === 'object' && 'strings' in value) return { type: 8, strings: value.strings };
  if (typeof value === 'object' && 'graph' in value)
    return { type: 5, g: graphMessage(value.graph) };
  return { type: 2, i: Number(value) };
}
