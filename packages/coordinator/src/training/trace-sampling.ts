/** Chooses the steps that `--trace` shows in full, and for which workers send timestamps. Pure. */
import type { Do } from './core/events.ts';

/**
 * Every span costs the coordinator time, and a long run repeats itself: after the first hundred
 * steps, the last ten of every thousand are sampled. Previews and evaluations always are.
 */
const firstSteps = 100;
const everySteps = 1000;
const sampledSteps = 10;

/** @param startStep The number of steps that were done when this coordinator started. */
export function isSampled({ task, cursor }: Do<'begin'>, startStep: number): boolean {
  const done = cursor.step - startStep;
  return task !== 'gradient' || done < firstSteps || done % everySteps >= everySteps - sampledSteps;
}
