/**
 * Adds a trace to an ONNX graph: each operation by its entry in `translations/`, and each loop as a
 * Loop.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Tf } from '@lockstep/shared';
import type { Graph, Value } from './graph.ts';
import { type Loop, rollLoops } from './loops.ts';
import type { ElementType } from './model-file.ts';
import { refuse } from './refuse.ts';
import { FreeSize, type Size } from './sizes.ts';
import { type Constant, loopMark, type Operation, type Trace, type TracedTensor } from './trace.ts';
import type { Operand } from './translations/call.ts';
import { translations } from './translations/index.ts';

/** A graph, and the tensors of the trace that it has so far, by their ids. */
interface Scope {
  readonly tf: Tf;
  readonly graph: Graph;
  readonly constants: Trace['constants'];
  readonly known: Map<string, Operand>;
}

/** A shape as a port of a graph declares it. */
export const declared = (shape: readonly Size[]): (number | string)[] =>
  shape.map((size) => (size instanceof FreeSize ? size.formula : Number(size)));

/**
 * Returns the outputs of the trace, given a value for each of its inputs. Throws `recipe-invalid`.
 */
export function translate(
  tf: Tf,
  graph: Graph,
  trace: Trace,
  inputs: Readonly<Record<string, Value>>,
): Record<string, Operand> {
  const kernels = new Set(trace.operations.map(({ kernel }) => kernel));
  const unknown = [...kernels].filter(
    (kernel) => kernel !== loopMark && !Object.hasOwn(translations, kernel),
  );
  if (unknown.length > 0)
    refuse(`Lockstep has no ONNX translation for ${unknown.join(', ')}`, 'Use other operations');
  const scope: Scope = { tf, graph, constants: trace.constants, known: new Map() };
  for (const [name, input] of Object.entries(trace.inputs)) {
    define(scope, input, inputs[name]!);
    input.shape.forEach(
      (size, position) =>
        size instanceof FreeSize &&
        graph.bindAxis(size.axes[0]!, inputs[name]!, position, size.factor),
    );
  }
  for (const each of rollLoops(trace)) {
    if ('body' in each) addLoop(scope, each);
    else addOperation(scope, each);
  }
  return Object.fromEntries(
    Object.entries(trace.outputs).map(([name, output]) => [name, operandOf(scope, output)]),
  );
}

/** A translation may compute in another type than TF.js returns. */
function define({ graph, known }: Scope, { id, dtype, shape }: TracedTensor, value: Value): void {
  known.set(id, { ...graph.cast(value, dtype as ElementType), shape });
}

/**
 * Adds a constant to the ONNX graph. `steps`: the constant is a table, with a row for each of so
 * many steps of a loop.
 */
function defineConstant(scope: Scope, constant: Constant, steps?: number): void {
  const { graph } = scope;
  const type = constant.dtype as ElementType;
  if ('fill' in constant)
    return define(scope, constant, graph.fill(constant.fill, type, constant.shape));
  const shape = constant.shape.map(Number);
  const value = graph.constant(
    type,
    steps === undefined ? shape : [steps, ...shape],
    constant.values,
  );
  define(scope, constant, steps === undefined ? value : graph.ofStep(value));
}

function operandOf(scope: Scope, { id, shape }: TracedTensor): Operand {
  const { graph, known, constants } = scope;
  if (constants.has(id) && !known.has(id)) defineConstant(scope, constants.get(id)!);
  const held =
    known.get(id) ??
    refuse(
      'a tensor from one step of iterate is used after that step',
      'Return the tensor in the state of iterate',
    );
  return isDeepStrictEqual(held.shape, shape) ? held : { ...graph.reshape(held, shape), shape };
}

function addOperation(scope: Scope, { kernel, inputs, attributes, results }: Operation): void {
  const { tf, graph } = scope;
  const operands = Object.fromEntries(
    Object.entries(inputs).map(([name, input]) => [name, operandOf(scope, input)]),
  );
  const all = Object.values(operands);
  const unsupported = (what: string): never =>
    refuse(`Lockstep has no ONNX translation for ${kernel} with ${what}`, 'Use other operations');
  const call = {
    tf,
    graph,
    inputs: operands,
    all,
    x: operands['x'] ?? all[0]!,
    attributes,
    results,
    shape: results[0]!.shape,
    unsupported,
  };
  const values = [translations[kernel]!(call as never)].flat();
  results.forEach((result, index) => define(scope, result, values[index]!));
}

function addLoop(outer: Scope, { steps, state, body, tables }: Loop): void {
  const first = state.map((each) => ({
    ...operandOf(outer, each.first),
    shape: declared(each.first.shape),
  }));
  const last = outer.graph.loop(steps, first, (graph, carried) => {
    const scope = { ...outer, graph, known: new Map(outer.known) };
    state.forEach((each, index) => define(scope, each.given, carried[index]!));
    for (const table of tables) defineConstant(scope, table, steps);
    for (const operation of body) addOperation(scope, operation);
    return state.map(({ next }) => operandOf(scope, next));
  });
  state.forEach((each, index) => define(outer, each.last, last[index]!));
}
