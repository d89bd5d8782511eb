/** Says at which line of a recipe a proof has failed. */
import { type NamedRecipe, sourceLineOf } from '../../networks/subjects.ts';
import type { Obstacle } from './flow.ts';
import type { TraceOptions } from './record-trace.ts';
import type { Trace } from './trace.ts';

/** Traces one function with so many samples. */
export type Tracer = (count: number, onStep?: TraceOptions['onStep']) => Trace;

/** How the obstacle of a function begins that has thrown while it was traced. */
export const untraceable = 'it cannot be traced';

/** Enough frames of a stack trace to get from a kernel to the recipe. */
const stackDepth = 100;

export function describeFailure(recipe: NamedRecipe, error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return `${untraceable}${sourceLineOf(recipe, error)}: ${message.replace(/\.$/, '')}`;
}

/** Adds the recipe's line and the layer, which an error from within the step is told. */
export function locate(
  recipe: NamedRecipe,
  trace: Tracer,
  count: number,
  { reason, step }: Pick<Obstacle, 'reason' | 'step'>,
): string {
  if (step === undefined) return reason;
  let error: Error | undefined;
  try {
    trace(count, (index) => {
      if (index !== step) return;
      const { stackTraceLimit } = Error;
      Error.stackTraceLimit = stackDepth;
      error = new Error();
      Error.stackTraceLimit = stackTraceLimit;
      error.message = `${reason}${sourceLineOf(recipe, error)}`;
      throw error;
    });
  } catch {
    // It is the error from above.
  }
  return error?.message ?? reason;
}
