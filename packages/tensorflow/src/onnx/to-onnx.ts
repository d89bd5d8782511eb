/**
 * A function of tensors as an ONNX model: it is traced (`trace.ts`), translated (`translate.ts`)
 * and encoded (`model-file.ts`).
 */
import type { Tf } from '@lockstep/shared';
import { Graph, type Value } from './graph.ts';
import { encodeModel, type Port } from './model-file.ts';
import type { AxisSizes } from './sizes.ts';
import { type Tensors, trace } from './trace.ts';
import { declared, translate } from './translate.ts';

/** An input of a model, and how it becomes an input of the function. */
export interface ModelInput {
  readonly port: Port;
  readonly convert: (graph: Graph, input: Value) => Value;
}

/** An output of a model, and how it is made of the function's results. */
export interface ModelOutput {
  readonly port: Port;
  readonly convert: (graph: Graph, results: Readonly<Record<string, Value>>) => Value;
}

export interface OnnxRequest {
  readonly name: string;
  readonly run: (inputs: Tensors) => Tensors;
  /** Makes valid inputs for `run`, with free axes of the given sizes. */
  readonly inputsFor: (sizes: AxisSizes) => Tensors;
  /** By the names that `run` gets them under. Default: its inputs as they are. */
  readonly inputs?: Readonly<Record<string, ModelInput>>;
  /** Default: the results of `run` as they are. */
  readonly outputs?: readonly ModelOutput[] | undefined;
  readonly metadata?: Readonly<Record<string, string>>;
}

export interface OnnxModel {
  readonly bytes: Uint8Array;
  /** Only those that the outputs depend on, by the names that `run` gets them under. */
  readonly inputs: Readonly<Record<string, Port>>;
  readonly outputs: readonly Port[];
  /** The kernels of TF.js that were translated. */
  readonly kernels: ReadonlySet<string>;
}

/**
 * Traces a function of tensors, and translates it into an ONNX model. `tf` must compute on wasm.
 * Throws `recipe-invalid` for what ONNX or the translations cannot do, and what `run` throws.
 */
export function toOnnx(tf: Tf, request: OnnxRequest): OnnxModel {
  const traced = trace(tf, request.inputsFor, request.run);
  const graph = new Graph();
  const inputs: Record<string, Port> = {};
  const values: Record<string, Value> = {};
  for (const [name, { dtype, shape }] of Object.entries(traced.inputs)) {
    const input = request.inputs?.[name];
    inputs[name] = input?.port ?? { name, type: dtype as Port['type'], shape: declared(shape) };
    values[name] = input?.convert(graph, input.port) ?? inputs[name];
  }
  const results = translate(tf, graph, traced, values);
  const outputs =
    request.outputs?.map(({ port, convert }) => [port, convert(graph, results)] as const) ??
    Object.entries(results).map(
      ([name, value]) => [{ name, type: value.type, shape: declared(value.shape) }, value] as const,
    );
  return {
    bytes: encodeModel(
      graph.finish(request.name, Object.values(inputs), outputs),
      request.metadata ?? {},
    ),
    inputs,
    outputs: outputs.map(([port]) => port),
    kernels: new Set(traced.operations.map(({ kernel }) => kernel)),
  };
}
