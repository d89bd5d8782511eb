/**
 * Loads and checks everything that a run needs before it starts: recipe, data, length and, on a
 * resume, its checkpoint.
 */
import { constants } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { copyAdvice } from '@lockstep/models';
import {
  dataInputsOf,
  type DeviceKind,
  formerPrecision,
  judgedMetric,
  largestBatch,
  LockstepError,
  type Logger,
  type Manifests,
  type Precision,
  type Recipe,
  type RunSettings,
  shellWord,
  sizeText,
  spansRun,
  updatedNetworks,
  withScheduleSteps,
} from '@lockstep/shared';
import {
  batchBytes,
  type DataRequest,
  type Decision,
  newestReading,
  readTokenizerConfig,
  sentenceOf,
  type DataDecisions,
  UnfitDataError,
} from '@lockstep/data';
import { type Options, usualGrids } from '../options/option-table.ts';
import { checkBatch } from '../options/resolve-options.ts';
import { imagesPerStep } from '../training/core/cursor.ts';
import type { PlannedPhase } from '../training/core/plan.ts';
import { openHeldOut } from '../training/data/held-out.ts';
import { type OpenData, openData, requestOf, tableChoicesOf } from '../training/data/open-data.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import { findBases, firstNamedBase } from './initial-weights/bases.ts';
import { type Batch, batchOf, takesGpuDefaults } from './batch.ts';
import { chooseRecipe, type ChosenRecipe } from './choose-recipe.ts';
import type { About } from './config-file.ts';
import { shardOf } from './memory.ts';
import { keyOf, privacyOf } from './privacy.ts';
import type { Secret } from '../storage/run/privacy-secret.ts';
import { findTokenizer, memoryBytes } from './resources.ts';
import { withTokenRows } from './token-rows.ts';

export type Prepared = Awaited<ReturnType<typeof prepare>>;

interface Preparing {
  readonly devices?: DeviceKind;
  /** Stands in for the data, for commands that do not read it. */
  readonly open?: typeof openData | undefined;
  /** The secret of a private run that is to be trained. */
  readonly secret?: Secret | undefined;
}

/**
 * Loads and checks recipe, data and settings. `about`: what config.json says of a run that is
 * resumed, or whose model is used.
 */
export async function prepare(
  asked: Options,
  about: About | undefined,
  say: Logger,
  how: Preparing = {},
) {
  const { devices = 'cpu', open, secret } = how;
  const chosen = await withTokenRows(
    await chooseRecipe(asked, about, say, devices, secret),
    about,
    say,
  );
  const {
    recipe,
    hash,
    file,
    given,
    needs,
    statisticsNoise,
    ownHash,
    formerHashes,
    decisions = [],
  } = chosen;
  const options = { ...chosen.options, precision: precisionOf(chosen, devices) };
  checkedBatch(chosen, devices);
  const { sources, tokenizer, request: wanted } = await trainingRequest(chosen, about, say);
  const request = open === undefined ? await chosen.detector.plan(wanted) : wanted;
  const asksFor = evaluationsOf(recipe, options, about === undefined);
  const opened = <T>(opening: Promise<T>): Promise<T> =>
    opening.catch((error: unknown) => {
      throw file === undefined && error instanceof UnfitDataError
        ? withAdvice(error, recipe.name, about && asked.data)
        : error;
    });
  const common = {
    request,
    recipe,
    seed: options.seed,
    recompute: options.verifyData,
    say: onceEach(say),
  };
  const batchSizeFor = (samples: number): number =>
    mostSamples(checkedBatch(chosen, devices, samples), options);
  const dataset = await opened((open ?? openData)({ ...common, batchSizeFor }));
  try {
    const batch = checkedBatch(chosen, devices, dataset.count);
    const { batchSize, shardCount, onGpu, shardRows, learningRate } = batch;
    const decided = { ...options, learningRate };
    for (const decision of decisions)
      if (decision.isObvious !== true) say(sentenceOf(decision), decision.isWarning);
    const length = lengthOf(options, recipe, dataset, { batchSize, onGpu, asksFor });
    const { phases, totalSteps, evaluations, evaluateEvery, scheduleSteps } = length;
    const settings: RunSettings = {
      recipe: { name: recipe.name, hash, ...(given === undefined ? {} : { given }) },
      batchSize,
      shardCount,
      ...numericSettings(options),
      ...(scheduleSteps === undefined ? {} : { scheduleSteps }),
      ...(reducedNetwork(recipe) === undefined || evaluateEvery === 0 ? {} : { evaluateEvery }),
    };
    const planned = { run: settings, recipe, phases, totalSteps, dataset };
    const privacy = await privacyOf(options, about, planned, statisticsNoise);
    // Last, since a base may take long to download.
    const bases = await findBases(sources, about?.bases ?? chosen.bases, say);
    const run: RunSettings = { ...settings, ...(bases && { bases }), ...(privacy && { privacy }) };
    return {
      recipe: scheduleSteps === undefined ? recipe : withScheduleSteps(recipe, scheduleSteps),
      /** Absolute path of the recipe's file; undefined for a recipe that is built in. */
      recipeFile: file,
      /** Hashes that earlier versions stored for this recipe. */
      formerRecipe: { ownHash, formerHashes },
      /** The memory that a worker needs, if the recipe estimates it. */
      workerBytes: given && needs.memory?.bytes(given, shardOf(given, shardRows)),
      run,
      /** What follows from the secret of a private run: its batches and their noise. */
      key: secret && keyOf(secret, about?.privacyKey, decided, { ...planned, run }),
      /** The options, with those that were decided together with the recipe and the batch. */
      options: decided,
      dependsOnDevices: dependsOnDevices(asked, chosen),
      dataset,
      /**
       * The plan by which `dataset` was opened. Whoever opens the data again, also its test split,
       * takes this.
       */
      request,
      /** What was decided about the data, which the run stores. */
      understood: understandingOf(about?.data, [...(dataset.decisions ?? []), ...decisions]),
      tokenizer,
      /** The tokenizer's settings and chat template, for a run that fine-tunes a language model. */
      tokenizerConfig:
        tokenizer &&
        dataset.chats &&
        JSON.stringify(await readTokenizerConfig(tokenizer), undefined, 2),
      /**
       * Reads the samples that the model is evaluated on; undefined for a run without evaluations.
       */
      heldOut:
        evaluations &&
        (await opened(
          openHeldOut(evaluations, { ...common, batchSize: mostSamples(batch, options) }),
        )),
      phases,
      totalSteps,
      /** Steps between evaluations; 0: only at the end. */
      evaluateEvery,
    };
  } catch (error) {
    await dataset.close();
    throw error;
  }
}

function precisionOf(
  { options: { precision, execution, epsilon }, needs }: ChosenRecipe,
  devices: DeviceKind,
): Precision {
  const takesHalf =
    needs.halfPrecision === true &&
    devices === 'gpu' &&
    execution !== 'eager' &&
    epsilon === undefined;
  return precision ?? (takesHalf ? 'half' : 'tf32');
}

/**
 * Whether the run would have another batch, other settings or another precision, or images of
 * another size, on the other kind of device.
 */
function dependsOnDevices(asked: Options, chosen: ChosenRecipe): boolean {
  const { options, recipe, needs } = chosen;
  const hasGpuDefaults =
    takesGpuDefaults(options, 'gpu') && (recipe.onGpu ?? needs.settingsOnGpu) !== undefined;
  return (
    hasGpuDefaults ||
    options.pictureSize !== asked.pictureSize ||
    precisionOf(chosen, 'gpu') !== precisionOf(chosen, 'cpu')
  );
}

function checkedBatch(
  { options, recipe }: ChosenRecipe,
  devices: DeviceKind,
  samples?: number,
): Batch {
  const batch = batchOf(options, recipe, devices, samples);
  checkBatch(batch.batchSize, batch.shardCount);
  checkBatchMemory(recipe, batch.batchSize, options);
  return batch;
}

/** The batches of a private run vary in size. */
const mostSamples = ({ batchSize }: Batch, { epsilon }: Options): number =>
  epsilon === undefined ? batchSize : largestBatch(batchSize);

interface Chosen {
  readonly batchSize: number;
  readonly onGpu: Recipe['onGpu'];
  /** The evaluations that the options ask for. */
  readonly asksFor: Recipe['evaluations'];
}

/** How long a run is, and how often it is evaluated. */
function lengthOf(
  options: Options,
  recipe: Recipe,
  dataset: OpenData,
  { batchSize, onGpu, asksFor }: Chosen,
) {
  const phases = phasesOf(recipe);
  const stepImages = imagesPerStep(phases, batchSize);
  const totalSteps =
    options.steps ?? stepsOf(options.epochs, onGpu?.epochs ?? recipe.epochs, dataset, stepImages);
  const epochSteps = Math.max(1, Math.round(dataset.count / stepImages));
  // Fine-tuning is evaluated unasked, since it soon learns its data by heart, and a model of media
  // at its end.
  const atEnd = dataset.hasTestSplit === true ? 0 : undefined;
  const usualEvery =
    dataset.chats?.hasTestSplit === true ? Math.min(epochSteps, usualGrids.gridEverySteps) : atEnd;
  const evaluations = asksFor ?? (usualEvery === undefined ? undefined : recipe.evaluations);
  const evaluateEvery =
    options.evaluateEvery === 'epoch' ? epochSteps : (options.evaluateEvery ?? usualEvery ?? 0);
  const scheduleSteps = spansRun(recipe) ? (options.scheduleSteps ?? totalSteps) : undefined;
  return { phases, totalSteps, evaluations, evaluateEvery, scheduleSteps };
}

/** How the training split is opened for the chosen recipe, with the tokenizer that it takes. */
export async function trainingRequest(
  { recipe, file, given, options, classOrder }: ChosenRecipe,
  about: About | undefined,
  say: Logger,
) {
  const sources = { recipe, recipeFile: file, initFrom: options.initFrom };
  const tokenizer = await findTokenizer(
    { ...options, initFrom: options.initFrom ?? firstNamedBase(sources) },
    say,
  );
  const table = tableChoicesOf(options, given?.target !== undefined);
  const request: DataRequest = {
    ...requestOf({ ...options, tokenizer: tokenizer?.path }, 'train', recipe, about?.data),
    table,
    classOrder,
  };
  return { sources, tokenizer, request };
}

/** A stored run keeps its reading, and the decisions that were not made again. */
export function understandingOf(
  stored: DataDecisions | undefined,
  decisions: readonly Decision[],
): DataDecisions {
  const byTopic = new Map(
    [...(stored?.decisions ?? []), ...decisions].map((each) => [each.topic, each]),
  );
  return { reading: stored?.reading ?? newestReading, decisions: [...byTopic.values()] };
}

/**
 * The options that decide a run's numbers. Those that have the value of runs before there was a
 * choice are left out.
 */
function numericSettings({
  seed,
  execution,
  onNonfinite,
  wire,
  arithmetic,
  epsilon,
  ...options
}: Options & { precision: Precision }) {
  // TF32 would round the norms by which gradients are clipped.
  const precision = epsilon === undefined ? options.precision : 'float32';
  return {
    seed,
    execution,
    ...(onNonfinite === 'stop' ? {} : { onNonfinite }),
    ...(wire === 'float32' ? {} : { wire }),
    ...(arithmetic === 1 ? {} : { arithmetic }),
    ...(precision === formerPrecision ? {} : { precision }),
  };
}

/**
 * Says what to do about data that a built-in recipe cannot read. `resumed`: the data's path, if the
 * recipe was made for what it was before.
 */
function withAdvice(
  error: UnfitDataError,
  recipe: string,
  resumed: string | undefined,
): LockstepError {
  if (resumed === undefined)
    return new LockstepError(error.code, `${error.message} ${copyAdvice(recipe)}`, {
      cause: error,
    });
  return new LockstepError(
    'resume-invalid',
    `The run began with other data than ${resumed}. Restore it, or give its location with --data. To go on with this data, start a new run from the weights of this one: --init-from and its directory.`,
    { cause: error },
  );
}

function phasesOf(recipe: Recipe): PlannedPhase[] {
  return recipe.phases.map((phase) => {
    const readsData = dataInputsOf(recipe, phase).length > 0;
    return {
      name: phase.name,
      updates: updatedNetworks(phase),
      repeat: phase.repeat ?? 1,
      readsData,
    };
  });
}

function stepsOf(
  epochs: number | undefined,
  usualEpochs: number,
  dataset: OpenData,
  stepImages: number,
): number {
  const count = dataset.expectedCount ?? dataset.count;
  const steps = Math.floor(((epochs ?? usualEpochs) * count) / stepImages);
  if (steps > 0) return steps;
  const length =
    epochs === undefined
      ? `The data has ${count} samples, and ${usualEpochs} epochs of them are`
      : `--epochs ${epochs} is`;
  const advice = 'Lower --batch-size, or give more --epochs or --steps.';
  throw new LockstepError(
    'usage',
    `${length} less than one step of ${stepImages} images. ${advice}`,
  );
}

/**
 * Drops repeated sentences: evaluations may read the training data as well, and report the same.
 */
function onceEach(say: Logger): Logger {
  const said = new Set<string>();
  return (sentence, isWarning) => {
    if (!said.has(sentence)) say(sentence, isWarning);
    said.add(sentence);
  };
}

/**
 * The name of a network whose learning rate falls when evaluations no longer improve
 * (`reduceOnPlateau`), if there is one.
 */
const reducedNetwork = ({ optimizers }: Recipe): string | undefined =>
  Object.keys(optimizers).find((name) => optimizers[name]!.reduceOnPlateau !== undefined);

/**
 * Refuses to train if a learning rate depends on evaluations (`reduceOnPlateau`) and the run has
 * none.
 */
export function checkEvaluated({ recipe, run }: Pick<Prepared, 'recipe' | 'run'>): void {
  const reduced = reducedNetwork(recipe);
  if (reduced === undefined || run.evaluateEvery !== undefined) return;
  throw new LockstepError(
    'usage',
    `The learning rate of ${reduced} follows an evaluation (reduceOnPlateau): say how often there is one with --evaluate-every STEPS.`,
  );
}

function evaluationsOf(
  { name, evaluations = [] }: Recipe,
  { evaluateEvery, keepBest }: Options,
  isNew: boolean,
): Recipe['evaluations'] {
  if (evaluateEvery === undefined) return undefined;
  const names = evaluations.map((each) => each.name);
  const advice =
    'Leave out --evaluate-every, or add them to the recipe (docs/reference/recipes.md).';
  if (names.length === 0)
    throw new LockstepError('usage', `The recipe '${name}' declares no evaluations. ${advice}`);
  // Names of metrics are only known after an evaluation. A resumed run may have gone on without its
  // metric, and is not refused.
  const wanted = isNew && keepBest !== undefined ? judgedMetric(keepBest)?.evaluation : undefined;
  if (wanted === undefined || names.includes(wanted)) return evaluations;
  throw new LockstepError(
    'usage',
    `--keep-best ${keepBest}: the recipe '${name}' has no such evaluation. It has ${names.join(', ')}.`,
  );
}

export async function release({ dataset, heldOut }: Prepared): Promise<void> {
  await Promise.all([dataset.close(), heldOut?.close()]);
}

/**
 * Settings that cannot change when a run is resumed, with their flags, and the value that a
 * checkpoint without them has.
 */
const fixedSettings = [
  ['seed', '--seed', undefined],
  ['batchSize', '--batch-size', undefined],
  ['shardCount', '--shards', undefined],
  ['onNonfinite', '--on-nonfinite', 'stop'],
  ['wire', '--wire', 'float32'],
  ['arithmetic', '--arithmetic', 1],
  ['precision', '--precision', formerPrecision],
] as const;

/** Refuses to resume from a checkpoint that belongs to another computation. */
export function checkCheckpoint(
  { run: was, ...checkpoint }: Checkpoint,
  path: string,
  { run, ...prepared }: Prepared,
): void {
  const refuse = (what: string): never => {
    throw new LockstepError('resume-invalid', `${path} cannot be resumed: ${what}.`);
  };
  checkSources({ recipeHash: was.recipe.hash, datasetSha256: checkpoint.datasetSha256 }, path, {
    run,
    ...prepared,
  });
  for (const [name, { sha256 }] of Object.entries(was.bases ?? {}))
    if (run.bases?.[name]?.sha256 !== sha256)
      refuse(`it was trained on another base '${name}' (SHA-256 ${sha256.slice(0, 12)})`);
  // Checkpoints of format 1 do not say how their phases run.
  const execution = ['execution', '--execution', run.execution] as const;
  for (const [name, flag, usual] of [...fixedSettings, execution]) {
    const [before, now] = [was[name] ?? usual, run[name] ?? usual];
    if (before !== now) refuse(`it was made with ${flag} ${before}, not ${now}`);
  }
  if (!isDeepStrictEqual(was.privacy, run.privacy))
    refuse('it was made with other settings of privacy than config.json has');
  // Commands that only use a run evaluate nothing.
  if (run.evaluateEvery !== undefined && was.evaluateEvery !== run.evaluateEvery)
    refuse(
      `its learning rates follow evaluations every ${was.evaluateEvery} steps, not ${run.evaluateEvery} (--evaluate-every)`,
    );
  if (was.scheduleSteps !== run.scheduleSteps)
    refuse(
      `its schedules span ${was.scheduleSteps} steps, not ${run.scheduleSteps} (scheduleSteps in config.json)`,
    );
  const { cursor, roundsIntoStep } = checkpoint;
  if (
    cursor.step > prepared.totalSteps ||
    (cursor.step === prepared.totalSteps && roundsIntoStep > 0)
  )
    refuse(`it is past step ${prepared.totalSteps}; give a larger total with --steps or --epochs`);
}

/**
 * Refuses to resume with another recipe or data than the run began with. `was`: their hashes, where
 * they are known.
 */
export function checkSources(
  was: Pick<About, 'recipeHash' | 'datasetSha256'>,
  path: string,
  {
    run,
    recipeFile,
    formerRecipe,
    dataset,
  }: Pick<Prepared, 'run' | 'recipeFile' | 'formerRecipe' | 'dataset'>,
): void {
  const { ownHash, formerHashes = [] } = formerRecipe;
  const refuse = (what: string, remedy: string, remark = ''): never => {
    throw new LockstepError(
      'resume-invalid',
      `${path} cannot be resumed: the ${what} is not the one that the run began with. ${remedy}, or start a new run.${remark}`,
    );
  };
  if (
    was.recipeHash !== undefined &&
    ![run.recipe.hash, ownHash, ...formerHashes].includes(was.recipeHash)
  ) {
    const ownVersion =
      "Resume it with the version of Lockstep that began it (about.lockstepVersion in the run's config.json)";
    refuse(
      `recipe '${run.recipe.name}'`,
      recipeFile === undefined ? ownVersion : 'Restore it, give its location with --recipe',
    );
  }
  if (was.datasetSha256 !== undefined && was.datasetSha256 !== dataset.sha256)
    refuse(
      'data set',
      'Restore it, give its location with --data',
      ` To go on with other data, such as more text, start a new run from its weights: --init-from ${shellWord(path)}.`,
    );
}

export function manifestsOf(checkpoint: Checkpoint): Manifests {
  return Object.fromEntries(checkpoint.networks.map(({ name, manifest }) => [name, manifest]));
}

/** Throws `usage` if two batches do not fit into memory: one is read while another is sent. */
export function checkBatchMemory(
  recipe: Recipe,
  batchSize: number,
  { pictureSize }: Pick<Options, 'pictureSize'>,
  available = memoryBytes(),
): void {
  const bytes = batchBytes(
    recipe.phases.map((phase) => dataInputsOf(recipe, phase)),
    batchSize,
  );
  if (2 * bytes <= available && bytes <= constants.MAX_LENGTH) return;
  const smaller =
    pictureSize === undefined
      ? 'smaller samples'
      : `smaller images than --picture-size ${pictureSize}`;
  throw new LockstepError(
    'usage',
    `--batch-size ${batchSize} takes ${sizeText(bytes)} of samples at a time, and this machine has ${sizeText(available)} of memory: lower it, or use ${smaller}, in the recipe too.`,
  );
}
