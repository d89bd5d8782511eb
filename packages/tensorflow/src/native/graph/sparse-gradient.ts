/**
 * Has a phase's graph return an embedding's gradient as a row for each index that was looked up, and
 * not as a table that is mostly zeros. Pure.
 */
import type { Tensor } from '@lockstep/shared';
import { createBuilder, typeOf } from './graph-builder.ts';
import type { SparseResults } from '../../recording/session.ts';
import type { GradientPart } from '../stages/shard-graph.ts';
import type { GraphNode } from './graph-def.ts';
import type { Graph } from './trace.ts';

export interface SparseGraph {
  readonly graph: Graph;
  readonly nameOutputs: (outputs: readonly Tensor[]) => SparseResults;
}

/** Smaller parts are joined with their neighbours: a further output costs more than copying them. */
const smallestSegment = 2 ** 15;

/** Returns undefined if no large part of the gradient is the sum of looked-up rows alone. */
export function withSparseGradient(
  phase: Graph,
  parts: readonly GradientPart[],
  scalarCount: number,
): SparseGraph | undefined {
  const byName = new Map(phase.nodes.map((node) => [node.name, node]));
  const nodes = [...phase.nodes];
  const builder = createBuilder(nodes);
  const segments = groupSmallParts(parts).map((group) => {
    const [first] = group as [GradientPart];
    const sum = first.size < smallestSegment ? undefined : findSegmentSum(byName, first.output);
    return {
      size: group.reduce((total, { size }) => total + size, 0),
      isSparse: sum !== undefined,
      outputs: sum
        ? [
            builder.op('Identity', [sum.input[0]!]),
            builder.op('Identity', [sum.input[1]!], { T: typeOf('int32') }),
          ]
        : [builder.op('Identity', [builder.concat(group.map(({ output }) => output))])],
    };
  });
  if (!segments.some(({ isSparse }) => isSparse)) return undefined;
  const scalars = phase.outputs.slice(1, 1 + scalarCount);
  return {
    graph: {
      ...phase,
      nodes,
      outputs: [...scalars, ...segments.flatMap(({ outputs }) => outputs)],
    },
    nameOutputs(outputs) {
      let index = 0;
      const next = (): Tensor => outputs[index++]!;
      return {
        scalars: scalars.map(next),
        segments: segments.map(({ size, isSparse }) => ({
          size,
          values: next(),
          ...(isSparse && { rows: next() }),
        })),
      };
    },
  };
}

function groupSmallParts(parts: readonly GradientPart[]): GradientPart[][] {
  const groups: GradientPart[][] = [];
  for (const part of parts) {
    const last = groups.at(-1);
    if (last && Math.max(last[0]!.size, part.size) < smallestSegment) last.push(part);
    else groups.push([part]);
  }
  return groups;
}

/** Follows a tensor back through the nodes that leave its elements in their order. */
function findSegmentSum(
  byName: ReadonlyMap<string, GraphNode>,
  source: string,
): GraphNode | undefined {
  const node = byName.get(source);
  if (node === undefined || node.op === 'UnsortedSegmentSum') return node;
  const { op, input } = node;
  const keepsOrder =
    op === 'Identity' ||
    op === 'Reshape' ||
    (op === 'Transpose' && isIdentityPermutation(byName.get(input[1]!)));
  return keepsOrder ? findSegmentSum(byName, input[0]!) : undefined;
}

function isIdentityPermutation(constant: GraphNode | undefined): boolean {
  const tensor = constant?.attr['value']?.tensor;
  if (tensor === undefined || !('tensor_content' in tensor)) return false;
  const axes = new Int32Array(Uint8Array.from(tensor.tensor_content).buffer);
  return axes.length > 0 && axes.every((axis, index) => axis === index);
}
