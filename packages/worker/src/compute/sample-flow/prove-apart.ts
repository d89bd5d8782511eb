/**
 * Proves that tensors keep the samples apart. Clipping all gradients in one pass is only private if
 * they do.
 */
import type { NamedRecipe } from '../../networks/subjects.ts';
import { Obstacle } from './flow.ts';
import { followFlows } from './follow-flows.ts';
import { describeFailure, locate, type Tracer } from './locate.ts';
import { type Counts, type Operand, patternOf } from './operands.ts';
import { isPlain } from './scale-rules.ts';
import type { Trace } from './trace.ts';

/**
 * Says why a result of the traces is not `count` blocks, each the same function of one sample, for
 * people; undefined if all are.
 */
export function proveApart(recipe: NamedRecipe, trace: Tracer, count: number): string | undefined {
  // A single sample would be broadcast along any axis, and more than `count` may not fit in memory.
  const counts: Counts = [Math.max(count, 3), 2];
  let traces: [Trace, Trace];
  try {
    traces = [trace(counts[0]), trace(counts[1]!)];
  } catch (error) {
    return describeFailure(recipe, error);
  }
  const flows = followFlows(traces);
  const obstacle =
    flows instanceof Obstacle
      ? flows
      : Object.keys(traces[0].results)
          .map((name) =>
            checkBlocks(
              counts,
              flows.operandAt(({ results }) => results[name]!),
            ),
          )
          .find(Boolean);
  return obstacle && locate(recipe, trace, counts[0], obstacle);
}

function checkBlocks(counts: Counts, result: Operand | Obstacle): Obstacle | undefined {
  if (result instanceof Obstacle) return result;
  const { kind, shape, axis, run } = result;
  if (kind === 'shared')
    return new Obstacle('it computes with weights independently of the samples');
  if (!isPlain(result)) return new Obstacle("a sample's gradient depends on the rest of the batch");
  const isInBlocks = patternOf(shape, axis)[0] === 1 && (!run || run * counts[0] === shape[axis]);
  return isInBlocks
    ? undefined
    : new Obstacle('it uses a weight on samples that are not in rows of their own');
}
