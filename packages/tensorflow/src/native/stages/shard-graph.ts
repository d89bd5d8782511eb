/**
 * Completes the optimized graph of a phase to all that a device computes for a shard: from the bytes
 * of its images to a gradient that is ready to be added. For a small model, each further call of
 * TensorFlow would cost the host more than its kernels cost the GPU. Pure.
 */
import { type Bounds, bucketsOf, elementCount, overlaps, roundedInSlice } from '@lockstep/shared';
import { createBuilder, type GraphBuilder, typeOf } from '../graph/graph-builder.ts';
import { prepareAddend } from '../graph/sums.ts';
import { lookUpPixels } from '../graph/transfers.ts';
import type { GraphNode } from '../graph/graph-def.ts';
import { depthsOf, isOrdering } from '../graph/graph-walks.ts';
import type { Graph } from '../graph/trace.ts';
import type { Operation, Recording, Use } from '../../recording/recording.ts';
import type { StagePlan } from '../../recording/session.ts';

export interface ShardGraph extends Omit<Graph, 'outputs'> {
  /** The ranges of the gradient, in the order in which the backward pass completes them. */
  readonly buckets: readonly { readonly bounds: Bounds; readonly output: string }[];
  /** The tensor with the loss and the metrics in a row. */
  readonly scalars: string;
}

/** A flat tensor of a graph. Several in a row are a gradient. */
export interface GradientPart {
  readonly output: string;
  readonly size: number;
}

/** `phase` has the outputs of `compileRecorded`, in which loss and metrics follow the first. */
export function buildShardGraph(
  phase: Graph,
  parts: readonly GradientPart[],
  { cut, roles, scalarCount, rounded }: StagePlan,
): ShardGraph {
  const nodes = [...phase.nodes];
  const builder = createBuilder(nodes);
  const length = parts.reduce((sum, { size }) => sum + size, 0);
  const ranges = cut === 'buckets' ? bucketsOf(length) : [{ start: 0, end: length }];
  const joined = ranges.map((bounds) => ({ bounds, output: joinRange(builder, parts, bounds) }));
  // A bucket's depth in the graph is how far the backward pass must go for it.
  const depths = depthsOf(nodes);
  const buckets = joined
    .toSorted((left, right) => depths.get(left.output)! - depths.get(right.output)!)
    .map(({ bounds, output }) => ({
      bounds,
      output:
        rounded === undefined
          ? output
          : prepareAddend(
              builder,
              output,
              bounds.end - bounds.start,
              roundedInSlice(bounds, rounded),
            ),
    }));
  const scalars = builder.concat(
    phase.outputs.slice(1, 1 + scalarCount).map((scalar) => builder.reshape(scalar, [-1])),
  );
  const inputs = phase.inputs.map((name, index) => {
    const { pixels } = roles[index]!;
    if (name === undefined || pixels === undefined) return name;
    const bytes = builder.placeholder([Math.ceil(elementCount(pixels.shape) / 4)]);
    const input = [lookUpPixels(builder, bytes, pixels)];
    const at = nodes.findIndex((node) => node.name === name);
    nodes[at] = { name, op: 'Identity', input, attr: { T: typeOf('float32') } };
    return bytes;
  });
  return { nodes, inputs, buckets, scalars };
}

/** Adds a node that has this range of the gradient. */
function joinRange(
  { op, concat, slice }: GraphBuilder,
  parts: readonly GradientPart[],
  range: Bounds,
): string {
  let end = 0;
  const slices = parts.flatMap(({ output, size }) => {
    const start = end;
    end += size;
    if (!overlaps({ start, end }, range)) return [];
    const from = Math.max(start, range.start);
    const count = Math.min(end, range.end) - from;
    return count === size ? output : slice(output, from - start, count);
  });
  return op('Identity', [concat(slices)]);
}

/**
 * Finds the gradients of a phase's parameters in its optimized graph, before they are concatenated.
 * Their sizes are known from the recording.
 */
export function findGradientParts<Call>(
  recording: Recording<Call>,
  { nodes, outputs }: Graph,
  scalarCount: number,
): GradientPart[] {
  const withSizes = (names: readonly string[], uses: readonly Use[]): GradientPart[] =>
    names.map((output, index) => ({ output, size: elementCount(uses[index]!.shape) }));
  const findNode = (wanted: string | undefined): GraphNode | undefined =>
    nodes.find(({ name }) => name === wanted);
  const [gradient] = recording.outputs as [Use];
  const recorded = recording.steps.findLast(
    (step): step is Operation<Call> => 'call' in step && step.results.includes(gradient.slot),
  );
  let joining = findNode(outputs[0]);
  while (joining?.op === 'Identity') joining = findNode(joining.input[0]);
  // The last input of a concatenation is its axis.
  const parts =
    joining?.op === 'ConcatV2'
      ? joining.input.filter((each) => !isOrdering(each)).slice(0, -1)
      : [];
  const uses = recorded?.name === 'ConcatV2' ? (recorded.inputs.slice(0, -1) as Use[]) : [];
  const isJoined =
    outputs.length === 1 + scalarCount &&
    uses[0]?.shape.length === 1 &&
    uses.length === parts.length;
  return isJoined
    ? withSizes(parts, uses)
    : withSizes(outputs.toSpliced(1, scalarCount), recording.outputs.toSpliced(1, scalarCount));
}
