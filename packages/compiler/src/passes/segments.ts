/** Groups steps into segments, between which the host has its turn. */
import type { ExternalStep, Step } from '../forms/nest.ts';
import type { TiledStep } from '../forms/tiling.ts';

export type StepGroup = ({ readonly nests: TiledStep[] } | ExternalStep) & {
  readonly completes: number[];
};

/** A segment ends before and after each external step, and once one of `pausesAfter`, outputs, is complete. */
export function groupSteps(
  steps: readonly (TiledStep | ExternalStep)[],
  pausesAfter: readonly number[],
): StepGroup[] {
  const lastWrites = new Map<number, Step>();
  const outputOf = ({ places: [result] }: Step): number =>
    result!.buffer.kind === 'output' ? result!.buffer.index : -1;
  for (const step of steps) lastWrites.set(outputOf(step), step);
  const groups: StepGroup[] = [];
  let open: Extract<StepGroup, { nests: unknown }> | undefined;
  for (const step of steps) {
    if (!('nest' in step)) {
      groups.push({ ...step, completes: [] });
      open = undefined;
      continue;
    }
    if (open === undefined) groups.push((open = { nests: [], completes: [] }));
    open.nests.push(step);
    const output = outputOf(step);
    if (output === -1 || lastWrites.get(output) !== step) continue;
    open.completes.push(output);
    if (pausesAfter.includes(output)) open = undefined;
  }
  return groups;
}
