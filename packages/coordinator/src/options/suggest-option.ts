import { closestNames, manualPage } from '@lockstep/shared';

/** What follows the refusal of a script's unknown option. `type`: the manual's name of all options. */
export function suggestOption(unknown: string, names: readonly string[], type: string): string {
  const [meant] = closestNames(unknown, names);
  const guess = meant === undefined ? '' : `Did you mean '${meant}'? `;
  return `${guess}See ${type} in ${manualPage('reference/signatures.md')}.`;
}
