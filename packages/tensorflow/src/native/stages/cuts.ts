/** The two rules by which the graph of a shard is split into stages (`partition.ts`). Pure. */
import { ancestors, dependents } from '../graph/graph-walks.ts';
import type { Split } from './partition.ts';
import type { ShardGraph } from './shard-graph.ts';

/** A stage for each bucket of the gradient. A node runs in the first stage that needs it. */
export function cutAfterBuckets({ nodes, buckets, scalars }: ShardGraph): Split {
  const results = buckets.map(({ output }, stage) => (stage === 0 ? [output, scalars] : [output]));
  const needed = results.map((outputs) => ancestors(nodes, outputs));
  return { results, stageOf: (node) => needed.findIndex((each) => each.has(node)) };
}

/**
 * An early stage with all that needs none of the late inputs, and a stage with the rest. `isLate`
 * takes the index of an input.
 */
export function cutBeforeLateInputs(
  { nodes, inputs, buckets, scalars }: ShardGraph,
  isLate: (input: number) => boolean,
): Split {
  const late = inputs.flatMap((name, index) => (name !== undefined && isLate(index) ? name : []));
  const waiting = dependents(nodes, late);
  return {
    results: [[], [buckets[0]!.output, scalars]],
    stageOf: (node) => (waiting.has(node) ? 1 : 0),
  };
}
