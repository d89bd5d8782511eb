/** Reads the settings of the model or run that `--init-from` names, but not its weights. */
import { readPretrainedBase } from '../initial-weights/bases.ts';
import type { PlanContext, Pretrained } from '../plan.ts';
import { readEarlierStage } from '../fine-tuning/earlier-run.ts';

export async function readPretrained({ source, log }: PlanContext): Promise<Pretrained> {
  return {
    base: source && (await readPretrainedBase(source, log)),
    earlier: source && (await readEarlierStage(source)),
  };
}
