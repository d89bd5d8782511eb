/**
 * Reads the graph that TensorFlow really runs for a phase, after Grappler. What Grappler makes of a
 * part of a graph has other bits than the whole, so it is this graph that is cut.
 */
import { decodeRunGraph, type GraphNode } from './graph-def.ts';
import { pruned } from './graph-walks.ts';
import type { Graph } from './trace.ts';

/** Where TensorFlow has put a graph's used inputs and its outputs among a run's. */
type Numbering = (names: readonly string[]) => readonly string[];

/** A function keeps their order, and a session sorts them by their names. */
export const ofFunction: Numbering = (names) => names;
export const ofSession: Numbering = (names) =>
  names.toSorted((left, right) => (`${left}:0` < `${right}:0` ? -1 : 1));

/** Returns the graph of an encoded RunMetadata, with the inputs and outputs of the `given` one. */
export function optimizedGraph(metadata: Uint8Array, given: Graph, numbering: Numbering): Graph {
  const found = decodeRunGraph(metadata);
  const inputs = numbering(given.inputs.filter((name) => name !== undefined));
  const outputs = numbering(given.outputs);
  const placeholders = new Map(
    given.nodes.filter(({ op }) => op === 'Placeholder').map((node) => [node.name, node]),
  );
  const indexOf = ({ attr }: GraphNode): number => Number(attr['index']!.i);
  // TensorFlow takes no graph with its own names, which begin with an underscore.
  const renamed = (source: string): string => source.replace(/^\^?/, '$&run/');
  const nodes = found.map((node): GraphNode => {
    const name = renamed(node.name);
    if (node.op === '_Arg') return { ...placeholders.get(inputs[indexOf(node)]!)!, name };
    const input = node.input.map(renamed);
    if (node.op === '_Retval') return { name, op: 'Identity', input, attr: { T: node.attr['T']! } };
    // It says beside which nodes this one is placed, which they are already.
    const { _class, ...attr } = node.attr;
    return { name, op: node.op, input, attr, ...(node.device && { device: node.device }) };
  });
  const nameOf = (op: string, index: number): string | undefined => {
    const node = found.find((each) => each.op === op && indexOf(each) === index);
    return node && renamed(node.name);
  };
  return pruned({
    nodes,
    inputs: given.inputs.map((name) => name && nameOf('_Arg', inputs.indexOf(name))),
    outputs: given.outputs.map((name) => nameOf('_Retval', outputs.indexOf(name))!),
  });
}
