/** For tests that read weights without a run. */
import type { Logger } from '@lockstep/shared';
import type { InitialWeights } from './initial-weights.ts';
import { readWeights } from './read.ts';
import { resolveInitFrom } from './source.ts';

/** Reads the weights that a value of `--init-from` names, as a new run does. */
export async function readInitFrom(
  initFrom: string,
  networks: readonly string[],
  log: Logger,
): Promise<InitialWeights> {
  const source = await resolveInitFrom({ initFrom }, undefined, log);
  return readWeights(source!, networks, log);
}
