/** The facts of a run that the core needs: numbers and names, fixed before the first event. */
import {
  type DeviceKind,
  type Hello,
  type Draft,
  type GenerateRequest,
  type PhaseBatches,
  type RunSettings,
  runsInEveryStep,
  type Wildcard,
  type Work,
} from '@lockstep/shared';
import type { OptionChange } from '../../options/changes.ts';

export interface PlannedPhase extends PhaseBatches {
  readonly name: string;
  readonly updates: readonly string[];
  readonly repeat: number;
  /** Whether each round of the phase reads a batch of the data stream. */
  readonly readsData: boolean;
}

/** The names of the phases that do not run in every step. */
export function occasionalPhases(phases: readonly PlannedPhase[]): string[] {
  return phases.filter((phase) => !runsInEveryStep(phase)).map(({ name }) => name);
}

/**
 * The settings that decide whether the model is lent to workers (`lending.ts`), and how they
 * exchange their sums then.
 */
export interface Lending {
  readonly topology: 'auto' | 'star' | 'mesh';
  /** Whether the recipe asks for a star among several workers. */
  readonly prefersStar: boolean;
  /** Whether members of one host may read each other's sums in shared memory. */
  readonly sharesMemory: boolean;
  /** Least size of a segment of a slice that travels in a message. */
  readonly segmentBytes: number;
  /** Size of the segments in which the model is lent and returned. */
  readonly modelSegmentBytes: number;
  /**
   * `wildcard` is set if `--bind` listens on all interfaces, and `isOpen` if other hosts can reach
   * it.
   */
  readonly wildcard?: Wildcard | undefined;
  readonly isOpen?: boolean;
}

/** What the earlier steps of a resumed private run mean for its guarantee. */
export interface PrivacyPast {
  /** Rounds that have spent privacy, and whose results were given up. */
  readonly lostRounds?: number | undefined;
  readonly hasNoEpsilon?: true | undefined;
  /** The fingerprint with which the run's key was used. Workers with another need a new key. */
  readonly keyFingerprint?: string | undefined;
}

export interface Plan extends PrivacyPast {
  readonly runId: string;
  readonly term: number;
  /** SHA-256 of the training data. Undefined where nothing is trained. */
  readonly dataSha256?: string;
  /** How that data is read, as JSON, for workers that read it themselves. */
  readonly dataSpec?: string | undefined;
  readonly run: RunSettings;
  readonly phases: readonly PlannedPhase[];
  readonly networks: readonly string[];
  readonly totalSteps: number;
  readonly workersWanted: number;
  /** The backends that workers with `--backend auto` try, in this order: on their GPU, and then on the CPU. */
  readonly gpuBackends?: readonly string[];
  readonly backends?: readonly string[];
  /** The memory of a worker, as estimated by the recipe or else guessed. */
  readonly workerBytes?: number | undefined;
  readonly minWorkers: number;
  /** How long to wait for workers before going on with fewer, or giving up below `minWorkers`. */
  readonly joinTimeoutMs: number;
  /** How long one worker may take to build its networks, or to answer one WORK. */
  readonly workerTimeoutMs: number;
  /** How long a stop waits for a lent model. */
  readonly stopTimeoutMs: number;
  /** After how many steps each checkpoint is written. 0: only at the end, or by time. */
  readonly checkpointEverySteps: number;
  /** After how much time each checkpoint is written. Undefined: only by steps. */
  readonly checkpointEveryMs: number | undefined;
  /** Options that change during the run. `run.onNonfinite` holds until the first such change. */
  readonly changes?: readonly OptionChange[];
  /** The networks whose schedules follow a change of `scheduleSteps`. */
  readonly networksSpanningRun?: readonly string[];
  /** After how many steps each grid of images is drawn. 0: only at the end. */
  readonly gridEverySteps: number;
  /** From this step on, the steps between grids double whenever the run's age does. */
  readonly gridsThinFromStep?: number;
  /** Further steps with a grid of images, before the first that `gridEverySteps` gives. */
  readonly earlyGrids?: readonly number[];
  /**
   * Number of images in a grid, or of texts in their place; 0 for a recipe that makes neither.
   */
  readonly gridSamples: number;
  /** How the texts of a preview are written, for a recipe that generates tokens. */
  readonly writing?: Draft<Work>['writing'];
  /** The images that previews translate, for a recipe whose `predict` returns images. */
  readonly previewImages?: Pick<GenerateRequest, 'input' | 'imageSize'>;
  /**
   * The evaluations, in the recipe's order, with the sizes of their splits, and after how many
   * steps they are done (0: only at the end).
   */
  readonly evaluate?: {
    readonly everySteps: number;
    /** Further steps: those at which the run, or the one that it repeats, once ended. */
    readonly formerEnds?: readonly number[];
    /** Whether `evaluations` begins with one more: the recipe's first, on the validation split. */
    readonly validates?: boolean;
    readonly evaluations: readonly {
      readonly name: string;
      readonly samples: number;
      /** See `HeldOut.knownCounts`. */
      readonly knownSamples?: number | undefined;
      /** How many batches are evaluated at a time, each as one shard. Default: one, in shards. */
      readonly wholeBatches?: number | undefined;
    }[];
  };
  /** Absent where nothing is trained. */
  readonly lending?: Lending | undefined;
  /**
   * The kind of device that the run's defaults were chosen for, if that was a guess. If its
   * workers have the other kind, the run is planned again.
   */
  readonly guessedDevices?: DeviceKind | undefined;
  /** Whether the run goes to the CPUs if its local workers fail on their GPUs before their first round. */
  readonly mayLeaveGpus?: boolean;
  /**
   * What the run does if a worker finds that a loss is not proved to be a mean, that it is proved to
   * be none, or that the model has batch normalization, or lacks it. Otherwise it keeps its shards.
   */
  readonly onSplit?: Partial<
    Record<'unproved' | 'disproved' | 'normalizes' | 'lacksNormalization', 'replan' | 'refuse'>
  >;
  readonly allowMixedNumerics: boolean;
  /**
   * The share of shards that a second worker computes as well; above 0, `minWorkers` is at least 2.
   */
  readonly auditRate: number;
  /** The command that starts one more worker. Undefined with --spawn. */
  readonly workerCommand: string | undefined;
  /** Whether the coordinator starts workers itself. These decide the run's fingerprint. */
  readonly hasLocalWorkers?: boolean;
  /**
   * Whether coordinator and workers are one job that starts and ends as a whole: no worker waits
   * for the next coordinator.
   */
  readonly isOneJob?: boolean;
  /** Whether a program drives the run (`requests.ts`). Then `totalSteps` is only an estimate. */
  readonly isDriven?: boolean;
}

/**
 * Whether a worker must listen for other workers, because a loan may have several members.
 */
export function needsMesh(
  { lending, run, auditRate }: Plan,
  { isOnGpu }: Pick<Hello, 'isOnGpu'>,
): boolean {
  if (lending === undefined || run.privacy !== undefined || auditRate > 0) return false;
  const { topology, prefersStar, isOpen = false } = lending;
  return topology === 'mesh' || (topology === 'auto' && !prefersStar && (isOnGpu ?? isOpen));
}

/** The kind of device on which a worker will compute this run, as far as its HELLO tells. */
export function expectedKind(
  { gpuBackends }: Plan,
  { backend, isOnGpu }: Pick<Hello, 'backend' | 'isOnGpu'>,
): DeviceKind {
  return isOnGpu && gpuBackends?.includes(backend) !== false ? 'gpu' : 'cpu';
}

/**
 * How many times `--join-timeout` a worker with `--data` has for its READY. It reads all of its
 * data for the SHA-256 first, and can send nothing meanwhile.
 */
export const joinTimeoutsForData = 10;

/** The index by which the recipe and the workers know an evaluation of the plan. */
export const indexInRecipe = ({ evaluate }: Pick<Plan, 'evaluate'>, evaluation: number): number =>
  evaluate?.validates === true ? Math.max(0, evaluation - 1) : evaluation;
