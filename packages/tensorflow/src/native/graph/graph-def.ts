import { createRequire } from 'node:module';
import type * as Protobuf from 'protobufjs';

/**
 * TensorFlow's format for saved graphs: parts of tensorflow/core/framework/*.proto and
 * core/protobuf/{saved_model,config}.proto.
 */
const schema = `
  syntax = "proto3";
  message SavedModel { int64 saved_model_schema_version = 1; repeated MetaGraphDef meta_graphs = 2; }
  message ConfigProto { repeated ThreadPoolOptionProto session_inter_op_thread_pool = 12; }
  message ThreadPoolOptionProto { int32 num_threads = 1; string global_name = 2; }
  message RunMetadata { repeated GraphDef partition_graphs = 3; repeated FunctionGraphs function_graphs = 4; }
  message FunctionGraphs { GraphDef post_optimization_graph = 3; }
  message MetaGraphDef { MetaInfoDef meta_info_def = 1; GraphDef graph_def = 2; }
  message MetaInfoDef { repeated string tags = 4; string tensorflow_version = 5; }
  message GraphDef { repeated NodeDef node = 1; VersionDef versions = 4; }
  message VersionDef { int32 producer = 1; }
  message NodeDef { string name = 1; string op = 2; repeated string input = 3; string device = 4; map<string, AttrValue> attr = 5; }
  message AttrValue {
    message ListValue {
      repeated bytes s = 2; repeated int64 i = 3; repeated float f = 4; repeated bool b = 5; repeated int32 type = 6;
      repeated TensorShapeProto shape = 7;
    }
    oneof value {
      ListValue list = 1; bytes s = 2; int64 i = 3; float f = 4; bool b = 5; int32 type = 6; TensorShapeProto shape = 7; TensorProto tensor = 8;
      NameAttrList func = 10;
    }
  }
  message NameAttrList { string name = 1; }
  message TensorShapeProto { message Dim { int64 size = 1; } repeated Dim dim = 2; bool unknown_rank = 3; }
  message TensorProto {
    int32 dtype = 1; TensorShapeProto tensor_shape = 2; bytes tensor_content = 4; repeated float float_val = 5;
    repeated double double_val = 6; repeated int32 int_val = 7; repeated int64 int64_val = 10; repeated bool bool_val = 11; repeated int32 half_val = 13;
    repeated bytes string_val = 8; repeated float scomplex_val = 9; repeated double dcomplex_val = 12; repeated uint32 uint32_val = 16; repeated uint64 uint64_val = 17;
  }
`;

/**
 * Parsed for the first graph: protobufjs takes 70 ms to load, and the coordinator and workers on
 * `wasm` encode none.
 */
let root: Protobuf.Root | undefined;

/**
 * TensorFlow's numbers for the types that a graph may use (tensorflow/core/framework/types.proto).
 */
export const dataTypes = { float32: 1, int32: 3, int64: 9, bool: 10 } as const;

export type DataType = keyof typeof dataTypes;

/** `dataTypes`, and the types that TF.js lacks and only Lockstep's own operations use. */
export const allTypes = { ...dataTypes, uint8: 4, int8: 6, bfloat16: 14, float16: 19 } as const;

export type TypeName = keyof typeof allTypes;

interface Shape {
  readonly dim: readonly { readonly size: number }[];
}

/** A constant tensor in a graph: all elements as bytes, or the one value that every element has. */
export type TensorValue = { readonly dtype: number; readonly tensor_shape: Shape } & (
  | { readonly tensor_content: Uint8Array }
  | { readonly float_val: readonly [number] }
);

/** One attribute of a node, which has exactly one of these members. */
export interface AttributeValue {
  readonly list?: Omit<
    { readonly [Member in keyof AttributeValue]: readonly AttributeValue[Member][] },
    'list' | 'tensor' | 'func'
  >;
  readonly s?: Uint8Array;
  readonly i?: number;
  readonly f?: number;
  readonly b?: boolean;
  readonly type?: number;
  readonly shape?: Shape;
  readonly tensor?: TensorValue;
  readonly func?: { readonly name: string };
}

export interface GraphNode {
  readonly name: string;
  readonly op: string;
  /**
   * Where the node's inputs come from: `node` or `node:output`; `^node` makes this node run after
   * that one.
   */
  readonly input: readonly string[];
  /** The device that runs the node. By default TensorFlow chooses, and prefers a GPU. */
  readonly device?: string;
  readonly attr: Readonly<Record<string, AttributeValue>>;
}

/**
 * The GraphDef version of TensorFlow 2.9, the oldest that tfjs-node 4.22 runs on; newer ones read
 * it.
 */
const graphVersion = 1087;

/** The tag of a saved graph, by which TensorFlow finds it when it loads the file. */
export const graphTag = 'serve';

export function shapeOf(shape: readonly number[]): Shape {
  return { dim: shape.map((size) => ({ size })) };
}

/**
 * Encodes a constant's value. A repeated float is stored once: gradients have many constants of
 * zeros, as large as a layer's output.
 */
export function tensorValue(
  dtype: number,
  shape: readonly number[],
  elements: ArrayBufferView,
): TensorValue {
  const { buffer, byteOffset, byteLength } = elements;
  const tensor = { dtype, tensor_shape: shapeOf(shape) };
  if (elements instanceof Float32Array && elements.length > 1) {
    const [first] = elements;
    // Object.is distinguishes 0 from -0. A NaN stays in bytes, since a number would lose its
    // payload.
    if (!Number.isNaN(first) && elements.every((element) => Object.is(element, first)))
      return { ...tensor, float_val: [first!] };
  }
  // A copy, since the memory may be written again.
  return {
    ...tensor,
    tensor_content: new Uint8Array(buffer.slice(byteOffset, byteOffset + byteLength)),
  };
}

/** Encodes a graph as the bytes of a GraphDef. */
export function encodeGraph(nodes: readonly GraphNode[]): Uint8Array {
  return encode('GraphDef', graphDefOf(nodes));
}

/** Encodes a graph as the bytes of `saved_model.pb`. Equal nodes give equal bytes. */
export function encodeSavedModel(nodes: readonly GraphNode[]): Uint8Array {
  const graph = {
    meta_info_def: { tags: [graphTag], tensorflow_version: '2.9.1' },
    graph_def: graphDefOf(nodes),
  };
  return encode('SavedModel', { saved_model_schema_version: 1, meta_graphs: [graph] });
}

/**
 * Encodes the part of a ConfigProto that gives a session so many inter-op threads. All sessions with
 * that number share one pool.
 */
export function encodeThreadPool(threads: number): Uint8Array {
  const pool = { num_threads: threads, global_name: `lockstep-${threads}` };
  return encode('ConfigProto', { session_inter_op_thread_pool: [pool] });
}

const graphDefOf = (nodes: readonly GraphNode[]): object => ({
  node: nodes,
  versions: { producer: graphVersion },
});

interface GraphDef {
  readonly node: readonly GraphNode[];
}

/** Decodes the nodes of the one graph in a RunMetadata: of a session, or of a function. */
export function decodeRunGraph(bytes: Uint8Array): readonly GraphNode[] {
  const metadata = typeOf('RunMetadata').decode(bytes) as unknown as {
    readonly partition_graphs: readonly GraphDef[];
    readonly function_graphs: readonly { readonly post_optimization_graph: GraphDef }[];
  };
  return (metadata.function_graphs[0]?.post_optimization_graph ?? metadata.partition_graphs[0]!)
    .node;
}

function encode(typeName: string, message: object): Uint8Array {
  const type = typeOf(typeName);
  return type.encode(type.fromObject(message)).finish();
}

function typeOf(name: string): Protobuf.Type {
  root ??= (createRequire(import.meta.url)('protobufjs') as typeof Protobuf).parse(schema, {
    keepCase: true,
  }).root;
  return root.lookupType(name);
}
