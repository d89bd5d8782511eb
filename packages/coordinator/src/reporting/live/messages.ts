/**
 * Messages from the server to the live page. Each part replaces the one before, so that a repeated
 * message does no harm.
 */

/** State of a run. `quiet`: its files record no end, and have not changed for a while. */
export type RunState =
  | 'starting'
  | 'waiting'
  | 'training'
  | 'finishing'
  | 'finished'
  | 'stopped'
  | 'failed'
  | 'quiet';

export interface WorkerRow {
  readonly name: string;
  readonly host: string;
  readonly device: string;
  readonly state: string;
  /** Time that the worker computes for a weight update: mean over about the last 30. */
  readonly computeSeconds?: number | undefined;
  /**
   * Share of the last weight updates for which this worker was the last to answer. Undefined if it
   * was always the only one.
   */
  readonly lastShare?: number | undefined;
  readonly note?: string | undefined;
  readonly shards?: number | undefined;
}

/** Parts of the time from one weight update to the next, as the live page shows them. */
export type ShownPart = 'compute' | 'wait' | 'send' | 'reduce' | 'apply' | 'between';

/**
 * How long each part of a weight update takes in one phase of a training step: means over the last
 * updates.
 */
export interface PhaseTimes {
  readonly phase: string;
  readonly seconds: Readonly<Record<ShownPart, number>>;
}

/** Everything about a run that the live page shows in words and tables, except events. */
export interface Head {
  readonly name: string;
  readonly runId: string;
  /** When the run's last coordinator started. It may have replaced images of the one before. */
  readonly startTime: string;
  /** The step from which that coordinator went on. Later steps of the one before are discarded. */
  readonly startStep?: number | undefined;
  readonly recipe: string;
  /** What a model of a table predicts: the recipe's name for it, and the table's. */
  readonly target?: { readonly field: string; readonly column: string } | undefined;
  /** Name of the class in each row of a grid of images, for a model that draws classes. */
  readonly rows?: readonly string[] | undefined;
  /** The ending of the file to play beside each grid, if there is one, and its MIME type. */
  readonly preview?: string | undefined;
  readonly previewType?: string | undefined;
  readonly seed?: number | undefined;
  readonly state: RunState;
  readonly reason: string;
  readonly step: number;
  readonly steps?: number | undefined;
  readonly rate?: { readonly perSecond: number; readonly unit: string } | undefined;
  /** Samples a second, whatever the unit of `rate`: other programs may read it. */
  readonly imagesPerSecond?: number | undefined;
  readonly remainingSeconds?: number | undefined;
  readonly workersWanted?: number | undefined;
  /** The best evaluation so far, in a run with `--keep-best`. */
  readonly best?:
    | { readonly metric: string; readonly value: number; readonly step: number }
    | undefined;
  readonly workers: readonly WorkerRow[];
  readonly phases: readonly PhaseTimes[];
}

/**
 * Curves for the charts of the live page, such as losses over steps; a point may be the mean of
 * several steps. These points replace the ones that the page has, from number `from` on.
 */
export interface Curves {
  readonly from: number;
  readonly steps: readonly number[];
  /** Values of each curve by its name, such as `loss.generator`: a value or null for each point. */
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
}

export interface EventRow {
  readonly time: string;
  readonly event: string;
  readonly worker?: string | undefined;
  readonly text: string;
}

/**
 * All that the live page shows of a run. `curves` come from losses.jsonl, and `speed` from the run's
 * own coordinator, or else from its newest checkpoint.
 */
export interface RunParts {
  readonly head: Head;
  readonly curves: Curves;
  readonly evaluations: Curves;
  readonly speed: Curves;
  readonly events: readonly EventRow[];
  /**
   * Steps after which the run saved images that the model drew; `texts`: steps with texts that it
   * wrote.
   */
  readonly grids: readonly number[];
  readonly texts: readonly number[];
}

/**
 * A message to the live page about one of `count` runs. The first one of each run has all parts;
 * later ones have those that changed.
 */
export interface RunMessage extends Partial<RunParts> {
  readonly run: number;
  readonly count: number;
  /**
   * Whether the server ends: the page then fetches the images that it lacks, and closes the
   * stream.
   */
  readonly isLast?: true;
}
