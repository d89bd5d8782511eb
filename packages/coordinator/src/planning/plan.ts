/** The plan of a run, and the results of the stages that lead to it (`plan-run.ts`). Types only. */
import type {
  ClassOrder,
  DatasetSpec,
  StoredData,
  PlanRequest,
  ReadingChange,
  Decision,
  StoredTokenizer,
} from '@lockstep/data/core';
import type { LoadedRecipe, RecipeDefinition } from '@lockstep/models/core';
import type {
  DeviceKind,
  PretrainedBase,
  Logger,
  Needs,
  Precision,
  Recipe,
  RecipeArguments,
  RunBases,
  RunSettings,
  Split,
} from '@lockstep/shared';
import type { LocalDevices } from '../machine/local-workers/choose-devices.ts';
import type { Options } from '../options/option-table.ts';
import type { Secret } from '../storage/run/privacy-secret.ts';
import type { PlannedPhase } from '../training/core/plan.ts';
import type { HeldOut, PlannedEvaluation } from '../training/data/held-out.ts';
import type { OpenData, openData } from '../training/data/open-data.ts';
import type { PrivacyPast } from '../training/core/plan.ts';
import type { PoissonSampler } from '../training/privacy/mechanism.ts';
import type { Batch, BatchFlags } from './batch.ts';
import type { InitSource } from './initial-weights/source.ts';
import type { PlanValues, Provenance } from './plan-values.ts';
import type { KeyFacts, RunMetadata } from './run-metadata.ts';
import type { EarlierStage } from './fine-tuning/earlier-run.ts';

/** The circumstances under which a run is planned. */
export interface PlanContext {
  readonly devices: DeviceKind;
  /** With `--spawn`: what the workers of a new run will compute with. */
  readonly local?: LocalDevices | undefined;
  /** What the first worker has found, if that has changed the number of shards. */
  readonly split?: Split | undefined;
  /** The metadata of a run that is resumed, or whose model is used. Undefined for a new run. */
  readonly stored?: RunMetadata | undefined;
  /** What `--init-from` names, from `resolveInitFrom`. */
  readonly source?: InitSource | undefined;
  /** The secret of a private run that is to be trained. */
  readonly secret?: Secret | undefined;
  /** A replacement for `openData`, for commands that read no samples. */
  readonly open?: typeof openData | undefined;
  /** The origin of each option that was given, by its name in `PlanValues`. */
  readonly given?: Readonly<Record<string, Provenance>> | undefined;
  /** Whether `--config` names the file of a run with another recipe than `--recipe`. */
  readonly replacesRecipe?: boolean | undefined;
  /** Whether the plan is only shown. It then lacks its bases, which may take long to download. */
  readonly isDryRun?: boolean | undefined;
  readonly log: Logger;
}

/** The settings of the model or run that `--init-from` names. */
export interface Pretrained {
  /** The config.json of a pretrained model. */
  readonly base: PretrainedBase | undefined;
  readonly earlier: EarlierStage | undefined;
}

export interface SelectedRecipe {
  readonly definition: RecipeDefinition;
  readonly needs: Needs;
  /** `--set`, after the recipe's own settings for GPUs. */
  readonly set: Options['set'];
}

/** The values of the flags that a recipe, the data or an earlier run may fill in. */
export type ResolvedDataFlags = Pick<Options, 'set' | 'pictureSize' | 'target' | 'columns'>;

export interface DataDescription {
  /** The arguments for the recipe. Undefined if it is not a function. */
  readonly given?: RecipeArguments | undefined;
  readonly resolvedFlags: ResolvedDataFlags;
  /** Decisions that no later opening of the data makes again. */
  readonly decisions: readonly Decision[];
  readonly classOrder?: ClassOrder | undefined;
  /** The share of the training split that the description leaves out, if it has decided that. */
  readonly validation?: number | undefined;
  /** The noise multiplier of the statistics that a private run has computed of its table. */
  readonly statisticsNoise?: number | undefined;
  /** The tokenizer, if it was needed to describe the data. */
  readonly tokenizer?: StoredTokenizer | undefined;
}

export interface ConfiguredModel extends LoadedRecipe {
  readonly definition: RecipeDefinition;
  readonly needs: Needs;
  /** The description of the data for which the recipe was made. */
  readonly description: DataDescription;
  /** The most samples of a shard, if the usual ones are too large for a worker's memory. */
  readonly fittingRows?: number | undefined;
  /** The files of the frozen bases, if they are known already. */
  readonly bases?: RunBases | undefined;
}

export interface LocatedData {
  /** The request that opens the training split, and with another `split` the test split. */
  readonly request: PlanRequest;
  /** Undefined if a stored run is used without its data. */
  readonly spec: DatasetSpec | undefined;
  /** For a run with a validation split: whether the data has a test split too. */
  readonly hasTestSplit?: boolean | undefined;
  /** Set if the run has just inferred its spec again, and gets other samples. */
  readonly change?: ReadingChange | undefined;
  /** Set if the runs that this one began from have just been looked up. */
  readonly earlierStages?: StoredData['earlierStages'];
  readonly tokenizer: StoredTokenizer | undefined;
}

export interface TrainingData extends LocatedData {
  readonly dataset: OpenData;
  readonly batch: Batch;
  /** The batch that other options would give. Throws `usage` if they cannot work. */
  batchFor(options: BatchFlags): Batch;
  openHeldOut(evaluations: readonly PlannedEvaluation[], qualityImages: number): Promise<HeldOut>;
}

interface Validation {
  readonly share: number;
  /** The metric that chooses the model without `--keep-best`. */
  readonly metric: string;
  /** Whether the recipe's own evaluations follow that of the validation split. */
  readonly hasOthers: boolean;
}

export interface Schedule {
  readonly phases: readonly PlannedPhase[];
  readonly totalSteps: number;
  /** The steps of the recipe's own run on this data, without options for its batch and length. */
  readonly defaultSteps: number;
  /** Whether the run has evaluations: those of the recipe, and perhaps `quality`. */
  readonly evaluates: boolean;
  /** Whether it has none since its model has trained on the samples that they would read. */
  readonly withholdsScores: boolean;
  /** The number of images that the evaluation `quality` generates; 0 for a run without it. */
  readonly qualityImages: number;
  /** The steps between evaluations. With 0, there is one at the end. */
  readonly evaluateEvery: number;
  /** Set if the run has a validation split. */
  readonly validation: Validation | undefined;
  /** `--keep-best` and `--patience`, or their defaults with a validation split. */
  readonly bestMetric: string | undefined;
  readonly patience: number | undefined;
  /** The steps that learning-rate schedules span, if they depend on the length of the run. */
  readonly scheduleSteps: number | undefined;
}

export interface ExplainedSchedule {
  readonly schedule: Schedule;
  /** The run's length in epochs, rounded for people. */
  readonly epochs: number;
  /** Where each value comes from, unless an option gives it. */
  readonly origins: Readonly<
    Record<'steps' | 'epochs' | 'qualityImages' | 'evaluateEvery', Provenance>
  >;
}

export interface NumericsPlan extends Pick<RunPlan, 'run' | 'dependsOnDevices'> {
  /** The value of `--precision`. A private run computes in float32 all the same. */
  readonly precision: Precision;
}

/** Everything that is decided before the first step. It is plain JSON, and holds no secret. */
export interface RunPlan extends Schedule, PrivacyPast {
  /** The settings that workers get. */
  readonly run: RunSettings;
  /** The absolute path of the recipe's file. Undefined for a built-in recipe. */
  readonly recipeFile: string | undefined;
  /** The values that config.json stores in place of those that were typed. */
  readonly resolvedFlags: ResolvedDataFlags & Pick<Options, 'precision' | 'learningRate'>;
  readonly request: PlanRequest;
  readonly dataDecisions: StoredData;
  /** The memory that a worker needs, if the recipe estimates it. */
  readonly workerBytes: number | undefined;
  /** How many numbers the samples of a shard have, if the model's size follows from them. */
  readonly shardLength: number | undefined;
  /** Whether its pretrained model is one for which `--backend auto` prefers TensorFlow. */
  readonly hasLargeBase: boolean;
  /** Whether the plan would differ on the other kind of device. */
  readonly dependsOnDevices: boolean;
  /** The batch size that the recipe has for GPUs, if it has one. */
  readonly gpuBatchSize: number | undefined;
  /** The plan as `--dry-run` shows it. */
  readonly values: PlanValues;
}

/** The key of a private run, which decides its batches and their noise. */
export interface PrivacyKey {
  readonly facts: KeyFacts | undefined;
  /** Undefined if the secret is gone. */
  readonly sampler: PoissonSampler | undefined;
  /** Derives an independent key from the same secret. */
  withSalt(salt: string): Omit<PrivacyKey, 'withSalt'>;
}

/** A plan, with the objects and open files that carry it out. */
export interface PreparedRun {
  readonly plan: RunPlan;
  readonly recipe: Recipe;
  /** The recipe's optimizers before their schedules got the length of this run. */
  readonly ownOptimizers: Recipe['optimizers'];
  /** The files of a recipe of the user's, of which the run keeps a copy. */
  readonly code?: LoadedRecipe['code'];
  /** Makes the recipe again, for other settings. */
  readonly definition: RecipeDefinition;
  readonly dataset: OpenData;
  /** The samples of evaluations. Undefined for a run without any. */
  readonly heldOut: HeldOut | undefined;
  readonly tokenizer: StoredTokenizer | undefined;
  /** The tokenizer's settings and chat template, for a run that fine-tunes a language model. */
  readonly tokenizerConfig: string | undefined;
  readonly key: PrivacyKey | undefined;
  /**
   * The plan that other options for the batch, the length, the learning rate and the evaluations
   * would give, without its bases and its noise. It reads nothing, and throws what a run would.
   */
  planWith(options: Options, isResumed: boolean): RunPlan;
  close(): Promise<void>;
}
