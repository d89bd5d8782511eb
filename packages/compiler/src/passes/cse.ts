/** Common subexpression elimination: nodes that compute the same from the same become one. */
import type { Graph } from '../graph/graph.ts';
import type { Node } from '../graph/node.ts';

export function eliminateCommonSubexpressions({ nodes, outputs }: Graph): Graph {
  const kept: Node[] = [];
  const byDescription = new Map<string, number>();
  const indices = new Map<Node, number>();
  for (const node of nodes) {
    const operands = node.operands.map((operand) => indices.get(operand)!);
    const own = describe(node, indices.size);
    const description = `${node.kind} ${own} ${node.shape.join()} ${operands.join()}`;
    if (!byDescription.has(description)) {
      byDescription.set(description, kept.length);
      kept.push({ ...node, operands: operands.map((index) => kept[index]!) });
    }
    indices.set(node, byDescription.get(description)!);
  }
  return { nodes: kept, outputs: outputs.map((output) => kept[indices.get(output)!]!) };
}

/** Long constants are not compared: `position` makes each of them unique. */
function describe(node: Node, position: number): string | number {
  switch (node.kind) {
    case 'input':
      return node.index;
    case 'constant':
      return node.words.length <= 1024 ? node.words.join() : `at ${position}`;
    case 'map':
      return node.formula.name;
    case 'fold':
      return `${node.reducer.formula.name} ${node.reducer.initial}`;
    case 'view':
      return `${node.start.join()} ${node.axes.map((axis) => `${axis.source}*${axis.step}`).join()}`;
    case 'concat':
      return node.axis;
    case 'external':
      return node.id;
    default:
      return '';
  }
}
