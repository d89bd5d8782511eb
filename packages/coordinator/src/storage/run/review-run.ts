/** Judges a stored run by its files, as its coordinator did while it trained. */
import { join } from 'node:path';
import { storedDataSchema } from '@lockstep/data/core';
import { judgedMetric } from '@lockstep/shared';
import { parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { findSoundCheckpoint, type Judges } from './best-checkpoints.ts';
import { createCollapseWatch, findLastingCollapse } from './collapse.ts';
import { type History, type HistoryOptions, readHistory } from './history.ts';
import { readRunConfig } from './run-directory.ts';

/**
 * The checkpoint from which to train on: the newest, or after a collapse the best one before it.
 * Undefined if there is none.
 */
export async function findSoundStep(directory: string): Promise<number | 'newest' | undefined> {
  const names = await checkpointNames(join(directory, 'checkpoints'));
  if (names.length === 0) return undefined;
  const newestStep = Math.max(...names.map((name) => parseCheckpointName(name)!.step));
  const { judges } = await reviewRun(directory, newestStep);
  if (findLastingCollapse(judges.watch) === undefined) return 'newest';
  return findSoundCheckpoint(judges, names)?.step;
}

/** The judges of a stored run at one of its checkpoints, with the history that they have seen. */
export async function reviewRun(
  directory: string,
  step: number,
  info?: HistoryOptions['info'],
): Promise<{ readonly history: History; readonly judges: Judges }> {
  const config = (await readRunConfig(directory).catch(() => undefined)) ?? {};
  const { keepBest, qualityImages, steps, epsilon, about } = config as Readonly<
    Record<string, unknown>
  >;
  const totalSteps = typeof steps === 'number' ? steps : step;
  const history = await readHistory(directory, step, { totalSteps, info });
  // Epsilon would not cover the choice of a checkpoint.
  if (epsilon !== undefined) return { history, judges: {} };
  const past = history.past();
  const scores = qualityImages === undefined ? 'never' : qualityImages === 0 ? 'off' : 'on';
  const watch = createCollapseWatch({ scores, totalSteps }, past);
  const metric: unknown = keepBest ?? Object(about).bestMetric;
  const hasBest = typeof metric === 'string' && judgedMetric(metric) !== undefined;
  // Scores on samples that the model has trained on choose no checkpoint.
  const { spec } = storedDataSchema.safeParse(Object(about).data).data ?? {};
  const best =
    hasBest && (!spec?.hasLearnedTest || spec.validation !== undefined)
      ? { metric, evaluations: past.evaluations }
      : undefined;
  return { history, judges: { watch, best } };
}
