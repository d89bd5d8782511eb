/**
 * The versions of the weights that a WORK refers to. If `--wire` rounds weights, each version has
 * two forms, and a worker holds only one. After v commits, the float32 weights then have the number
 * 2v, and their rounded copy 2v + 1.
 */
import { formatsOf, type RunSettings, type ShortFormat } from '@lockstep/shared';
import type { TaskKind } from './events.ts';
import type { State } from './state.ts';

/**
 * The format of the weights that a task is computed with. Undefined for float32, which evaluations
 * and generated samples always have.
 */
export function weightFormat(
  { wire }: Pick<RunSettings, 'wire'>,
  task: TaskKind,
): ShortFormat | undefined {
  return task === 'gradient' || task === 'replay' ? formatsOf(wire).weight : undefined;
}

/**
 * The version of each network that the WORKs of the task under way name. A return needs no weights.
 */
export function versionsOfTask({ plan, versions, task }: State): Record<string, number> {
  if (task!.kind === 'return') return {};
  if (formatsOf(plan.run.wire).weight === undefined) return { ...versions };
  const form = weightFormat(plan.run, task!.kind) === undefined ? 0 : 1;
  return Object.fromEntries(
    Object.entries(versions).map(([network, version]) => [network, 2 * version + form]),
  );
}
