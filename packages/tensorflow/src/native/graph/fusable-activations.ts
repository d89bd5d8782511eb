/**
 * Has the gradients of ReLU and leaky ReLU read the activation's result instead of its input. Both
 * are positive in the same places, so the gradient keeps its bits, and Grappler can fuse the
 * activation into the layer before it, whose own result then has no other reader. Pure.
 */
import type { GraphNode } from './graph-def.ts';
import type { Graph } from './trace.ts';

/** By the op of a gradient, that of its activation. */
const activationOps: ReadonlyMap<string, string> = new Map([
  ['ReluGrad', 'Relu'],
  ['LeakyReluGrad', 'LeakyRelu'],
]);

const slopeOf = ({ attr }: GraphNode): number => attr['alpha']?.f ?? 0;

export function withFusableActivations(graph: Graph): Graph {
  const byName = new Map(graph.nodes.map((node) => [node.name, node]));
  const originalOf = (source: string): string => {
    const node = byName.get(source);
    return node !== undefined && isCopy(node) ? originalOf(node.input[0]!) : source;
  };
  const keyOf = (op: string, node: GraphNode, source: string): string =>
    `${op} ${slopeOf(node)} ${originalOf(source)}`;
  // Only activations before a gradient count, so that the nodes stay in an order that can be run.
  const results = new Map<string, string>();
  const nodes = graph.nodes.map((node) => {
    const { op, name, input } = node;
    if (op === 'Relu' || op === 'LeakyRelu') results.set(keyOf(op, node, input[0]!), name);
    const activation = activationOps.get(op);
    // A negative slope makes every result positive.
    if (activation === undefined || slopeOf(node) < 0) return node;
    const result = results.get(keyOf(activation, node, input[1]!));
    return result === undefined ? node : { ...node, input: input.with(1, result) };
  });
  return { ...graph, nodes };
}

function isCopy({ op, attr }: GraphNode): boolean {
  return op === 'Identity' || (op === 'Cast' && attr['SrcT']!.type === attr['DstT']!.type);
}
