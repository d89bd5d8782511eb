/** `step-000500`, the name of what was saved after a step. */
export function stepName(step: number): string {
  return `step-${String(step).padStart(6, '0')}`;
}
