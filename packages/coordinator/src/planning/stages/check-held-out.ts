/** Keeps a run from scoring samples that a run which it began from has trained on. */
import { resolve } from 'node:path';
import {
  cutsTestSplit,
  type DataPlan,
  type StageData,
  testPathsOf,
  trainingPathsOf,
} from '@lockstep/data/core';
import { LockstepError } from '@lockstep/shared';
import { formatFlags } from '../../options/advice.ts';
import type { Options } from '../../options/option-table.ts';
import { fileMarksOf } from '../../training/data/file-marks.ts';
import { type Ancestor, listAncestors, longestAncestry } from '../fine-tuning/ancestors.ts';
import { describeStage, mayHaveLearned, sharesData } from '../fine-tuning/learned-samples.ts';
import { sharesRows } from '../fine-tuning/shared-rows.ts';
import { parseInitFrom } from '../initial-weights/source.ts';
import type { ConfiguredModel, PlanContext, TrainingData } from '../plan.ts';

type Flags = Pick<Options, 'initFrom' | 'data' | 'holdOut' | 'groupBy' | 'epsilon'>;

/**
 * Returns the data with its earlier stages, and without a test split if they have learned that.
 * Throws `usage` if a new run asks for another split than theirs.
 */
export async function checkHeldOut(
  flags: Flags,
  { recipe, given }: ConfiguredModel,
  data: TrainingData,
  { source, stored, log }: PlanContext,
): Promise<TrainingData> {
  const { initFrom, holdOut, groupBy } = flags;
  const { spec, dataset } = data;
  // A run is checked once: its earlier stages may be gone or replaced later.
  if (initFrom === undefined || spec === undefined || stored?.data?.earlierStages !== undefined)
    return data;
  const ancestors = await listAncestors(source ?? { text: initFrom, ...parseInitFrom(initFrom) });
  if (ancestors.length === 0) return data;
  const earlierStages = stagesOf(ancestors);
  const own = describeStage({
    source: '',
    place: flags.data && resolve(flags.data),
    fileMarks: dataset.fileMarks ?? [],
    sha256: dataset.sha256,
    holdOut,
    groupBy,
    isPrivate: spec.isPrivate,
    samples: given?.samples,
    data: { spec, decisions: dataset.decisions ?? [] },
  });
  const plan = data.request as DataPlan;
  const test = (await cutsTestSplit(plan))
    ? 'share'
    : { fileMarks: await fileMarksOf(testPathsOf(plan)) };
  const learner =
    earlierStages.find((stage) => mayHaveLearned(stage, own, test)) ??
    (await findCopied(
      earlierStages,
      own,
      (test === 'share' ? trainingPathsOf : testPathsOf)(plan),
    ));
  if (learner === undefined) return { ...data, earlierStages };

  const isSplitAsIn = (stage: StageData): boolean =>
    stage.holdOut === holdOut && stage.groupBy === groupBy;
  const isAsked = holdOut !== undefined && !isSplitAsIn(learner) && !isSplitAsIn(earlierStages[0]!);
  // A private run on the same data has a refusal of its own.
  if (isAsked && stored === undefined && flags.epsilon === undefined)
    throw new LockstepError(
      'usage',
      `The run ${learner.source} has trained on samples that ${formatFlags({ holdOut, ...(groupBy && { groupBy }) })} would hold out, so scores on them would be too good. ${adviseSplit(learner)}, or train without --init-from. coordinator evaluate --data FILE scores new samples.`,
    );
  if (recipe.evaluations?.some(({ split }) => split !== 'train'))
    log.info(
      `The run ${learner.source} may have trained on samples that this one holds out: its data was split in another way, or has changed since. So they are not scored. coordinator evaluate --data FILE scores new samples.`,
    );
  const learned = { ...spec, hasLearnedTest: true as const };
  const request = { ...plan, spec: learned };
  return { ...data, request, spec: learned, earlierStages };
}

/**
 * Finds a stage whose file has rows in common with the first of `paths`, under another name.
 * Epsilon would not cover a decision by the rows of a private run.
 */
async function findCopied(
  stages: readonly StageData[],
  own: StageData,
  [path]: readonly string[],
): Promise<StageData | undefined> {
  if (path === undefined || own.isPrivate) return undefined;
  for (const stage of stages)
    if (!stage.isPrivate && !sharesData(stage, own) && (await sharesRows(stage.place, path)))
      return stage;
  return undefined;
}

/** The nearest ancestor that has recorded its own earlier stages stands for all before it. */
function stagesOf(ancestors: readonly Ancestor[]): StageData[] {
  const stages: StageData[] = [];
  for (const { text, config, about } of ancestors) {
    stages.push(
      describeStage({
        source: text,
        place: config.data as string | undefined,
        fileMarks: about.fileMarks ?? [],
        sha256: about.datasetSha256!,
        holdOut: config.holdOut as number | undefined,
        groupBy: config.groupBy as string | undefined,
        isPrivate: config.epsilon !== undefined,
        samples: about.given?.samples,
        data: about.data,
      }),
    );
    const before = about.data?.earlierStages;
    if (before !== undefined) return [...stages, ...before].slice(0, longestAncestry);
  }
  return stages;
}

function adviseSplit({ holdOut, groupBy }: StageData): string {
  if (holdOut === undefined) return 'Leave out --hold-out, as that run did';
  const flags = formatFlags({ holdOut, ...(groupBy && { groupBy }) });
  return `Keep that run's split with ${flags}${groupBy === undefined ? ' and no --group-by' : ''}`;
}
