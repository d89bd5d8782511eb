/** Reads the settings of the model or run that `--init-from` names, but not its weights. */
import type { Options } from '../../options/option-table.ts';
import { givenBase } from '../initial-weights/bases.ts';
import type { InitSource, PlanContext } from '../plan.ts';
import { readEarlierStage } from '../second-stage/earlier-stage.ts';

export async function resolveInitFrom(
  flags: Pick<Options, 'initFrom'>,
  { log }: PlanContext,
): Promise<InitSource> {
  return { base: await givenBase(flags, log), earlier: await readEarlierStage(flags) };
}
