/**
 * Which weights a WORK is computed with. With `--wire bf16-both` each version of a network has two forms, and a worker holds one of them:
 * WORK names the float32 weights after v commits 2v, and their copy in bfloat16 2v + 1.
 */
import type { RunSettings } from '@lockstep/shared';
import type { TaskKind } from './events.ts';
import type { State } from './state.ts';

/** Whether a task is computed with weights that are rounded to bfloat16. Evaluations and generated samples never are. */
export function hasRoundedWeights({ wire }: Pick<RunSettings, 'wire'>, task: TaskKind): boolean {
  return wire === 'bf16-both' && (task === 'gradient' || task === 'reduce');
}

/** The version of each network that the WORKs of the task under way name. */
export function versionsOfTask({ plan, versions, task }: State): Record<string, number> {
  if (plan.run.wire !== 'bf16-both') return { ...versions };
  const form = hasRoundedWeights(plan.run, task!.kind) ? 1 : 0;
  return Object.fromEntries(Object.entries(versions).map(([network, version]) => [network, 2 * version + form]));
}
