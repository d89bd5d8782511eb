/**
 * Finds out whether a run has kept a better checkpoint (`--keep-best`) than the one that is about
 * to be used.
 */
import { join } from 'node:path';
import { exists, judgedMetric } from '@lockstep/shared';
import { stepName } from '../checkpoint/name.ts';
import { createBest } from './best.ts';
import { readEvaluations } from './line-files.ts';
import { readRunConfig } from './run-directory.ts';

export interface BetterStep {
  readonly step: number;
  /** Its checkpoint. */
  readonly path: string;
  /** Says which step is taken, and which is better. */
  readonly sentence: string;
}

export async function betterStep(
  directory: string,
  taken: number,
): Promise<BetterStep | undefined> {
  const { keepBest: metric } = ((await readRunConfig(directory).catch(() => undefined)) ?? {}) as {
    readonly keepBest?: unknown;
  };
  if (typeof metric !== 'string' || judgedMetric(metric) === undefined) return undefined;
  const ignore = (): void => {};
  const options = {
    metric,
    patience: undefined,
    totalSteps: taken,
    lastEvaluation: '',
    better: ignore,
    log: { info: ignore, warn: ignore },
  };
  const best = createBest(options, await readEvaluations(directory)).found();
  if (best === undefined || best.step === taken) return undefined;
  const path = join(directory, 'checkpoints', stepName(best.step));
  const sentence = `Taking step ${taken}, the newest. Step ${best.step} is the best (--keep-best), with ${best.metric} ${Number(best.value.toPrecision(5))}:`;
  return (await exists(path)) ? { step: best.step, path, sentence } : undefined;
}
