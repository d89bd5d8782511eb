/** Judges a stored run by its files, as its coordinator did while it trained. */
import { join } from 'node:path';
import { storedDataSchema } from '@lockstep/data/core';
import { judgedMetric, LockstepError, type Logger } from '@lockstep/shared';
import { parseCheckpointName, stepName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { type BestCheckpoint, findBestCheckpoints, type Judges } from './best-checkpoints.ts';
import { createCollapseWatch, findLastingCollapse } from './collapse.ts';
import { type History, type HistoryOptions, readHistory } from './history.ts';
import { readRunConfig } from './run-directory.ts';

/**
 * Tells a reader of a run's newest checkpoint if that has collapsed, or if another one is better.
 * `flagsFor` returns the flags with which the reader takes another. `keepBestLevel`: how a
 * better checkpoint of `--keep-best` is logged.
 */
export async function nameBestCheckpoint(
  directory: string,
  newestStep: number,
  flagsFor: (step: number, path: string) => string,
  log: Pick<Logger, 'info' | 'warn'>,
  keepBestLevel: 'info' | 'warn' = 'info',
): Promise<void> {
  const { judges } = await reviewRun(directory, newestStep, log.info).catch(
    (error: unknown): { judges: Judges } => {
      if (!(error instanceof LockstepError)) throw error;
      log.warn(`The run's best checkpoint is unknown: ${error.message}`);
      return { judges: {} };
    },
  );
  const checkpoints = join(directory, 'checkpoints');
  const [best] = findBestCheckpoints(judges, await checkpointNames(checkpoints));
  const collapse = findLastingCollapse(judges.watch);
  const taking = `Taking step ${newestStep}, the newest.`;
  const offer = (other: BestCheckpoint): string =>
    `Step ${other.step} is ${describeChoice(other)}: ${flagsFor(other.step, join(checkpoints, stepName(other.step)))} takes that one.`;
  if (collapse !== undefined)
    log.warn(
      `${taking} The model has collapsed: ${collapse.facts}. ${best?.isSound ? offer(best) : 'No checkpoint is from before the collapse.'}`,
    );
  // In a healthy run, an earlier fid is often a little lower by chance.
  else if (best?.evaluation !== undefined && best.step !== newestStep)
    log[best.chosenBy === 'keep-best' ? keepBestLevel : 'info'](`${taking} ${offer(best)}`);
}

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
  return findBestCheckpoints(judges, names).find(({ isSound }) => isSound)?.step;
}

export function describeChoice({ chosenBy, evaluation }: BestCheckpoint): string {
  if (evaluation === undefined) return 'the last before the loss rose';
  const flag = chosenBy === 'keep-best' ? ' (--keep-best)' : '';
  return `the best${flag}, with ${evaluation.metric} ${Number(evaluation.value.toPrecision(5))}`;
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
  const hasBest = typeof keepBest === 'string' && judgedMetric(keepBest) !== undefined;
  // Scores on samples that the model has trained on choose no checkpoint.
  const { spec } = storedDataSchema.safeParse(Object(about).data).data ?? {};
  const best =
    hasBest && !spec?.hasLearnedTest
      ? { metric: keepBest, evaluations: past.evaluations }
      : undefined;
  return { history, judges: { watch, best } };
}
