/** The part of `coordinator evaluate` that computes the `evaluations` of a recipe. */
import { resolve } from 'node:path';
import {
  counted,
  type DataPlan,
  type Dataset,
  findCopies,
  hasTestSplit,
  learnedTestRefusal,
  loadDataset,
  planData,
  planOtherData,
  type PlanRequest,
  type StoredData,
  testPathsOf,
  trainingPathsOf,
} from '@lockstep/data/core';
import { describeModel, type Evaluation, refuseOtherFlags } from '@lockstep/outputs';
import { LockstepError, type Logger, silentLogger } from '@lockstep/shared';
import { ResumeRefusal } from '../../options/resume-refusal.ts';
import { hasRows, sharesRows } from '../../planning/fine-tuning/shared-rows.ts';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { fileMarksOf } from '../../training/data/file-marks.ts';
import { readTrainedRun, type TrainedRun, type TrainedRunRequest } from '../trained/trained-run.ts';
import type { CommandTask } from '../trained/with-trained.ts';

interface Scored extends Pick<EvaluationLine, 'evaluation' | 'samples' | 'metrics'> {
  /** The data, as the log names it. */
  readonly dataset: string;
}

/** Returns `--data` if it is not the run's own data in a new place. Throws `usage` if nothing can score it. */
export async function findOtherData(request: TrainedRunRequest): Promise<string | undefined> {
  if (request.data === undefined) return undefined;
  const withoutData = { ...request, data: undefined, ignoresData: true };
  const { recipe } = (await readTrainedRun(withoutData, silentLogger)).prepared;
  if (recipe.evaluations?.length)
    return (await readWithData(request)) === undefined ? request.data : undefined;
  await readTrainedRun({ ...request, readsData: true }, silentLogger).catch((error: unknown) => {
    if (!(error instanceof ResumeRefusal)) throw error;
    throw new LockstepError(
      'usage',
      `${request.data} is not the data that the run has trained on, and the recipe '${recipe.name}' has no evaluations that could score other samples. Drop --data, or give it the place to which the run's data has moved.`,
    );
  });
  return undefined;
}

/** Undefined unless the data is that of the run, unchanged. The run itself must have been read before. */
async function readWithData(request: TrainedRunRequest): Promise<TrainedRun | undefined> {
  try {
    return await readTrainedRun({ ...request, readsData: true }, silentLogger);
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw error;
  }
}

/**
 * Scores the run's held-out data, or `otherData`, and adds that to the scores of what the model
 * generates. Undefined if there are neither.
 */
export async function withRecipeEvaluations(
  ofSamples: Evaluation | undefined,
  task: CommandTask,
  flags: { readonly count?: number },
  otherData: OtherData | undefined,
): Promise<Evaluation | undefined> {
  const { run, context } = task;
  if (!run.recipe.evaluations?.length) return ofSamples;
  if (ofSamples === undefined)
    refuseOtherFlags(
      flags,
      [],
      () => `is not for the evaluations of the recipe '${run.recipe.name}'`,
    );
  const splits = await (otherData === undefined
    ? findOwnSplits(task.trained!, ofSamples === undefined, context.log)
    : findOtherSplits(task.trained!, otherData));
  const scored: Scored[] = [];
  for (const [index, request] of splits) {
    const dataset = await loadDataset(request);
    dataset.close();
    const leftOut = otherData && (await findLearnedFiles(dataset, otherData.path, task));
    const scoring = { mostSamples: flags.count, leftOut };
    const line = await task.inference.evaluate(task.trained!, index, request, scoring);
    const { evaluation, samples, metrics } = line;
    scored.push({ evaluation, dataset: dataset.source, samples, metrics });
  }
  const { results, page, summary } = ofSamples ?? (await withoutScores(task));
  return {
    results: { ...results, evaluations: scored },
    page: { ...page, scores: [...page.scores, ...scored.flatMap(listScores)] },
    summary: [...summary, ...scored.map(summarize)],
  };
}

/** `--data` and `--encoding`, if they name other samples than the run's. */
type OtherData = Parameters<typeof planOtherData>[1];

/** The data of each evaluation that is computed, by its index in the recipe. */
type Splits = readonly (readonly [index: number, request: PlanRequest])[];

/** Without a test split, its evaluations are left out, or refused if no other score remains. */
async function findOwnSplits(
  { prepared }: TrainedRun,
  isAlone: boolean,
  log: Logger,
): Promise<Splits> {
  const { recipe, plan } = prepared;
  const all = recipe.evaluations!.map(
    ({ split = 'test' }, index) => [index, { ...plan.request, split }] as const,
  );
  const ofTraining = all.filter(([, { split }]) => split === 'train');
  if (ofTraining.length === all.length || (await opensTestSplit(plan.request))) return all;
  const sentence = plan.dataDecisions.spec?.hasLearnedTest
    ? learnedTestRefusal
    : `The run's data has no test split for the evaluations of the recipe '${recipe.name}'. Give --data other samples to score, or train with --hold-out 0.1.`;
  if (isAlone && ofTraining.length === 0) throw new LockstepError('data-invalid', sentence);
  log.info(sentence);
  return ofTraining;
}

async function opensTestSplit(request: PlanRequest): Promise<boolean> {
  const plan = await planData(request);
  if (await hasTestSplit(plan)) return true;
  // Only opening it tells whether a data module has the split.
  try {
    (await loadDataset({ ...plan, split: 'test' })).close();
    return true;
  } catch (error) {
    if (error instanceof LockstepError && error.code === 'data-invalid') return false;
    throw error;
  }
}

/** Evaluations of the training split read other data only if the recipe has no others. */
async function findOtherSplits(trained: TrainedRun, other: OtherData): Promise<Splits> {
  const { prepared, path: runDir, checkpoint } = trained;
  const { recipe, plan, dataset } = prepared;
  const fields = [
    ...dataset.fields.map((field) => [field.name, field] as const),
    ...Object.entries(recipe.data ?? {}),
  ];
  const classOrder = fields.flatMap(([name, field]) =>
    'names' in field && field.names !== undefined ? [[name, field.names] as const] : [],
  );
  const own = { runDir, step: checkpoint.cursor.step, recipe: plan.recipeFile };
  const request = await planOtherData(
    plan.request,
    other,
    Object.fromEntries(classOrder),
    async () => (await readWithData(own)) !== undefined,
  );
  await checkUnlearned(request, other.path, plan.dataDecisions);
  await checkUnlearnedTexts(request, other.path, trained);
  await checkNoCopy(request, other.path, own);
  const all = [...recipe.evaluations!.entries()];
  const ofTests = all.filter(([, { split }]) => split !== 'train');
  return (ofTests.length > 0 ? ofTests : all).map(([index]) => [index, request]);
}

const scoredPathsOf = (request: DataPlan): readonly string[] =>
  request.split === 'test' ? testPathsOf(request) : trainingPathsOf(request);

/** Throws `data-invalid` if the texts or chats to score include a training file, changed or not. */
async function checkUnlearnedTexts(
  request: DataPlan,
  path: string,
  { options, fileMarks = [] }: TrainedRun,
): Promise<void> {
  if (request.found.kind !== 'splits' || request.found.train.format !== 'text') return;
  const isWhole = trainingPathsOf(request).length === 0;
  const isOwn = isWhole && options.data !== undefined && resolve(options.data) === resolve(path);
  const marks = await fileMarksOf(scoredPathsOf(request));
  if (isOwn || marks.some((mark) => fileMarks.includes(mark)))
    throw new LockstepError(
      'data-invalid',
      `The run has trained on text in ${path}, so scores on it would be too good. Give --data a file of another name with only new text, or drop it to score the run's held-out samples.`,
    );
}

/** Throws `data-invalid` if the file to score has rows that the run itself has trained on. */
async function checkNoCopy(request: DataPlan, path: string, own: TrainedRunRequest): Promise<void> {
  const [scored] = scoredPathsOf(request);
  if (scored === undefined || !hasRows(scored)) return;
  const run = (await readWithData(own))?.prepared;
  if (run === undefined) return;
  const [learned] = trainingPathsOf(await planData(run.plan.request));
  // A file that has both splits is scored on its test rows.
  if (learned !== scored && (await sharesRows(learned, scored, run.dataset.count)))
    throw new LockstepError(
      'data-invalid',
      `${path} has rows of ${learned}, which the run has trained on, so scores on it would be too good. Remove those rows, or drop --data to score the run's held-out samples.`,
    );
}

/** Finds the copies of the run's training files among other samples. Throws `data-invalid` if all are. */
async function findLearnedFiles(
  scored: Dataset,
  path: string,
  { trained, context }: CommandTask,
): Promise<Set<number> | undefined> {
  if (scored.fileOf === undefined) return undefined;
  const learned = await loadDataset(trained!.prepared.plan.request).catch((error: unknown) => {
    if (!(error instanceof LockstepError)) throw error;
    context.log.warn(
      `The run's own data cannot be read, so copies of it in ${path} are scored too.`,
    );
  });
  if (learned === undefined) return new Set();
  learned.close();
  const copies = findCopies(scored, learned);
  if (copies.size === scored.count)
    throw new LockstepError(
      'data-invalid',
      `${path} has only copies of files that the run has trained on, so scores on it would be too good. Give --data other samples, or drop it to score the run's held-out samples.`,
    );
  const [first] = copies;
  if (first !== undefined)
    context.log.warn(
      `The scores leave out ${counted(copies.size, 'file')} of ${path} that the run has trained on, such as ${scored.fileOf(first).name}.`,
    );
  return copies;
}

/** Throws `data-invalid` if a run that the model began from has trained on the files to score. */
async function checkUnlearned(
  request: DataPlan,
  path: string,
  { earlierStages = [] }: StoredData,
): Promise<void> {
  const marks = await fileMarksOf(scoredPathsOf(request));
  const learner = earlierStages.find(({ fileMarks }) =>
    fileMarks.some((mark) => marks.includes(mark)),
  );
  if (learner !== undefined)
    throw new LockstepError(
      'data-invalid',
      `The run ${learner.source}, which this one began from, has trained on ${path}, so scores on it would be too good. Give --data other samples.`,
    );
}

async function withoutScores({ run }: CommandTask): Promise<Evaluation> {
  const model = await describeModel(run);
  const facts = [['Model', `${model.recipe} after step ${model.step}`]] as const;
  const page = { title: `Evaluation of ${run.runId}`, facts, scores: [], images: [] };
  return { results: model, page, summary: [] };
}

function listScores({
  evaluation,
  dataset,
  samples,
  metrics,
}: Scored): Evaluation['page']['scores'] {
  return Object.entries(metrics).map(([name, value]) => ({
    name,
    value,
    unit: '',
    method: `Computed on ${counted(samples, 'sample')} of ${dataset}.`,
    source: `The recipe's evaluation '${evaluation}'`,
  }));
}

function summarize({ evaluation, dataset, samples, metrics }: Scored): string {
  const values = Object.entries(metrics).map(([name, value]) => `${name} ${value.toPrecision(4)}`);
  return `Evaluation ${evaluation} on ${counted(samples, 'sample')} of ${dataset}: ${values.join(', ')}.`;
}
